package record

import (
	"encoding/binary"
	"fmt"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// DocInsert writes a document under an id that apply generates. Layout: kind, flags, collection,
// value, nonce, [ttl].
type DocInsert struct {
	Collection []byte
	Value      []byte // compact JSON
	Nonce      uint32 // the part of the id that cannot be predicted
	TTL        Optional
}

// ID returns the id of the document, given the time and the offset of its event. It is a UUID of
// version 7 whose counter (RFC 9562, section 6.2) is the lowest 42 bits of the offset, so ids
// ascend in the order of the log.
func (d *DocInsert) ID(timeMS int64, offset uint64) string {
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], uint64(timeMS)<<16|7<<12|offset>>30&(1<<12-1))
	binary.BigEndian.PutUint64(b[8:], 2<<62|offset&(1<<30-1)<<32|uint64(d.Nonce))
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// Append appends the encoded record to dst.
func (d *DocInsert) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindDocInsert), d.TTL.flag(flagTTL)), d.Collection)
	return d.TTL.append(AppendUint(AppendBytes(dst, d.Value), uint64(d.Nonce)))
}

// DecodeDocInsert parses a record of KindDocInsert. Collection and Value are slices of rec.
func DecodeDocInsert(rec []byte) (DocInsert, error) {
	r := Reader{b: rec}
	expectKind(&r, KindDocInsert)
	flags := r.flags(flagTTL, "insert flags")
	d := DocInsert{Collection: r.collection("insert collection"), Value: r.Bytes("insert value")}
	nonce := r.Uint("insert nonce")
	if d.Nonce = uint32(nonce); uint64(d.Nonce) != nonce {
		r.fail("insert nonce")
	}
	d.TTL = r.optional(flags, flagTTL, "insert ttl")
	return d, r.Done("insert")
}

func (d *DocInsert) validate() error {
	if len(d.Value) == 0 {
		return fault.New(fault.InvalidArgument, "doc is empty")
	}
	return checkCollection(d.Collection)
}

func (d *DocInsert) size() int { return overhead + len(d.Collection) + len(d.Value) }

// MaxDocUpdate is the maximum number of documents that a DocUpdate changes.
const MaxDocUpdate = 1000

// DocUpdate changes the first Limit documents that match a filter. filter.ParseUpdate defines the meaning
// of its fields. Layout: kind, flags, collection, filter, sort, set, unset, add, limit, max bytes,
// [expect]. Sort and unset are each a count followed by that many byte strings.
type DocUpdate struct {
	Collection []byte
	Filter     []byte   // compact JSON
	Sort       []string // the sort fields; if empty, documents are ordered by id
	Set, Add   []byte   // compact JSON objects; either may be empty
	Unset      []string
	// Limit is the maximum number of documents to change. A limit of zero, which only nodes of record
	// format 7 write, changes nothing.
	Limit int
	// Upsert creates the document if it does not exist. The filter must name the document by its id.
	Upsert bool
	// MaxBytes is the size limit of each changed document.
	MaxBytes uint64
	// Expect, if set, is the exact number of documents that the update must change. Otherwise it is
	// refused.
	Expect Optional
}

// Flags of DocUpdate.
const (
	flagUpdateUpsert = 1
	flagUpdateExpect = 2
)

func formatOfUpdate(rec []byte) uint64 {
	if hasFlag(rec, flagUpdateExpect) {
		return 8
	}
	return 7
}

// Append appends the encoded record to dst.
func (u *DocUpdate) Append(dst []byte) []byte {
	flags := u.Expect.flag(flagUpdateExpect)
	if u.Upsert {
		flags |= flagUpdateUpsert
	}
	dst = AppendBytes(append(dst, byte(KindDocUpdate), flags), u.Collection)
	dst = appendStrings(AppendBytes(dst, u.Filter), u.Sort)
	dst = AppendBytes(appendStrings(AppendBytes(dst, u.Set), u.Unset), u.Add)
	return u.Expect.append(AppendUint(AppendUint(dst, uint64(u.Limit)), u.MaxBytes))
}

// DecodeDocUpdate parses a record of KindDocUpdate. Its byte slices are slices of rec.
func DecodeDocUpdate(rec []byte) (DocUpdate, error) {
	r := Reader{b: rec}
	expectKind(&r, KindDocUpdate)
	flags := r.flags(flagUpdateUpsert|flagUpdateExpect, "update flags")
	u := DocUpdate{Upsert: flags&flagUpdateUpsert != 0, Collection: r.collection("update collection")}
	u.Filter, u.Sort = r.Bytes("update filter"), r.strings("update sort")
	u.Set, u.Unset, u.Add = r.Bytes("update set"), r.strings("update unset"), r.Bytes("update add")
	limit := r.Uint("update limit")
	if limit > MaxDocUpdate {
		r.fail("update limit")
	}
	u.Limit, u.MaxBytes = int(limit), r.Uint("update max bytes")
	u.Expect = r.optional(flags, flagUpdateExpect, "update expectation")
	return u, r.Done("update")
}

// isSmallUpdate reports whether an update adds at most a few bytes to one document. Such updates are
// accepted when space is low, because workers claim jobs with them and could otherwise not drain a queue
// that has filled the store.
func isSmallUpdate(rec []byte) bool {
	const maxBytes = 64
	u, err := DecodeDocUpdate(rec)
	return err == nil && !u.Upsert && u.Limit <= 1 && len(u.Set)+len(u.Add) <= maxBytes
}

func (u *DocUpdate) validate() error {
	if u.Limit < 1 || u.Limit > MaxDocUpdate {
		return fault.New(fault.InvalidArgument,
			"limit must be from 1 to %d; to change more documents, send several updates "+
				`whose filter excludes those that were changed, for example by {"$id":{"$gt":LAST}}`, MaxDocUpdate)
	}
	return checkCollection(u.Collection)
}

func (u *DocUpdate) size() int {
	return overhead + len(u.Collection) + len(u.Filter) + len(u.Set) + len(u.Add) +
		sizeOfStrings(u.Sort) + sizeOfStrings(u.Unset)
}

// Document is a document that a DocUpdate has written. Layout: id, value, revision, expires at.
type Document struct {
	ID        string
	Value     []byte
	Revision  uint64
	ExpiresAt uint64
}

func appendDocuments(dst []byte, documents []Document) []byte {
	dst = AppendUint(dst, uint64(len(documents)))
	for _, d := range documents {
		dst = AppendUint(AppendUint(AppendBytes(AppendBytes(dst, d.ID), d.Value), d.Revision), d.ExpiresAt)
	}
	return dst
}

func (r *Reader) documents() (documents []Document) {
	for n := r.atMost(MaxDocUpdate, "result documents"); n > 0 && r.err == nil; n-- {
		documents = append(documents, Document{
			string(r.Bytes("result id")), r.Bytes("result document"),
			r.Uint("result revision"), r.Uint("result expiry"),
		})
	}
	return documents
}
