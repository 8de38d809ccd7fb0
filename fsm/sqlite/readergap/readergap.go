// Package readergap tracks the users of SQLite's write-ahead log (WAL), and holds new users back so that the WAL can
// restart.
//
// SQLite restarts its WAL only in a reader gap, which is a moment at which nothing uses the WAL. Readers that overlap leave
// no gap, so the store makes one when the WAL is long. An attempt to make a reader gap has three stages:
//
//  1. New transactions that may need a Pin wait, and so do new background checkpoints. Queries and Lanes go on,
//     because the client of an open transaction may need their results before it ends that transaction.
//  2. When only queries are left, or if the restart is urgent, new queries and Lanes wait too.
//  3. When no user is left, every new Reader waits, and the owner of the writing connection checkpoints the WAL.
//
// The applying goroutine never waits for any of these stages. See docs/decisions/0049-disk-space.md.
package readergap

import (
	"context"
	"sync"
	"time"
)

const (
	// longUse is the age from which a user of the WAL is not expected to end soon. No attempt begins or continues
	// while there is such a user.
	longUse = 1500 * time.Millisecond
	// MaxWait is the longest time that an attempt to make a reader gap takes.
	MaxWait = 2 * longUse
	// The pause between two attempts grows by backoffStep with each consecutive failure after the first, up to
	// maxBackoff.
	backoffStep = 5 * time.Second
	maxBackoff  = 30 * time.Second
)

// Kind says what keeps the WAL from restarting.
type Kind int

// These are the kinds of users.
const (
	Query Kind = iota
	Pin
	Lane
	Checkpoint
	View // the read transaction of a snapshot or a checksum, which counts as long from its start
	kinds
)

// Use is one user of the WAL, from Tracker.Enter to Tracker.Leave.
type Use struct {
	kind  Kind
	since time.Time
}

// Attempt is one attempt to make a reader gap.
type Attempt struct {
	deadline time.Time
	timer    *time.Timer // calls Tracker.review when the attempt may have to be given up
}

// Tracker tracks the users of the WAL, and holds new users back while the WAL waits for its restart. The zero value is
// ready for use, and it is safe for concurrent use.
type Tracker struct {
	mu     sync.Mutex // guards the fields below; no other lock is acquired while it is held
	uses   map[*Use]struct{}
	counts [kinds]int
	pinned bool // true if a Pin was made since the last reader gap

	due      bool     // true if an attempt should begin as soon as it can succeed
	urgent   bool     // true if an attempt skips its first stage
	attempt  *Attempt // nil unless an attempt is in progress
	backoff  time.Duration
	retryAt  time.Time
	changed  chan struct{} // closed when the stage changes; nil while nobody waits
	reported State         // the state as of the last review
}

// State is what the goroutines that wait for a change can observe.
type State struct {
	Attempt      *Attempt // nil unless an attempt is in progress
	Pinned       bool     // true if the attempt depends on transactions
	OnlyQueries  bool     // true if the attempt waits for nothing but queries
	HoldsQueries bool     // true in the second and third stage
	Clear        bool     // true in the third stage
}

// update calls change with mu held, and then begins, advances or ends the attempt.
func (t *Tracker) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	t.review()
}

// review is called with mu held after every change.
func (t *Tracker) review() {
	if t.due || t.attempt != nil {
		t.reviewAttempt(time.Now())
	}
	state := State{Attempt: t.attempt}
	if t.attempt != nil {
		state.Pinned = t.pinned
		state.OnlyQueries = t.counts[Query] == len(t.uses)
		state.HoldsQueries = t.urgent || state.OnlyQueries
		state.Clear = len(t.uses) == 0
	}
	if state != t.reported && t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
	t.reported = state
}

func (t *Tracker) reviewAttempt(now time.Time) {
	oldest := Use{since: now}
	for u := range t.uses {
		if u.since.Before(oldest.since) {
			oldest = *u
		}
	}
	left := longUse - now.Sub(oldest.since)
	switch a := t.attempt; {
	case t.counts[View] > 0, left <= 0 && (oldest.kind == Checkpoint || oldest.kind == Lane):
		t.endAttempt() // The readers have not caused this failure, so the next attempt needs no pause.
	case a != nil && (left <= 0 || !now.Before(a.deadline)):
		t.fail(now)
	case a != nil:
		a.timer.Reset(min(left, a.deadline.Sub(now)))
	case len(t.uses) == 0, left > 0 && !now.Before(t.retryAt):
		t.attempt = &Attempt{
			deadline: now.Add(MaxWait),
			timer:    time.AfterFunc(left, func() { t.update(func() {}) }),
		}
	}
}

func (t *Tracker) endAttempt() {
	if t.attempt != nil {
		t.attempt.timer.Stop()
		t.attempt = nil
	}
}

// fail ends the attempt. The next attempt needs another call of Request.
func (t *Tracker) fail(now time.Time) {
	t.endAttempt()
	t.due, t.retryAt, t.backoff = false, now.Add(t.backoff), min(t.backoff+backoffStep, maxBackoff)
}

// Request sets whether the WAL should restart, and whether that is urgent. It reports whether an attempt is
// in progress. It must not be called while a Lane runs.
func (t *Tracker) Request(due, urgent bool) (attempting bool) {
	t.update(func() { t.due, t.urgent = due, urgent })
	return t.State().Attempt != nil
}

// Finish ends the attempt after the writer's checkpoint. restarts is true if the next commit restarts the WAL.
func (t *Tracker) Finish(restarts bool) {
	t.update(func() {
		if restarts {
			t.endAttempt()
			t.due, t.pinned, t.backoff, t.retryAt = false, false, 0, time.Time{}
		} else if t.attempt != nil {
			t.fail(time.Now())
		}
	})
}

// Cancel ends the attempt, if there is one, and withdraws the request for it.
func (t *Tracker) Cancel() {
	t.update(func() {
		t.due = false
		t.endAttempt()
	})
}

// State returns the current state.
func (t *Tracker) State() State {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reported
}

// Count returns the number of users of the given kind.
func (t *Tracker) Count(kind Kind) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[kind]
}

// Await blocks until ready returns true or ctx is done, and returns the state at that time.
func (t *Tracker) Await(ctx context.Context, ready func(State) bool) State {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.awaitLocked(ctx, ready)
	return t.reported
}

// awaitLocked is like Await, but is called with mu held. It releases mu while it waits.
func (t *Tracker) awaitLocked(ctx context.Context, ready func(State) bool) {
	for !ready(t.reported) && ctx.Err() == nil {
		if t.changed == nil {
			t.changed = make(chan struct{})
		}
		changed := t.changed
		t.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		t.mu.Lock()
	}
}

// Enter registers a user of the WAL. A query first waits for the third stage to end, and a checkpoint for the whole
// attempt, unless ctx is done. The other kinds never wait.
func (t *Tracker) Enter(ctx context.Context, kind Kind) *Use {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch kind {
	case Query:
		t.awaitLocked(ctx, func(s State) bool { return !s.Clear })
	case Checkpoint:
		t.awaitLocked(ctx, func(s State) bool { return s.Attempt == nil })
	case Pin:
		t.pinned = true
	case Lane:
		t.due = false // Queries must not wait for the write lock, so no attempt begins before the next commit.
		if t.reported.HoldsQueries {
			kind = Query // The Lane is about to end, and must not return the attempt to its first stage.
		}
	}
	if t.uses == nil {
		t.uses = map[*Use]struct{}{}
	}
	u := &Use{kind: kind, since: time.Now()}
	t.uses[u] = struct{}{}
	t.counts[kind]++
	t.review()
	return u
}

// Leave ends a use of the WAL. It is idempotent.
func (t *Tracker) Leave(u *Use) {
	t.update(func() {
		if _, ok := t.uses[u]; ok {
			delete(t.uses, u)
			t.counts[u.kind]--
		}
	})
}
