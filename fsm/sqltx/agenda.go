package sqltx

import (
	"math"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Stats describes the transactions on this node.
type Stats struct {
	Open    int  // transactions of clients
	Waiting int  // requests that wait for the lock
	Bytes   int  // of the waiting requests, and of the statements of the one that holds the lock
	Drafts  int  // steps of the holder that only this node has
	Busy    bool // the lane has steps to run
	NoRoom  bool // the lane has stopped because the disk is full
}

// Stats returns the current state.
func (tb *Table) Stats() Stats {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	stats := Stats{Open: len(tb.open), Waiting: tb.waiting, Bytes: tb.waitingBytes}
	if t := tb.holder; t != nil {
		p := t.lane.Progress()
		stats.Busy, stats.NoRoom = p.Busy, p.Excess.LacksRoom()
		stats.Bytes += t.tip().bytes
		stats.Drafts = len(t.drafts.steps)
	}
	return stats
}

// Agenda is what the leader has to propose.
type Agenda struct {
	Due  bool  // Advance must be proposed
	Next int64 // when something else is due, in the store's time; math.MaxInt64 = never

	Advance record.SQLAdvance
	// Slow is the progress of a slow request, or nil. When its steps have run, SlowEnd completes it,
	// unless there is an Abort.
	Slow    *sqlite.Progress
	SlowEnd record.SQLEnd
	Abort   *record.SQLAbort
}

// Agenda returns what is due at now. No timeout began before leaderSince. Both are in the store's
// time.
func (tb *Table) Agenda(now, leaderSince int64) Agenda {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	a := Agenda{Next: math.MaxInt64}
	for _, t := range tb.open {
		idle := max(t.active, leaderSince) + t.timeoutMS
		if t == tb.holder {
			idle += t.draftWindowMS()
		}
		if end := min(idle, t.began+t.lifetimeMS()); end > now {
			a.Next = min(a.Next, end)
		} else {
			a.Due = true
			a.Advance.Ends = append(a.Advance.Ends, record.SQLEnd{Transaction: t.id, Activity: t.activity})
		}
	}
	if tb.deadline != 0 {
		a.Due = a.Due || tb.holder == nil || tb.deadline <= now
		a.Next = min(a.Next, tb.deadline)
	}
	if t := tb.holder; t != nil && t.request != nil {
		a.Slow, a.SlowEnd = new(t.lane.Progress()), record.SQLEnd{Transaction: t.id}
		a.Abort = t.abortFor(a.Slow)
		t.watchTimeout(&a, now)
	}
	return a
}

var errLaneFailed = fault.New(fault.Overloaded, "the leader has failed while it ran the statement")

// abortFor returns the record that refuses a slow request whose lane has not finished within the limits, or nil.
func (t *transaction) abortFor(p *sqlite.Progress) *record.SQLAbort {
	switch {
	case p.Excess != nil:
		return &record.SQLAbort{Transaction: t.id, Step: p.Excess.Step, Refusal: p.Excess.Result.Append(nil)}
	case t.format != 0 && !p.Busy && uint64(p.Done) < t.Step:
		return NewAbort(t.id, errLaneFailed)
	}
	return nil
}

// Idle reports whether nothing can be due until Changed receives a value.
func (tb *Table) Idle() bool {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return len(tb.open) == 0 && tb.holder == nil && tb.deadline == 0
}

// Changed receives a value when something may be due earlier than the last Agenda said. Only one
// goroutine may receive from it.
func (tb *Table) Changed() <-chan struct{} { return tb.changed }
