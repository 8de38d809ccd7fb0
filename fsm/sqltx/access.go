package sqltx

import (
	"math"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// Access is how this node reads for a transaction.
type Access struct {
	Timeout time.Duration
	// Lane is set if the transaction holds the lock.
	Lane *sqlite.Lane
	// Outdated is set if it reads an earlier version of the database. That is Pin, which the caller
	// must release. Otherwise it reads the current version.
	Outdated bool
	Pin      *sqlite.Pin
}

// Access reports whether a transaction is open, and how to read for it.
func (tb *Table) Access(id uint64, owner []byte) (a Access, open bool) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t := tb.find(id, owner)
	if t == nil {
		return a, false
	}
	return Access{Timeout: time.Duration(t.timeoutMS) * time.Millisecond, Lane: t.lane, Outdated: t.outdated, Pin: t.pin.Retain()}, true
}

// Stats describes the transactions on this node.
type Stats struct {
	Open    int  // transactions of clients
	Waiting int  // requests that wait for the lock
	Busy    bool // the lane has steps to run
}

// Stats returns the current state.
func (tb *Table) Stats() Stats {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return Stats{Open: len(tb.open), Waiting: tb.waiting, Busy: tb.holder != nil && tb.holder.lane.Progress().Busy}
}

// Agenda is what the leader has to propose.
type Agenda struct {
	Due  bool  // Advance must be proposed
	Next int64 // when something else is due, in the store's time; math.MaxInt64 = never

	Advance record.SQLAdvance
	// Slow is the lane of a slow request, or nil. When its steps have run, SlowEnd completes it.
	Slow    *sqlite.Lane
	SlowEnd record.SQLEnd
}

// Agenda returns what is due at now. No timeout began before leaderSince. Both are in the store's
// time.
func (tb *Table) Agenda(now, leaderSince int64) Agenda {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	a := Agenda{Next: math.MaxInt64}
	for _, t := range tb.open {
		if end := min(max(t.active, leaderSince)+t.timeoutMS, t.began+maxLifetimeMS); end > now {
			a.Next = min(a.Next, end)
		} else {
			a.Due, a.Advance.Ends = true, append(a.Advance.Ends, record.SQLEnd{Transaction: t.id, Activity: t.activity})
		}
	}
	if tb.deadline != 0 {
		a.Due, a.Next = a.Due || tb.holder == nil || tb.deadline <= now, min(a.Next, tb.deadline)
	}
	if t := tb.holder; t != nil && t.request != nil {
		a.Slow, a.SlowEnd = t.lane, record.SQLEnd{Transaction: t.id}
	}
	return a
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
