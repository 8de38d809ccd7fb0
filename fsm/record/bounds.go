package record

// FormatBounds is the format of KindBounds.
const FormatBounds = 8

// Bounds sets how many bytes the replicated tables may take that are not data. 0 leaves a bound as
// it is, and no bound rises above the constant of its table. From the first such record on,
// idempotency keys are charged to their principals. A record gives up only a limited amount; its
// result has More if it must be repeated. Layout: kind, tombstones, keys, answers.
type Bounds struct {
	Tombstones uint64
	// Keys is the size of the idempotency table above which it gives up what no client retries any
	// more. Above Answers, it also gives up large answers that are younger, but not their keys.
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
