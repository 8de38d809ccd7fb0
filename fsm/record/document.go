package record

import (
	"strings"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// DocumentPrefix is the prefix of all documents' keys.
const DocumentPrefix = "doc:"

// DocumentKey returns the key under which a document is stored: doc:{collection}:{id}.
func DocumentKey(collection, id string) string {
	return DocumentPrefix + collection + ":" + id
}

// SplitDocumentKey returns the collection and the id in a document's key. ok is false
// for other keys. The first colon ends the collection; the id may contain colons.
func SplitDocumentKey(key string) (collection, id string, ok bool) {
	rest, isDoc := strings.CutPrefix(key, DocumentPrefix)
	if !isDoc {
		return "", "", false
	}
	collection, id, ok = strings.Cut(rest, ":")
	if !ok || id == "" || !CollectionName(collection) {
		return "", "", false
	}
	return collection, id, true
}

// DocPatch changes a document by a JSON merge patch. It is refused if the document does
// not exist, and if it would become larger than MaxBytes. Layout: kind, flags, key,
// patch, max bytes, [if_revision].
type DocPatch struct {
	Key        []byte // the key under which the document is stored
	Patch      []byte // compact JSON
	MaxBytes   uint64 // the size limit of the patched document
	IfRevision Optional
}

// Append appends the encoded record to dst.
func (p *DocPatch) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindDocPatch), p.IfRevision.flag(flagIfRevision)), p.Key)
	return p.IfRevision.append(AppendUint(AppendBytes(dst, p.Patch), p.MaxBytes))
}

// DecodeDocPatch parses a record of KindDocPatch. Key and Patch are slices of rec.
func DecodeDocPatch(rec []byte) (DocPatch, error) {
	r := Reader{b: rec}
	expectKind(&r, KindDocPatch)
	flags := r.flags(flagIfRevision, "patch flags")
	p := DocPatch{Key: r.Bytes("patch key"), Patch: r.Bytes("patch"), MaxBytes: r.Uint("patch max bytes")}
	p.IfRevision = r.optional(flags, flagIfRevision, "patch if_revision")
	return p, r.Done("patch")
}

func (p *DocPatch) validate() error {
	if err := checkDocumentKey(p.Key); err != nil || len(p.Patch) > 0 {
		return err
	}
	return fault.New(fault.InvalidArgument, "patch is empty")
}

func (p *DocPatch) size() int { return overhead + len(p.Key) + len(p.Patch) }

// MaxDocDelete is the maximum number of documents or points that one record with a filter
// deletes.
const MaxDocDelete = 10_000

// DeleteStep is the maximum number of items that a DocDelete deletes if its Step field is set.
const DeleteStep = 1000

// DocDelete deletes the documents of a collection that match a filter. If more than Limit documents match,
// the documents with the lowest ids are deleted. Layout: kind, flags, collection, filter.
type DocDelete struct {
	Collection []byte
	Filter     []byte // compact JSON; an empty filter matches all documents
	All        bool   // whether to refuse the record if more than Limit documents match
	Text       bool   // whether the filter uses $text
	ID         bool   // whether the filter uses $id
	Step       bool   // whether the limit is DeleteStep instead of MaxDocDelete
}

// Limit returns how many items the record deletes at most.
func (d *DocDelete) Limit() int {
	if d.Step {
		return DeleteStep
	}
	return MaxDocDelete
}

// Flags of DocDelete.
const (
	flagDeleteAll  = 1
	flagDeleteText = 2
	flagDeleteStep = 4
	flagDeleteID   = 8
)

// Append appends the encoded record to dst.
func (d *DocDelete) Append(dst []byte) []byte { return d.append(dst, KindDocDelete) }

func (d *DocDelete) append(dst []byte, kind Kind) []byte {
	flags := byte(0)
	if d.All {
		flags |= flagDeleteAll
	}
	if d.Text {
		flags |= flagDeleteText
	}
	if d.Step {
		flags |= flagDeleteStep
	}
	if d.ID {
		flags |= flagDeleteID
	}
	dst = append(dst, byte(kind), flags)
	return AppendBytes(AppendBytes(dst, d.Collection), d.Filter)
}

// DecodeDocDelete parses a record of KindDocDelete. Collection and Filter are slices of
// rec.
func DecodeDocDelete(rec []byte) (DocDelete, error) { return decodeDelete(rec, KindDocDelete) }

func (d *DocDelete) validate() error { return checkCollection(d.Collection) }
func (d *DocDelete) size() int       { return overhead + len(d.Collection) + len(d.Filter) }

// DecodeDeleteByFilter parses a record of KindDocDelete or KindVectorDeleteMatching.
func DecodeDeleteByFilter(rec []byte) (DocDelete, error) {
	if KindOf(rec) == KindVectorDeleteMatching {
		return decodeDelete(rec, KindVectorDeleteMatching)
	}
	return DecodeDocDelete(rec)
}

func decodeDelete(rec []byte, kind Kind) (DocDelete, error) {
	r := Reader{b: rec}
	expectKind(&r, kind)
	flags := r.flags(flagDeleteAll|flagDeleteText|flagDeleteStep|flagDeleteID, "delete flags")
	d := DocDelete{
		All:  flags&flagDeleteAll != 0,
		Text: flags&flagDeleteText != 0,
		Step: flags&flagDeleteStep != 0,
		ID:   flags&flagDeleteID != 0,
	}
	d.Collection, d.Filter = r.collection("delete collection"), r.Bytes("delete filter")
	return d, r.Done("delete")
}

// formatOfDelete returns the kindInfo.format function for a kind that has the layout of DocDelete, given
// the record format that introduced the kind.
func formatOfDelete(first uint64) func(rec []byte) uint64 {
	return func(rec []byte) uint64 {
		switch {
		case hasFlag(rec, flagDeleteStep), hasFlag(rec, flagDeleteID):
			return FormatDeleteStep
		case hasFlag(rec, flagDeleteText):
			return 5
		}
		return first
	}
}
