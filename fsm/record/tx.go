package record

import "slices"

// MaxTx is the maximum number of operations in a transaction.
const MaxTx = 256

// Tx is a transaction: a list of records that are applied atomically. Each record sees the effects of the
// earlier records. InTx reports which kinds are allowed; transactions cannot be nested. Layout: kind,
// number of records, then each record as a byte string.
type Tx struct{ Operations [][]byte }

// Append appends the encoded record to dst.
func (t *Tx) Append(dst []byte) []byte {
	dst = AppendUint(append(dst, byte(KindTx)), uint64(len(t.Operations)))
	for _, op := range t.Operations {
		dst = AppendBytes(dst, op)
	}
	return dst
}

// DecodeTx parses a record of KindTx. The records in it are not parsed, and are slices
// of rec.
func DecodeTx(rec []byte) (Tx, error) {
	operations, err := splitTx(rec)
	if err == nil && slices.ContainsFunc(operations, func(op []byte) bool { return !InTx(KindOf(op)) }) {
		err = corrupt("kind of a transaction's operation")
	}
	return Tx{Operations: operations}, err
}

// splitTx returns the operations of a transaction, whatever their kinds.
func splitTx(rec []byte) ([][]byte, error) {
	r := Reader{b: rec}
	expectKind(&r, KindTx)
	operations := make([][]byte, r.transaction("transaction operations"))
	for i := range operations {
		operations[i] = r.Bytes("transaction operation")
	}
	return operations, r.Done("transaction")
}

func (t *Tx) validate() error { return nil }

func (t *Tx) size() int {
	size := overhead
	for _, op := range t.Operations {
		size += overhead + len(op)
	}
	return size
}

// transaction reads the number of operations in a transaction, which is at least one.
func (r *Reader) transaction(what string) int {
	n := r.Count(what)
	if r.err == nil && (n == 0 || n > MaxTx) {
		r.fail(what)
		return 0
	}
	return n
}

// decodeTxResults reads the results of a transaction's operations.
func decodeTxResults(r *Reader) []Result {
	n := r.transaction("result transaction")
	results := make([]Result, 0, n)
	for i := 0; i < n && r.err == nil; i++ {
		kind := Kind(r.Byte("kind of a transaction's result"))
		if r.err == nil && !InTx(kind) {
			r.fail("kind of a transaction's result")
			break
		}
		results = append(results, decodePart(r, kind))
	}
	return results
}
