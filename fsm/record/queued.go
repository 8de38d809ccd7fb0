package record

// Queued wraps an SQL request that may have to wait for the SQL write lock or run in the background. In
// these cases apply returns a result of KindQueued, and the final result is delivered later to the node
// that has registered the id in the field Waiter. Otherwise apply returns the result of the wrapped
// request.
//
// Layout: kind, waiter, wait, record as a byte string, and the progress unless it is empty.
type Queued struct {
	// Waiter is a random, nonzero id that the proposing node uses to recognize the request's result when it
	// arrives.
	Waiter   uint64
	WaitMS   int64  // how long the request may wait for the write lock
	Record   []byte // the wrapped request, a record of KindVersioned
	Progress SQLProgress
}

// SQLProgress accompanies a step of an SQL transaction and describes the transaction's earlier steps. It
// may differ between retries of the same request.
//
// Layout, if After is set: After, number of drafts, then the position, op and data of each draft, and its
// salt if the request has at least FormatSecrets. Done follows if it is set.
type SQLProgress struct {
	// Done is set only for a commit, and says how far the proposing node has run the transaction without
	// exceeding a limit. It is the hash (SQLPosition.Chain) of the steps up to that point. If the
	// transaction began before FormatScheduled, Done is instead the number of steps that the node has
	// run.
	Done Optional
	// After is the position of the last step whose result the client has received. It is zero if the client
	// did not send a position.
	After SQLPosition
	// Drafts lists, in order, the steps that have run but are not yet in the log. It is empty unless After
	// is set.
	Drafts []SQLDraft
}

// SQLPosition identifies a step of an SQL transaction, together with the time and the earlier steps on
// which the step's result depends.
type SQLPosition struct {
	Step  uint64 // the number of the step, counted from 1; zero stands for the transaction's begin
	Time  int64  // the store's time of the step
	Chain uint64 // a hash of all steps up to this step
}

// IsZero reports whether p is unset.
func (p SQLPosition) IsZero() bool { return p == SQLPosition{} }

// IsValid reports whether p can be encoded.
func (p SQLPosition) IsValid() bool { return !p.IsZero() && 0 <= p.Time && p.Time <= MaxTime }

// SQLDraft is a step of an SQL transaction that one node has run and answered before the step was in the
// log.
type SQLDraft struct {
	SQLPosition
	Op   SQLStepOp // StepExec, StepSavepoint, StepRelease or StepRollbackTo
	Data []byte    // the same content as SQLStep.Data
	// Salt is drawn by the node that has run the step, and is one input of the step's random numbers. It is zero if
	// the transaction began before FormatSecrets. The client keeps it with the draft.
	Salt Secret
}

// Append appends the encoded record to dst.
func (q *Queued) Append(dst []byte) []byte {
	dst = AppendUint(AppendUint(append(dst, byte(KindQueued)), q.Waiter), uint64(q.WaitMS))
	return q.Progress.append(AppendBytes(dst, q.Record), q.hasSalts())
}

// hasSalts reports whether the format of the wrapped request encodes SQLDraft.Salt.
func (q *Queued) hasSalts() bool {
	return KindOf(q.Record) == KindVersioned && formatOfVersioned(q.Record) >= FormatSecrets
}

func (p *SQLProgress) append(dst []byte, salts bool) []byte {
	if !p.After.IsZero() {
		dst = AppendUint(p.After.append(dst), uint64(len(p.Drafts)))
		for _, d := range p.Drafts {
			dst = append(d.append(dst), byte(d.Op))
			dst = AppendBytes(dst, d.Data)
			if salts {
				dst = d.Salt.Append(dst)
			}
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
		size += overhead + len(d.Data) + len(d.Salt)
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
		q.Progress = r.sqlProgress(q.hasSalts())
	}
	return q, r.Done("queued record")
}

func (r *Reader) sqlProgress(salts bool) (p SQLProgress) {
	ahead := *r
	// No flag says whether p.After is present, so look ahead. If only one varint remains, that varint is
	// p.Done. Any longer input begins with p.After.
	if ahead.Uint("progress"); ahead.Len() > 0 {
		p.After, p.Drafts = r.sqlDrafts(salts)
	}
	if r.Len() > 0 {
		p.Done = Some(r.Uint("steps done"))
	}
	return p
}

func (r *Reader) sqlDrafts(salts bool) (after SQLPosition, drafts []SQLDraft) {
	if after = r.sqlPosition(); after.IsZero() {
		r.fail("position")
	}
	for n := r.operations("drafts"); n > 0 && r.err == nil; n-- {
		d := SQLDraft{SQLPosition: r.sqlPosition(), Op: SQLStepOp(r.Byte("draft")), Data: r.Bytes("draft data")}
		if d.Op > StepRollbackTo {
			r.fail("draft")
		}
		if salts {
			d.Salt = r.Secret("salt of a draft")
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
