package sqltx

import (
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// lifetimeMS returns the maximum lifetime of a client's transaction, counted from its begin.
func (t *transaction) lifetimeMS() int64 {
	switch {
	case t.limits.Lifted():
		return t.limits.TimeoutMS
	case t.limits.TimeoutMS > 0:
		return min(t.limits.TimeoutMS, maxLifetimeMS)
	}
	return max(maxLifetimeMS, t.extendedMS)
}

// extend keeps t from expiring during a long request. If the request is limited by its own timeout instead of
// the default limits, extend lengthens the lifetime of t to cover that timeout. It is called with Table.mu
// held.
func (t *transaction) extend(now int64, limits record.SQLLimits) {
	if limits.Lifted() && t.format >= record.FormatSQLLimits {
		t.extendedMS = max(t.extendedMS, now+limits.TimeoutMS-t.began)
	}
}

// Limits returns the effective limits for a request within the transaction, given the request's own limits
// and the store's current time. If the transaction was begun with a timeout, the request gets at most the
// remainder of that time.
func (h Handle) Limits(own record.SQLLimits, now int64) record.SQLLimits {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(h.id, h.owner)
	if t == nil || t.limits.TimeoutMS == 0 {
		return own
	}
	rest := min(max(t.began+t.lifetimeMS()-now, 1), t.lifetimeMS())
	if own.TimeoutMS == 0 || rest < own.TimeoutMS {
		own.TimeoutMS = rest
	}
	return own
}

// stepLimits returns the limits for a step, given the limits of its request. A request without a timeout
// inherits the transaction's timeout. That default is filled in here, because the proposing node may not
// have known about the transaction yet.
func (t *transaction) stepLimits(request record.SQLLimits) record.SQLLimits {
	if t.format < record.FormatSQLLimits {
		return record.SQLLimits{}
	}
	if request.TimeoutMS == 0 {
		request.TimeoutMS = t.limits.TimeoutMS
	}
	return request
}

// NewAbort returns a record that aborts the slow request or transaction with the given id, with refusal as
// the reason.
func NewAbort(id uint64, refusal *fault.Error) *record.SQLAbort {
	res := record.Result{Kind: record.KindSQLExec, Fault: refusal}
	return &record.SQLAbort{Transaction: id, Refusal: res.Append(nil)}
}

// watchTimeout adds the deadline of the running slow request t to the agenda, or an abort if the deadline
// has passed. The deadline is in the store's time, so a failover does not restart it.
func (t *transaction) watchTimeout(a *Agenda, now int64) {
	first := &t.steps[0]
	switch end := first.Time + first.Limits.TimeoutMS; {
	case first.Limits.TimeoutMS == 0 || !a.Slow.Busy || a.Abort != nil:
	case end <= now:
		a.Abort = NewAbort(t.id, sqlite.ErrTimeout)
	default:
		a.Next = min(a.Next, end)
	}
}

// Holder describes the owner of the write lock, which is either a client's transaction or a single request
// that runs in the background. It is zero if the lock is free.
type Holder struct {
	ID            uint64
	IsTransaction bool          // false for a single request
	Running       time.Duration // the age of the oldest unfinished statement, or 0 if there is none
	NoRoom        *fault.Error  // set if this node's disk is too full to run the statement
}

// Holder returns the current holder of the write lock. The parameter now is the store's time, from which
// Holder.Running is computed.
func (tb *Table) Holder(now int64) (h Holder) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.holder
	if t == nil {
		return h
	}
	h.ID, h.IsTransaction = t.id, t.request == nil
	p := t.lane.Progress()
	if p.Excess.LacksRoom() {
		h.NoRoom = p.Excess.Result.Fault
	}
	if t.request != nil {
		p.Done = 0 // A background request counts as running until a log record completes it.
	}
	if p.Done < len(t.steps) && t.steps[p.Done].Time != 0 {
		h.Running = time.Duration(max(now-t.steps[p.Done].Time, 0)) * time.Millisecond
	}
	return h
}

// End returns the store's time at which the transaction ends even if it is active.
func (h Handle) End() (end int64, open bool) {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(h.id, h.owner)
	if t == nil {
		return 0, false
	}
	return t.began + t.lifetimeMS(), true
}
