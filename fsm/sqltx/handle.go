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

	DraftLimits record.SQLLimits // the limits of the step that Draft runs
}

// Handle returns the view of a transaction for an owner. It is safe for concurrent use.
func (s *Scheduler) Handle(id uint64, owner []byte) Handle { return Handle{s: s, id: id, owner: owner} }

// access is how this node reads for a transaction.
type access struct {
	timeout time.Duration
	lane    *sqlite.Lane // set if the transaction holds the lock
	// outdated is set if it reads an earlier version of the database. That is pin, which the caller
	// must release. Otherwise it reads the current version.
	outdated bool
	pin      *sqlite.Pin
}

// access reports whether the transaction is open, and how to read for it.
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

// peek is access without a pin.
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

// HasFullTimeout reports whether the transaction holds the lock and may be idle for its whole timeout from now
// on, without another record. now is the store's time.
func (h Handle) HasFullTimeout(now int64) bool {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(h.id, h.owner)
	return t != nil && t.inDraftWindow(now)
}

// Progress returns how far this node has run the steps; the zero value without the write lock.
func (h Handle) Progress() sqlite.Progress {
	if a, _ := h.peek(); a.lane != nil {
		return a.lane.Progress()
	}
	return sqlite.Progress{}
}

// Wait waits until this node has run all steps. ok is false if ctx, or the transaction, has ended.
func (h Handle) Wait(ctx context.Context) (_ sqlite.Progress, ok bool) {
	a, _ := h.peek()
	if a.lane == nil || a.lane.Wait(ctx) != nil {
		return sqlite.Progress{}, false
	}
	return a.lane.Progress(), true
}

// Done returns record.SQLProgress.Done for a commit. withDrafts is set if the commit takes the drafts of this node
// along.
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
	Result   record.Result      // its Fault is the refusal of the statements
	Position record.SQLPosition // zero if the transaction does not hold the lock
	Drafts   int                // how many steps up to this one may be missing in the log
	Ended    bool               // the step has rolled the transaction back
	// Exceeded is set if a limit has ended the transaction on this node. Other nodes may still commit it, so the
	// refusal holds only once a rollback is in the log.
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

// Result waits until this node has run a step of the log. step is the result of its record. The error
// is a *fault.Error.
func (h Handle) Result(ctx context.Context, step *record.Result) (Answer, error) {
	if step.Count == 0 { // a savepoint before the first write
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
		if !errors.Is(err, sqlite.ErrLaneClosed) || ctx.Err() != nil { // else there may be another lane
			return Answer{}, errNotRun
		}
	}
}

// laneOf returns the lane that runs a step of the log, and the position of that.
func (h Handle) laneOf(step *record.Result) (_ *sqlite.Lane, at record.SQLPosition, err error) {
	var applied bool // until then, the lane may have a draft in its place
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

// Draft runs a step that follows a position without the log. op and data are those of a record.SQLStep,
// and now is the store's time. Unless ok is set, the caller must send the step to the log, with Drafts.
func (h Handle) Draft(
	ctx context.Context, after record.SQLPosition, op record.SQLStepOp, data []byte, now int64,
) (a Answer, ok bool) {
	var at record.SQLPosition
	var count int
	lane := h.continueAt(after, now, func(t *transaction) {
		at, ok = t.draft(op, data, now, h.DraftLimits)
		count = len(t.drafts.steps)
	})
	if !ok {
		return a, false
	}
	ctx, cancel := context.WithTimeout(ctx, sqlite.LongStep) // the other nodes should start on a slow one
	defer cancel()
	o, err := lane.Outcome(ctx, at.Step)
	if err != nil {
		return a, false
	}
	a = newAnswer(o, at, 0)
	a.Drafts = count
	return a, true
}

// continueAt calls f, with the table locked, if a request that follows a position needs no record. It
// returns the lane in that case, and otherwise nil.
func (h Handle) continueAt(after record.SQLPosition, now int64, f func(*transaction)) *sqlite.Lane {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(h.id, h.owner)
	if t == nil || !t.continuesAt(after, now) || h.s.db.Replaying() {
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

// QueryFunc runs a query. Its errors are those of sqlite.Reader.Query.
type QueryFunc func(context.Context, *sqlite.Query) (record.SQLResult, error)

// Unannounced returns how to run a query that follows a position without a record, or nil if it needs one.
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
			err = errBehind // a retry finds out whether the transaction has ended
		}
		return res, err
	}
}

// Announced returns how to run a query that the entry at index has announced.
func (h Handle) Announced(index uint64) QueryFunc {
	return func(ctx context.Context, q *sqlite.Query) (record.SQLResult, error) { return h.query(ctx, index, q) }
}

func (h Handle) query(ctx context.Context, index uint64, q *sqlite.Query) (res record.SQLResult, err error) {
	var reader *sqlite.Reader
	if a, _ := h.peek(); a.lane == nil && !a.outdated {
		if reader, err = h.s.db.Reader(ctx); err != nil {
			return res, err
		}
		defer reader.Close()
	}
	var a access
	h.s.machine.View(func(applied uint64) {
		var open bool
		a, open = h.access()
		switch {
		case applied < index || h.s.db.Replaying():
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
