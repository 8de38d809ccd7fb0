package record

// Plan holds precomputed matches for a request that updates or deletes items by filter. The proposing node
// searches for the matches in advance, outside apply, and sends the plan in a Versioned record.
//
// Layout: offset, time, number of steps, then for each step: model, collection, complete, ids, writes.
type Plan struct {
	Offset uint64 // the offset of the state that was searched
	Time   int64  // the value of $now during the search, or zero if no filter uses $now
	Steps  []PlanStep
}

// PlanStep is the part of a Plan for one operation. A transaction has one step per operation, and any other
// request has a single step.
type PlanStep struct {
	// Collection names the operation's collection; its ID is empty. It is the zero Ref if the operation is
	// irrelevant to the plan.
	Collection Ref
	// IDs lists the first matching items in order, or the single item that the operation names.
	IDs []string
	// Complete is set if IDs lists all matching items.
	Complete bool
	// Writes is how many of the items at the start of IDs the operation is expected to write. The later
	// steps were planned on the assumption that these writes happen.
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

// The operations on an index of documents.
const (
	BuildIndex  IndexOp = 0 // builds the index in the background, unless it exists
	EnableIndex IndexOp = 1 // lets later updates use the index, if it exists
	DropIndex   IndexOp = 2
)

// DocIndex builds, enables or drops an ordered index of documents, which updates by filter use to find
// their matches. Layout: kind, op, collection, order, bytes.
type DocIndex struct {
	Op         IndexOp
	Collection string
	Order      []string // the sort fields of the index; see filter.Sort.Fields
	Bytes      uint64   // the expected memory use of the index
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
