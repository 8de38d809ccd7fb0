package sqltx

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

var (
	errBehind  = fault.New(fault.StaleRead, "this node has not applied the earlier statements of the transaction")
	errNotRun  = fault.New(fault.Timeout, "this node has not run the statement in time; see Kiss-Statement-Timeout")
	errEvicted = fault.New(fault.IdempotencyExpired, "the statement was carried out, but its answer is no longer kept")
)

// Handle is this node's view of a transaction, which need not be open. It is safe for concurrent use.
type Handle struct {
	s     *Scheduler
	id    uint64
	owner []byte

	DraftLimits record.SQLLimits // the limits for steps that are run by Draft
}

// Handle returns a handle for the transaction with the given id and owner. It is safe for concurrent use.
func (s *Scheduler) Handle(id uint64, owner []byte) Handle { return Handle{s: s, id: id, owner: owner} }

// access describes where this node runs the queries of a transaction.
type access struct {
	timeout time.Duration
	lane    *sqlite.Lane // runs the transaction's SQL; nil unless the transaction holds the write lock
	// outdated is true if the transaction reads an earlier version of the database instead of the current
	// version. pin then holds the earlier version, and the caller must release it.
	outdated bool
	pin      *sqlite.Pin
}

// access returns where the transaction's queries must run, and reports whether the transaction is open.
func (h Handle) access() (a access, open bool) {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(h.id, h.owner)
	if t == nil {
		return a, false
	}
	timeout := time.Duration(t.timeoutMS) * time.Millisecond
	return access{timeout: timeout, lane: t.lane, outdated: t.outdated, pin: t.pin.Retain()}, true
}

// peek is like access, but returns no pin, so the caller has nothing to release.
func (h Handle) peek() (a access, open bool) {
	a, open = h.access()
	a.pin.Release()
	a.pin = nil
	return a, open
}

// Timeout returns how long the transaction may be idle.
func (h Handle) Timeout() (timeout time.Duration, open bool) {
	a, open := h.peek()
	return a.timeout, open
}

// HasFullTimeout reports whether the transaction holds the write lock and still has its entire idle timeout
// left, so that no record is needed to keep it alive. now is the store's time.
func (h Handle) HasFullTimeout(now int64) bool {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(h.id, h.owner)
	return t != nil && t.inDraftWindow(now)
}

// Progress returns how far this node has run the transaction's steps. It returns the zero value if the
// transaction does not hold the write lock.
func (h Handle) Progress() sqlite.Progress {
	if a, _ := h.peek(); a.lane != nil {
		return a.lane.Progress()
	}
	return sqlite.Progress{}
}

// Wait blocks until this node has run all steps of the transaction. ok is false if ctx is done first, or if
// the transaction has ended or does not hold the write lock.
func (h Handle) Wait(ctx context.Context) (_ sqlite.Progress, ok bool) {
	a, _ := h.peek()
	if a.lane == nil || a.lane.Wait(ctx) != nil {
		return sqlite.Progress{}, false
	}
	return a.lane.Progress(), true
}

// Done returns the value of record.SQLProgress.Done for a commit. That value tells the other nodes which
// steps this node has run within the cost limits. withDrafts is true if the commit also carries the steps
// that this node has run but not yet logged.
func (h Handle) Done(withDrafts bool) record.Optional {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(h.id, h.owner)
	if t == nil || t.lane == nil {
		return record.Some(0)
	}
	p, last := t.lane.Progress(), &t.head
	if withDrafts {
		last = t.tip()
	}
	switch {
	case t.format == 0:
		return record.Some(uint64(p.Done))
	case p.Excess != nil || p.Unchecked || uint64(p.Done) < last.Step:
		return record.Some(0)
	}
	return record.Some(last.Chain)
}

// Answer is the result of a step that has statements.
type Answer struct {
	Result   record.Result      // Result.Fault is set if the statements were refused
	Position record.SQLPosition // zero if the transaction does not hold the lock
	Salt     record.Secret      // zero unless the step is a draft; see record.SQLDraft
	Drafts   int                // how many steps, including this one, might not be in the log yet
	Ended    bool               // the step has rolled the transaction back
	// Exceeded is true if the transaction has exceeded a cost limit on this node. Another node might stay
	// within the limit and commit the transaction, so the refusal is final only once a rollback is in the
	// log.
	Exceeded bool
}

func newAnswer(o sqlite.Outcome, at record.SQLPosition, offset uint64) Answer {
	a := Answer{Position: at, Ended: o.Ended, Exceeded: o.Excess != nil}
	var err error
	if o.Result == nil {
		a.Result.Fault = errEvicted
	} else if a.Result, err = record.DecodeResult(o.Result); err != nil {
		a.Result = record.Result{Fault: fault.New(fault.Internal, "result: %v", err)}
	}
	a.Result.Offset = offset
	for i := range a.Result.SQL {
		a.Result.SQL[i].Types = o.Types[i]
	}
	return a
}

// Result waits until this node has run a logged step, and returns the answer. step is the result that apply
// has returned for the step's record. The error is a *fault.Error.
func (h Handle) Result(ctx context.Context, step *record.Result) (Answer, error) {
	if step.Count == 0 { // The step is a savepoint statement before the transaction's first write, so no SQL has to run.
		return Answer{Result: record.Result{Offset: step.Offset, SQL: make([]record.SQLResult, 1)}}, nil
	}
	for {
		lane, at, err := h.laneOf(step)
		if err != nil {
			return Answer{}, err
		}
		o, err := lane.Outcome(ctx, step.Count)
		if err == nil {
			return newAnswer(o, at, step.Offset), nil
		}
		// Retry only after ErrLaneClosed, because the transaction may now be running in a new sqlite.Lane.
		if !errors.Is(err, sqlite.ErrLaneClosed) || ctx.Err() != nil {
			return Answer{}, errNotRun
		}
	}
}

// laneOf returns the sqlite.Lane that runs the given logged step in the background, and the step's position
// in the transaction.
func (h Handle) laneOf(step *record.Result) (_ *sqlite.Lane, at record.SQLPosition, err error) {
	// Check that this node has applied the step. Until then, the same step number may refer to a different
	// statement that this node has run without logging it.
	var applied bool
	h.s.machine.View(func(index uint64) { applied = index >= step.Index })
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	switch t := tb.find(h.id, h.owner); {
	case !applied:
		return nil, at, errNotRun
	case t == nil || t.Step < step.Count:
		return nil, at, ErrEnded.At(step.Offset)
	default:
		return t.lane, t.position(step.Count), nil
	}
}

// Draft runs a step on this node without logging it. The parameter after is the position of the last step
// that the client has seen, op and data are the fields of a record.SQLStep, and now is the store's time. If
// ok is false, the caller must propose the step to the log, together with the steps that Handle.Drafts
// returns. In that case, a.Position is set if the step has begun to run.
func (h Handle) Draft(
	ctx context.Context, after record.SQLPosition, op record.SQLStepOp, data []byte, now int64,
) (a Answer, ok bool) {
	var draft record.SQLDraft
	var count int
	lane := h.continueAt(after, now, func(t *transaction) {
		draft, ok = t.draft(op, data, now, h.DraftLimits)
		count = len(t.drafts.steps)
	})
	if !ok {
		return a, false
	}
	// Wait only briefly for the result. If the step is slow, the caller proposes it to the log, so that the
	// other nodes start running it too.
	ctx, cancel := context.WithTimeout(ctx, sqlite.LongStep)
	defer cancel()
	o, err := lane.Outcome(ctx, draft.Step)
	if err != nil {
		return Answer{Position: draft.SQLPosition}, false
	}
	a = newAnswer(o, draft.SQLPosition, 0)
	a.Salt, a.Drafts = draft.Salt, count
	return a, true
}

// continueAt checks whether a request can be answered without a log record, given the position of the last
// step that its client has seen. If so, it calls f with the table locked, and returns the sqlite.Lane that
// runs the transaction. Otherwise it returns nil.
func (h Handle) continueAt(after record.SQLPosition, now int64, f func(*transaction)) *sqlite.Lane {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(h.id, h.owner)
	if t == nil || !t.continuesAt(after, now) || h.s.db.Queries.Replaying() {
		return nil
	}
	f(t)
	return t.lane
}

// Drafts returns the steps that this node has run, and that it has not seen in the log.
func (h Handle) Drafts() []record.SQLDraft {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if t := tb.find(h.id, h.owner); t != nil && t.drafts != nil {
		return slices.Clip(t.drafts.steps)
	}
	return nil
}

// QueryFunc runs a query. It returns the same errors as sqlite.Reader.Query.
type QueryFunc func(context.Context, *sqlite.Query) (record.SQLResult, error)

// Unannounced returns a function that runs a query in the transaction without writing to the log. It
// returns nil if a record.StepRead has to be logged first. The parameter after is the position of the last
// step that the client has seen, and now is the store's time.
func (h Handle) Unannounced(after record.SQLPosition, now int64) QueryFunc {
	if lane := h.continueAt(after, now, func(*transaction) {}); lane != nil {
		return inLane(lane)
	}
	return nil
}

func inLane(lane *sqlite.Lane) QueryFunc {
	return func(ctx context.Context, q *sqlite.Query) (record.SQLResult, error) {
		res, err := lane.Query(ctx, q)
		if errors.Is(err, sqlite.ErrLaneClosed) {
			err = errBehind // A retry will find out whether the transaction has ended.
		}
		return res, err
	}
}

// Announced returns a function that runs a query in the transaction. index is the log index of the
// record.StepRead that was logged for this query.
func (h Handle) Announced(index uint64) QueryFunc {
	return func(ctx context.Context, q *sqlite.Query) (record.SQLResult, error) { return h.query(ctx, index, q) }
}

func (h Handle) query(ctx context.Context, index uint64, q *sqlite.Query) (res record.SQLResult, err error) {
	var reader *sqlite.Reader
	if a, _ := h.peek(); a.lane == nil && !a.outdated {
		if reader, err = h.s.db.Queries.Reader(ctx); err != nil {
			return res, err
		}
		defer reader.Close()
	}
	var a access
	h.s.machine.View(func(applied uint64) {
		var open bool
		a, open = h.access()
		switch {
		case applied < index || h.s.db.Queries.Replaying():
			err = errBehind
		case !open:
			err = ErrEnded
		case a.lane == nil && !a.outdated:
			err = reader.Begin(q.Now)
		}
	})
	defer a.pin.Release()
	switch {
	case err != nil:
		return res, err
	case a.outdated:
		return a.pin.Query(ctx, q)
	case a.lane == nil:
		return reader.Query(ctx, q)
	}
	return inLane(a.lane)(ctx, q)
}
