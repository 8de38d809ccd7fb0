package record

// Queued is a request with SQL that may wait for the write lock, or run in the background. If it
// does, its result has KindQueued, and the final one is delivered later to its waiter.
// Otherwise it returns the result of the request. Layout: kind, waiter, wait, record as a byte
// string, and the progress unless it is empty.
type Queued struct {
	Waiter   uint64 // chosen at random by the node that was asked; not 0
	WaitMS   int64  // how long it may wait for the lock
	Record   []byte // of KindVersioned
	Progress SQLProgress
}

// FormatDrafts is the format from which a Queued may have a Progress.
const FormatDrafts = 8

// SQLProgress is what a step knows about the earlier steps of its transaction. It may differ between
// the attempts of a request. Layout: if After is set, that, the number of drafts, and of each its
// position, op and data; then Done if it is set.
type SQLProgress struct {
	// Done is set for a commit. It is the Chain of the last step that the proposing node has run within the
	// limits. For a transaction from before FormatScheduled, it is the number of steps that the node has run.
	Done   Optional
	After  SQLPosition // of the last step that the client has a result of; zero = it does not tell
	Drafts []SQLDraft  // in order; only with After
}

// SQLPosition identifies a step of a transaction, and all that its result depends on.
type SQLPosition struct {
	Step  uint64 // counted from 1; 0 = the begin
	Time  int64  // of the step, in the store's time
	Chain uint64 // a hash of all steps up to it
}

// IsZero reports whether p is no position.
func (p SQLPosition) IsZero() bool { return p == SQLPosition{} }

// IsValid reports whether p can be encoded.
func (p SQLPosition) IsValid() bool { return !p.IsZero() && 0 <= p.Time && p.Time <= MaxTime }

// SQLDraft is a step that a node has run before it was in the log.
type SQLDraft struct {
	SQLPosition
	Op   SQLStepOp // at most StepRollbackTo
	Data []byte    // see SQLStep
}

// Append appends the encoded record to dst.
func (q *Queued) Append(dst []byte) []byte {
	dst = AppendUint(AppendUint(append(dst, byte(KindQueued)), q.Waiter), uint64(q.WaitMS))
	return q.Progress.append(AppendBytes(dst, q.Record))
}

func (p *SQLProgress) append(dst []byte) []byte {
	if !p.After.IsZero() {
		dst = AppendUint(p.After.append(dst), uint64(len(p.Drafts)))
		for _, d := range p.Drafts {
			dst = append(d.append(dst), byte(d.Op))
			dst = AppendBytes(dst, d.Data)
		}
	}
	return p.Done.append(dst)
}

func (p SQLPosition) append(dst []byte) []byte {
	return AppendUint(AppendUint(AppendUint(dst, p.Step), uint64(p.Time)), p.Chain)
}

func (q *Queued) validate() error { return nil }

func (q *Queued) size() int {
	size := 2*overhead + len(q.Record)
	for _, d := range q.Progress.Drafts {
		size += overhead + len(d.Data)
	}
	return size
}

// DecodeQueued parses a record of KindQueued. Its byte slices are slices of rec.
func DecodeQueued(rec []byte) (Queued, error) {
	r := Reader{b: rec}
	expectKind(&r, KindQueued)
	q := Queued{Waiter: r.Uint("waiter"), WaitMS: r.Time("wait"), Record: r.Bytes("queued record")}
	if q.Waiter == 0 {
		r.fail("waiter")
	}
	if KindOf(q.Record) != KindVersioned {
		r.fail("kind of a queued record")
	} else if r.Len() > 0 && formatOfVersioned(q.Record) >= FormatDrafts {
		q.Progress = r.sqlProgress()
	}
	return q, r.Done("queued record")
}

func (r *Reader) sqlProgress() (p SQLProgress) {
	ahead := *r
	if ahead.Uint("progress"); ahead.Len() > 0 { // it is more than Done
		p.After, p.Drafts = r.sqlDrafts()
	}
	if r.Len() > 0 {
		p.Done = Some(r.Uint("steps done"))
	}
	return p
}

func (r *Reader) sqlDrafts() (after SQLPosition, drafts []SQLDraft) {
	if after = r.sqlPosition(); after.IsZero() {
		r.fail("position")
	}
	for n := r.operations("drafts"); n > 0 && r.err == nil; n-- {
		d := SQLDraft{SQLPosition: r.sqlPosition(), Op: SQLStepOp(r.Byte("draft")), Data: r.Bytes("draft data")}
		if d.Op > StepRollbackTo {
			r.fail("draft")
		}
		drafts = append(drafts, d)
	}
	return after, drafts
}

func (r *Reader) sqlPosition() SQLPosition {
	return SQLPosition{Step: r.Uint("step"), Time: r.Time("time of a step"), Chain: r.Uint("chain of steps")}
}

func splitQueued(rec []byte) ([][]byte, error) {
	q, err := DecodeQueued(rec)
	parts := [][]byte{q.Record}
	for _, d := range q.Progress.Drafts {
		if d.Op == StepExec {
			parts = append(parts, d.Data)
		}
	}
	return parts, err
}
