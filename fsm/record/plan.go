package record

// Plan has what the updates and deletes by filter of a request match, as the proposing node has
// found it beside apply. It travels in a Versioned. Layout: offset, time, number, then for each
// step: model, collection, complete, ids, writes.
type Plan struct {
	Offset uint64 // of the state that was searched
	Time   int64  // that $now stood for in the filters; 0 = none has it
	Steps  []PlanStep
}

// PlanStep belongs to one operation of a transaction, or to a request that is only one.
type PlanStep struct {
	Collection Ref      // without an id; the zero Ref if the plan does not concern the operation
	IDs        []string // the first matches in their order, or the item that the operation names
	Complete   bool     // there are no other matches
	// Writes is how many of the first IDs the operation is foreseen to write. The later steps have
	// taken those writes into account.
	Writes int
}

// Append appends the encoded plan to dst.
func (p *Plan) Append(dst []byte) []byte {
	dst = AppendUint(AppendUint(dst, p.Offset), uint64(p.Time))
	dst = AppendUint(dst, uint64(len(p.Steps)))
	for _, s := range p.Steps {
		dst = AppendBytes(append(dst, byte(s.Collection.Model)), s.Collection.Collection)
		dst = appendStrings(appendBool(dst, s.Complete), s.IDs)
		dst = AppendUint(dst, uint64(s.Writes))
	}
	return dst
}

// DecodePlan parses the Plan of a Versioned.
func DecodePlan(b []byte) (*Plan, error) {
	r := Reader{b: b}
	p := &Plan{Offset: r.Uint("plan offset"), Time: r.Time("plan time")}
	for n := r.atMost(MaxTx, "plan steps"); n > 0 && r.err == nil; n-- {
		var s PlanStep
		s.Collection.Model = Model(r.flags(byte(Vectors), "step model"))
		s.Collection.Collection = string(r.Bytes("step collection"))
		s.Complete, s.IDs = r.flags(1, "step flags") != 0, r.strings("step ids")
		writes := r.Uint("step writes")
		if writes > uint64(len(s.IDs)) {
			r.fail("step writes")
		}
		s.Writes = int(writes)
		p.Steps = append(p.Steps, s)
	}
	return p, r.Done("plan")
}

// IndexOp is what a DocIndex does. The numbers must not change.
type IndexOp uint8

// The operations.
const (
	BuildIndex  IndexOp = 0 // in the background, unless it exists
	EnableIndex IndexOp = 1 // updates use it from here on, if it exists
	DropIndex   IndexOp = 2
)

// DocIndex changes an ordered index of documents, in which updates find their matches. Layout:
// kind, op, collection, order, bytes.
type DocIndex struct {
	Op         IndexOp
	Collection string
	Order      []string // see filter.Sort.Fields
	Bytes      uint64   // that it is expected to take
}

// Append appends the encoded record to dst.
func (d *DocIndex) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindDocIndex), byte(d.Op)), d.Collection)
	return AppendUint(appendStrings(dst, d.Order), d.Bytes)
}

// DecodeDocIndex parses a record of KindDocIndex.
func DecodeDocIndex(rec []byte) (DocIndex, error) {
	r := Reader{b: rec}
	expectKind(&r, KindDocIndex)
	d := DocIndex{Op: IndexOp(r.Byte("index operation")), Collection: string(r.collection("index collection"))}
	if d.Op > DropIndex {
		r.fail("index operation")
	}
	d.Order, d.Bytes = r.strings("index order"), r.Uint("index bytes")
	return d, r.Done("index")
}
