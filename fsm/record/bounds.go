package record

// Bounds is a record that sets the memory limits, in bytes, of two replicated tables: the tombstones of
// deleted keys, and the idempotency table. A zero field leaves its limit unchanged, and no limit rises
// above the fixed maximum of its table. From the first Bounds record on, idempotency keys are accounted per
// principal.
//
// One record evicts only a limited amount. Its result has More set if the record must be repeated.
//
// Layout: kind, tombstones, keys, answers.
type Bounds struct {
	Tombstones uint64
	// Keys is the table size above which the idempotency table evicts keys that are too old for a client to
	// retry. Answers is the table size above which it also evicts the large results of recent requests. The
	// keys of those requests are kept.
	Keys, Answers uint64
}

// Append appends the encoded record to dst.
func (b *Bounds) Append(dst []byte) []byte {
	dst = AppendUint(append(dst, byte(KindBounds)), b.Tombstones)
	dst = AppendUint(dst, b.Keys)
	return AppendUint(dst, b.Answers)
}

// DecodeBounds parses a record of KindBounds.
func DecodeBounds(rec []byte) (Bounds, error) {
	r := Reader{b: rec}
	expectKind(&r, KindBounds)
	b := Bounds{
		Tombstones: r.Uint("bound of tombstones"),
		Keys:       r.Uint("bound of keys"),
		Answers:    r.Uint("bound of answers"),
	}
	return b, r.Done("bounds")
}
