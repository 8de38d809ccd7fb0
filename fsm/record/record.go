package record

// Kind is the first byte of a record. The numbers must not change.
type Kind uint8

// The kinds of records.
const (
	KindStatePut             Kind = 1
	KindStateDelete          Kind = 2
	KindStateExpire          Kind = 3
	KindStateBatch           Kind = 4
	KindChecksum             Kind = 5
	KindVectorCreate         Kind = 6
	KindVectorDrop           Kind = 7
	KindVectorPut            Kind = 8
	KindVectorUpdate         Kind = 9
	KindVectorDelete         Kind = 10
	KindVectorPutBatch       Kind = 11
	KindVectorDeleteBatch    Kind = 12
	KindVectorVacuum         Kind = 13
	KindSQLExec              Kind = 14
	KindTx                   Kind = 15
	KindIdempotent           Kind = 16
	KindStateCheck           Kind = 17
	KindSQLScript            Kind = 18
	KindDocPatch             Kind = 19
	KindDocDelete            Kind = 20
	KindCaptureRowChanges    Kind = 21
	KindVectorPutTTLs        Kind = 22
	KindVectorDeleteMatching Kind = 23
	KindVersioned            Kind = 24
)

// Format is the newest record format that this program understands. A format consists
// of the kinds and flags of records that a release added; 0 is the first release.
// Members report their format, and a record that needs a newer one than all have is
// refused before the log.
//
//	1: KindSQLScript
//	2: KindDocPatch, KindDocDelete
//	3: KindCaptureRowChanges
//	4: KindVectorPutTTLs, KindVectorDeleteMatching, the ttl of KindVectorPut
//	5: the filter of KindDocDelete and KindVectorDeleteMatching may have $text
//	6: KindVersioned, StatePut.KeepTTL, StatePut.IfExists
const Format = 6

// FormatCaptureRowChanges is the format of KindCaptureRowChanges.
const FormatCaptureRowChanges = 3

// FormatOf returns the oldest format that contains the record. For a record with an
// idempotency key, that is 0.
func FormatOf(rec []byte) uint64 {
	switch KindOf(rec) {
	case KindStatePut:
		if len(rec) > 1 && rec[1]&(flagKeepTTL|flagIfExists) != 0 {
			return 6
		}
	case KindStateBatch:
		return formatOfParts(rec[min(len(rec), 2):])
	case KindSQLScript:
		return 1
	case KindDocPatch:
		return 2
	case KindDocDelete:
		return formatOfDelete(rec, 2)
	case KindCaptureRowChanges:
		return FormatCaptureRowChanges
	case KindVersioned:
		return NewReader(rec[1:]).Uint("record format")
	case KindVectorPutTTLs:
		return 4
	case KindVectorDeleteMatching:
		return formatOfDelete(rec, 4)
	case KindVectorPut:
		if len(rec) > 1 && rec[1]&flagPointTTL != 0 {
			return 4
		}
	case KindTx:
		return formatOfParts(rec[1:])
	}
	return 0
}

// formatOfParts returns the newest format in a counted list of records.
func formatOfParts(list []byte) (newest uint64) {
	r := Reader{b: list}
	for n := r.Count("parts"); n > 0 && r.err == nil; n-- {
		newest = max(newest, FormatOf(r.Bytes("part")))
	}
	return newest
}

// KindOf returns the kind of an encoded record; 0 if it is empty.
func KindOf(rec []byte) Kind {
	if len(rec) == 0 {
		return 0
	}
	return Kind(rec[0])
}

// MaxBatch is the maximum number of operations in a batch. It is part of the format;
// settings can only lower it.
const MaxBatch = 65536

// minBatchPut is the minimum size of a put in a batch: its length, kind, flags and two
// empty byte strings.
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
	TTL        Optional // ms from the entry's time
	IfRevision Optional // 0 = must not exist
	KeepTTL    bool     // keep the expiry of the item that is replaced; excludes TTL
	IfExists   bool     // refuse unless the key exists
}

// Append appends the encoded record to dst.
func (p *StatePut) Append(dst []byte) []byte {
	var flags byte
	if p.KeepTTL {
		flags |= flagKeepTTL
	}
	if p.IfExists {
		flags |= flagIfExists
	}
	if p.TTL.Set {
		flags |= flagTTL
	}
	if p.IfRevision.Set {
		flags |= flagIfRevision
	}
	dst = append(dst, byte(KindStatePut), flags)
	dst = AppendBytes(dst, p.Key)
	dst = AppendBytes(dst, p.Value)
	if p.TTL.Set {
		dst = AppendUint(dst, p.TTL.Value)
	}
	if p.IfRevision.Set {
		dst = AppendUint(dst, p.IfRevision.Value)
	}
	return dst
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

// StateDelete removes a key. Layout: kind, flags, key, [if_revision].
type StateDelete struct {
	Key        []byte
	IfRevision Optional
}

// Append appends the encoded record to dst.
func (d *StateDelete) Append(dst []byte) []byte {
	var flags byte
	if d.IfRevision.Set {
		flags |= flagIfRevision
	}
	dst = append(dst, byte(KindStateDelete), flags)
	dst = AppendBytes(dst, d.Key)
	if d.IfRevision.Set {
		dst = AppendUint(dst, d.IfRevision.Value)
	}
	return dst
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

// StateCheck changes nothing. It is refused unless the key has this revision, on which
// a transaction may depend. Layout: kind, key, revision.
type StateCheck struct {
	Key      []byte
	Revision uint64 // 0 = must not exist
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

// StateExpire deletes up to Max keys and points that have expired at the time of the
// entry: first keys, in the order of their deadlines. The leader proposes it. Layout:
// kind, max.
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

// StateBatch is several puts in a record. If it is atomic, the first error undoes all;
// otherwise they are independent. Layout: kind, flags, number, then each put as a byte
// string.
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

// Checksum makes every node compute the hash of its state after this entry. Layout:
// kind.
type Checksum struct{}

// Append appends the encoded record to dst.
func (Checksum) Append(dst []byte) []byte { return append(dst, byte(KindChecksum)) }

// DecodeChecksum parses a record of KindChecksum.
func DecodeChecksum(rec []byte) (Checksum, error) {
	r := Reader{b: rec}
	expectKind(&r, KindChecksum)
	return Checksum{}, r.Done("checksum")
}

// operations reads the number of operations in a batch.
func (r *Reader) operations(what string) int { return r.atMost(MaxBatch, what) }

// atMost reads a number of items that must not exceed most.
func (r *Reader) atMost(most int, what string) int {
	n := r.Count(what)
	if n > most {
		r.fail(what)
		return 0
	}
	return n
}

// Deadline returns when something written at now expires: 0 for never, else at least 1,
// so that a ttl of 0 at the dawn of time does not mean for ever, and at most the last time
// that can be written down.
func Deadline(now int64, ttl Optional) uint64 {
	if !ttl.Set {
		return 0
	}
	at := uint64(max(now, 1))
	return min(at+min(ttl.Value, MaxTime), MaxTime)
}

func expectKind(r *Reader, want Kind) {
	if Kind(r.Byte("record kind")) != want && r.err == nil {
		r.fail("record kind")
	}
}
