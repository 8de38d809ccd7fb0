package record

// Stamp summarizes everything that a node has computed up to a log entry. The leader writes the stamp of its
// last applied entry into the next entry. Every node that applies the log compares the leader's stamp with
// the stamp that it has computed itself. Layout: index, offset, hash.
type Stamp struct {
	Index  uint64 // the index of the entry; 0 means that there is no stamp
	Offset uint64 // the offset of the newest event after the entry
	Hash   uint64 // a running hash of all results, events and written SQL rows
}

// Append appends the encoded stamp to dst.
func (s Stamp) Append(dst []byte) []byte {
	dst = AppendUint(dst, s.Index)
	dst = AppendUint(dst, s.Offset)
	return AppendUint(dst, s.Hash)
}

// Stamp reads an encoded stamp.
func (r *Reader) Stamp() Stamp {
	return Stamp{Index: r.Uint("stamp index"), Offset: r.Uint("stamp offset"), Hash: r.Uint("stamp hash")}
}

// Noop is a record that changes no data. Each entry carries the leader's hash of the earlier results (see
// Stamp), so an idle leader proposes a Noop to let the other nodes verify the last write. Layout: kind.
type Noop struct{}

// Append appends the encoded record to dst.
func (Noop) Append(dst []byte) []byte { return append(dst, byte(KindNoop)) }

// DecodeNoop parses a record of KindNoop.
func DecodeNoop(rec []byte) (Noop, error) {
	r := Reader{b: rec}
	expectKind(&r, KindNoop)
	return Noop{}, r.Done("noop")
}

// AppendOutcome appends the part of a result that nodes hash and compare (see Stamp). That is everything
// except the texts of errors, which a release may reword.
func (res *Result) AppendOutcome(dst []byte) []byte {
	if res.Fault != nil {
		dst = append(dst, byte(res.Kind), flagFault, byte(res.Fault.Code))
		dst = AppendBytes(dst, res.Fault.SQLiteCode)
		return AppendUint(dst, uint64(res.Fault.Operation))
	}
	if len(res.Batch) == 0 {
		return res.append(dst)
	}
	dst = res.appendHeader(dst)
	for i := range res.Batch {
		dst = res.Batch[i].AppendOutcome(dst)
	}
	return dst
}
