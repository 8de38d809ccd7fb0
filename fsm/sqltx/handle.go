package sqltx

import (
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

var errBehind = fault.New(fault.StaleRead, "this node has not applied the earlier statements of the transaction")

// Handle is this node's view of a transaction, which need not be open. It is safe for concurrent use.
type Handle struct {
	s     *Scheduler
	id    uint64
	owner []byte
}

// Handle returns the view of a transaction for an owner. It is safe for concurrent use.
func (s *Scheduler) Handle(id uint64, owner []byte) Handle { return Handle{s, id, owner} }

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

// Result waits until this node has run a step, and returns the results of its statements. step is the
// result of its record. The error is a *fault.Error; ended is set if it has rolled the transaction back.
func (h Handle) Result(ctx context.Context, step *record.Result) (res record.Result, ended bool, err error) {
	if step.Count == 0 { // a savepoint before the first write
		return record.Result{Offset: step.Offset, SQL: make([]record.SQLResult, 1)}, false, nil
	}
	o, err := h.outcome(ctx, step)
	if err != nil {
		return *step, false, err
	}
	if o.Result == nil {
		expired := fault.New(fault.IdempotencyExpired,
			"the statement was carried out, but its answer is no longer kept")
		return *step, o.Ended, expired.At(step.Offset)
	}
	if res, err = record.DecodeResult(o.Result); err != nil {
		return *step, o.Ended, fault.New(fault.Internal, "result: %v", err)
	}
	res.Offset = step.Offset
	if res.Fault != nil {
		return res, o.Ended, res.Fault.At(step.Offset)
	}
	for i := range res.SQL {
		res.SQL[i].Types = o.Types[i]
	}
	return res, o.Ended, nil
}

func (h Handle) outcome(ctx context.Context, step *record.Result) (o sqlite.Outcome, err error) {
	for err = sqlite.ErrLaneClosed; errors.Is(err, sqlite.ErrLaneClosed); { // a restore opens another lane
		var applied bool
		var a access
		h.s.machine.View(func(index uint64) {
			applied = index >= step.Index
			a, _ = h.peek()
		})
		if a.lane == nil && applied {
			return o, ErrEnded.At(step.Offset)
		}
		if a.lane == nil || ctx.Err() != nil {
			break
		}
		o, err = a.lane.Outcome(ctx, step.Count)
	}
	if err != nil {
		return o, fault.New(fault.Timeout, "this node has not run the statement in time")
	}
	return o, nil
}

// Query runs a query that the entry at index has announced. Its errors are those of sqlite.Reader.Query.
func (h Handle) Query(ctx context.Context, index uint64, q *sqlite.Query) (res record.SQLResult, err error) {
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
	res, err = a.lane.Query(ctx, q)
	if errors.Is(err, sqlite.ErrLaneClosed) {
		err = errBehind // a retry finds out whether it has ended
	}
	return res, err
}
