package sqltx

import (
	"math"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Stats describes the transactions on this node.
type Stats struct {
	Open    int  // the number of open client transactions
	Waiting int  // the number of requests that wait for the write lock
	Bytes   int  // the size of the waiting requests and of the lock holder's statements
	Held    int  // the part of Bytes that is the lock holder's statements
	Drafts  int  // the number of the lock holder's steps that are not in the log yet
	Locked  bool // true if a transaction or a slow request holds the write lock
	Busy    bool // true if statements are running or waiting to run in the background
	NoRoom  bool // true if the background statements have stopped because the disk is full
	// AwaitsRoom is true if the background statements are unfinished, and have had to wait for disk space.
	AwaitsRoom bool
}

// Stats returns the current statistics.
func (tb *Table) Stats() Stats {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	stats := Stats{Open: len(tb.open), Waiting: tb.waiting, Bytes: tb.waitingBytes, Locked: tb.holder != nil}
	if t := tb.holder; t != nil {
		p := t.lane.Progress()
		stats.Busy, stats.NoRoom, stats.AwaitsRoom = p.Busy, p.Excess.LacksRoom(), p.AwaitsRoom
		stats.Held = t.tip().bytes
		stats.Bytes += stats.Held
		stats.Drafts = len(t.drafts.steps)
	}
	return stats
}

// Agenda lists the records that the leader has to propose. These records expire transactions, finish requests
// that have run in the background, and keep the lock queue moving.
type Agenda struct {
	Due  bool  // true if Advance must be proposed now
	Next int64 // the store's time of the next deadline, or math.MaxInt64 if there is none

	Advance record.SQLAdvance
	// Slow is the progress of the slow request that holds the write lock and runs in the background, or nil
	// if there is none. Once the request has finished, the leader proposes SlowEnd to complete it. If Abort
	// is set, the leader proposes Abort instead.
	Slow    *sqlite.Progress
	SlowEnd record.SQLEnd
	Abort   *record.SQLAbort
}

// Agenda returns the records that the leader has to propose, given the current time. leaderSince is when
// this node became the leader; idle time before then does not count toward timeouts. Both arguments are in
// the store's time.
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

// abortFor returns a record that aborts the background request t, if p shows that the request's SQL has
// exceeded a limit or has failed. Otherwise it returns nil.
func (t *transaction) abortFor(p *sqlite.Progress) *record.SQLAbort {
	switch {
	case p.Excess != nil:
		return &record.SQLAbort{Transaction: t.id, Step: p.Excess.Step, Refusal: p.Excess.Result.Append(nil)}
	case t.format != 0 && !p.Busy && uint64(p.Done) < t.Step:
		return NewAbort(t.id, errLaneFailed)
	}
	return nil
}

// Idle reports whether there are no transactions and no waiting requests. The Agenda then stays empty until
// Changed signals.
func (tb *Table) Idle() bool {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return len(tb.open) == 0 && tb.holder == nil && tb.deadline == 0
}

// Changed returns a channel that receives a value when the last Agenda may be out of date. Only one
// goroutine may receive from it.
func (tb *Table) Changed() <-chan struct{} { return tb.changed }
