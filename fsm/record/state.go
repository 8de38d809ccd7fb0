package record

import (
	"bytes"
	"regexp"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// minBatchPut is the minimum encoded size of a put in a batch: its length, kind, flags and two empty byte
// strings.
const minBatchPut = 5

// Flag bits of StatePut and StateDelete.
const (
	flagTTL        = 1 << 0
	flagIfRevision = 1 << 1
	flagKeepTTL    = 1 << 2
	flagIfExists   = 1 << 3
	flagAtomic     = 1 << 0
)

// StatePut writes a key. Layout: kind, flags, key, value, [ttl], [if_revision].
type StatePut struct {
	Key        []byte
	Value      []byte   // compact JSON
	TTL        Optional // the time to live in ms, counted from when the entry was written
	IfRevision Optional // the revision that the key must have; zero means that the key must not exist
	KeepTTL    bool     // whether to keep the expiry of the replaced item; cannot be combined with TTL
	IfExists   bool     // whether to refuse the put if the key does not exist
}

// Append appends the encoded record to dst.
func (p *StatePut) Append(dst []byte) []byte {
	flags := p.TTL.flag(flagTTL) | p.IfRevision.flag(flagIfRevision)
	if p.KeepTTL {
		flags |= flagKeepTTL
	}
	if p.IfExists {
		flags |= flagIfExists
	}
	dst = AppendBytes(AppendBytes(append(dst, byte(KindStatePut), flags), p.Key), p.Value)
	return p.IfRevision.append(p.TTL.append(dst))
}

// DecodeStatePut parses a record of KindStatePut. Key and Value are slices of rec.
func DecodeStatePut(rec []byte) (StatePut, error) {
	r := Reader{b: rec}
	expectKind(&r, KindStatePut)
	flags := r.flags(flagTTL|flagIfRevision|flagKeepTTL|flagIfExists, "put flags")
	p := StatePut{KeepTTL: flags&flagKeepTTL != 0, IfExists: flags&flagIfExists != 0}
	p.Key = r.Bytes("put key")
	p.Value = r.Bytes("put value")
	p.TTL = r.optional(flags, flagTTL, "put ttl")
	p.IfRevision = r.optional(flags, flagIfRevision, "put if_revision")
	return p, r.Done("put")
}

// These keys of the nodes' bookkeeping can be written even if space is low.
const (
	// StoredPragmaPrefix begins the keys in which the nodes remember a libSQL client's PRAGMA foreign_keys=OFF. A client
	// that sends the pragma whenever it connects needs that write before it can read or delete.
	StoredPragmaPrefix = "_kissvdb.libsql:"
	// EmbedLeaseKey names the node that embeds documents, which also deletes the passages of deleted documents.
	EmbedLeaseKey = "_kissvdb.embed.lease"
	// EmbedSourcePrefix begins the keys with the settings of embedded collections. Replacing such a key ends or cancels
	// a switch, which frees an index.
	EmbedSourcePrefix = "_kissvdb.embed:"
)

// embedReport matches the keys in which the holder of EmbedLeaseKey says that its work is done.
var embedReport = regexp.MustCompile(`^_kissvdb\.[0-9a-f]{16}\.\d+:report$`)

// precedesFreeing reports whether a StatePut is bookkeeping without which no space could be freed.
func precedesFreeing(rec []byte) bool {
	const maxBytes = 64 << 10
	switch p, err := DecodeStatePut(rec); {
	case err != nil || !bytes.HasPrefix(p.Key, []byte("_kissvdb.")):
		return false
	case bytes.HasPrefix(p.Key, []byte(EmbedSourcePrefix)):
		return p.IfRevision.Value > 0
	case len(rec) > maxBytes:
		return false
	default:
		return bytes.HasPrefix(p.Key, []byte(StoredPragmaPrefix)) || string(p.Key) == EmbedLeaseKey || embedReport.Match(p.Key)
	}
}

func (p *StatePut) validate() error {
	switch err := checkKey(p.Key); {
	case err != nil:
		return err
	case len(p.Value) == 0:
		return fault.New(fault.InvalidArgument, "value is empty")
	case p.KeepTTL && p.TTL.Set:
		return fault.New(fault.InvalidArgument, "keep_ttl and ttl_ms exclude each other: send one of them")
	}
	return nil
}

func (p *StatePut) size() int { return overhead + len(p.Key) + len(p.Value) }

func formatOfPut(rec []byte) uint64 {
	if hasFlag(rec, flagKeepTTL|flagIfExists) {
		return 6
	}
	return 0
}

// StateDelete removes a key. Layout: kind, flags, key, [if_revision].
type StateDelete struct {
	Key        []byte
	IfRevision Optional
}

// Append appends the encoded record to dst.
func (d *StateDelete) Append(dst []byte) []byte {
	dst = append(dst, byte(KindStateDelete), d.IfRevision.flag(flagIfRevision))
	return d.IfRevision.append(AppendBytes(dst, d.Key))
}

// DecodeStateDelete parses a record of KindStateDelete. Key is a slice of rec.
func DecodeStateDelete(rec []byte) (StateDelete, error) {
	r := Reader{b: rec}
	expectKind(&r, KindStateDelete)
	flags := r.flags(flagIfRevision, "delete flags")
	var d StateDelete
	d.Key = r.Bytes("delete key")
	d.IfRevision = r.optional(flags, flagIfRevision, "delete if_revision")
	return d, r.Done("delete")
}

func (d *StateDelete) validate() error { return checkKey(d.Key) }
func (d *StateDelete) size() int       { return overhead + len(d.Key) }

// StateCheck is a precondition for a transaction. It changes nothing, and is refused unless Key has the
// given Revision. Layout: kind, key, revision.
type StateCheck struct {
	Key      []byte
	Revision uint64 // the required revision; zero means that the key must not exist
}

// Append appends the encoded record to dst.
func (k *StateCheck) Append(dst []byte) []byte {
	return AppendUint(AppendBytes(append(dst, byte(KindStateCheck)), k.Key), k.Revision)
}

// DecodeStateCheck parses a record of KindStateCheck. Key is a slice of rec.
func DecodeStateCheck(rec []byte) (StateCheck, error) {
	r := Reader{b: rec}
	expectKind(&r, KindStateCheck)
	k := StateCheck{Key: r.Bytes("check key"), Revision: r.Uint("check revision")}
	return k, r.Done("check")
}

func (k *StateCheck) validate() error { return checkKey(k.Key) }
func (k *StateCheck) size() int       { return overhead + len(k.Key) }

// StateExpire deletes up to Max keys and points that have expired at the time of the entry. Keys are
// deleted before points, in the order of their deadlines. The leader proposes this record. Layout: kind,
// max.
type StateExpire struct{ Max uint64 }

// Append appends the encoded record to dst.
func (e *StateExpire) Append(dst []byte) []byte {
	return AppendUint(append(dst, byte(KindStateExpire)), e.Max)
}

// DecodeStateExpire parses a record of KindStateExpire.
func DecodeStateExpire(rec []byte) (StateExpire, error) {
	r := Reader{b: rec}
	expectKind(&r, KindStateExpire)
	e := StateExpire{Max: r.Uint("expire max")}
	return e, r.Done("expire")
}

// StateBatch writes several keys in one record. If Atomic is set, the first error undoes all puts;
// otherwise the puts are independent. Layout: kind, flags, number of puts, then each put as a byte string.
type StateBatch struct {
	Atomic bool
	Puts   []StatePut
}

// Append appends the encoded record to dst.
func (b *StateBatch) Append(dst []byte) []byte {
	var flags byte
	if b.Atomic {
		flags |= flagAtomic
	}
	dst = append(dst, byte(KindStateBatch), flags)
	dst = AppendUint(dst, uint64(len(b.Puts)))
	var one []byte
	for i := range b.Puts {
		one = b.Puts[i].Append(one[:0])
		dst = AppendBytes(dst, one)
	}
	return dst
}

// DecodeStateBatch parses a record of KindStateBatch. Keys and values are slices of rec.
func DecodeStateBatch(rec []byte) (StateBatch, error) {
	r := Reader{b: rec}
	expectKind(&r, KindStateBatch)
	b := StateBatch{Atomic: r.flags(flagAtomic, "batch flags")&flagAtomic != 0}
	n := r.operations("batch operations")
	b.Puts = make([]StatePut, 0, min(n, len(r.b)/minBatchPut))
	for range n {
		one := r.Bytes("batch operation")
		if r.err != nil {
			break
		}
		p, err := DecodeStatePut(one)
		if err != nil {
			return StateBatch{}, err
		}
		b.Puts = append(b.Puts, p)
	}
	return b, r.Done("batch")
}

func (b *StateBatch) validate() error {
	if err := checkBatch(len(b.Puts)); err != nil {
		return err
	}
	for i := range b.Puts {
		if err := b.Puts[i].validate(); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

func (b *StateBatch) size() int {
	size := overhead
	for i := range b.Puts {
		size += b.Puts[i].size()
	}
	return size
}

// formatOfBatch returns the newest format of the puts in a StateBatch.
func formatOfBatch(rec []byte) (newest uint64) {
	r := Reader{b: rec[min(len(rec), 2):]}
	for n := r.Count("batch operations"); n > 0 && r.err == nil; n-- {
		newest = max(newest, formatOfPut(r.Bytes("batch operation")))
	}
	return newest
}

func isAtomicBatch(rec []byte) bool { return hasFlag(rec, flagAtomic) }
