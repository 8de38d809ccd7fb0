package sqltx

import (
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// lifetimeMS returns how long after its begin a client's transaction ends.
func (t *transaction) lifetimeMS() int64 {
	switch {
	case t.limits.Lifted():
		return t.limits.TimeoutMS
	case t.limits.TimeoutMS > 0:
		return min(t.limits.TimeoutMS, maxLifetimeMS)
	}
	return max(maxLifetimeMS, t.extendedMS)
}

// extend lets the transaction last until the timeout of the current request. It is called with Table.mu held.
func (t *transaction) extend(now int64, limits record.SQLLimits) {
	if limits.Lifted() && t.format >= record.FormatSQLLimits {
		t.extendedMS = max(t.extendedMS, now+limits.TimeoutMS-t.began)
	}
}

// Limits returns the limits for a request of the transaction at the store's time now. If the transaction was begun
// with a timeout, the request gets at most the rest of that time.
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

// stepLimits returns the limits of a step whose request has the given limits. The node that has made the request may
// not have known the begin yet.
func (t *transaction) stepLimits(request record.SQLLimits) record.SQLLimits {
	if t.format < record.FormatSQLLimits {
		return record.SQLLimits{}
	}
	if request.TimeoutMS == 0 {
		request.TimeoutMS = t.limits.TimeoutMS
	}
	return request
}

// NewAbort returns the record that ends the holder of the lock with a refusal.
func NewAbort(id uint64, refusal *fault.Error) *record.SQLAbort {
	res := record.Result{Kind: record.KindSQLExec, Fault: refusal}
	return &record.SQLAbort{Transaction: id, Refusal: res.Append(nil)}
}

// watchTimeout adds the timeout of a slow request that is still running to the agenda. The store's time goes on
// under the next leader, so a failover does not restart the timeout.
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

// Holder describes the slow request or the transaction that has the write lock. It is zero if the lock is free.
type Holder struct {
	ID      uint64
	Running time.Duration // the age of the statement that is not finished yet; 0 = there is none
	NoRoom  *fault.Error  // set if this node's disk has no room for it
}

// Holder returns the holder of the lock at the store's time now.
func (tb *Table) Holder(now int64) (h Holder) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.holder
	if t == nil {
		return h
	}
	h.ID = t.id
	p := t.lane.Progress()
	if p.Excess.LacksRoom() {
		h.NoRoom = p.Excess.Result.Fault
	}
	if t.request != nil {
		p.Done = 0 // it runs until the log completes it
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
