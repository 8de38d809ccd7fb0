package sqlite

import (
	"context"
	"sync"
	"time"
)

// SQLite restarts its WAL only in a gap, which is a moment at which nothing uses the WAL. Readers that overlap leave
// no gap, so the store makes one when the WAL is long. An attempt to make a gap has three stages:
//
//  1. New transactions that may need a Pin wait, and so do new background checkpoints. Queries and Lanes go on,
//     because the client of an open transaction may need their results before it ends that transaction.
//  2. When only queries are left, or if the WAL has more than urgentPages, new queries and Lanes wait too.
//  3. When no user is left, every new Reader waits, and the owner of the writing connection checkpoints the WAL.
//
// The applying goroutine never waits for any of these stages. See docs/decisions/0049-disk-space.md.

const (
	// longUse is the age from which a user of the WAL is not expected to end soon. No attempt begins or continues
	// while there is such a user.
	longUse = 1500 * time.Millisecond
	// MaxGapWait is the longest time that an attempt to make a gap takes.
	MaxGapWait = 2 * longUse
	// urgentPages is the size of the WAL from which an attempt skips its first stage.
	urgentPages = restartPages * 3 / 2
	// The pause between two attempts grows by gapBackoff with each consecutive failure after the first, up to
	// maxGapBackoff.
	gapBackoff    = 5 * time.Second
	maxGapBackoff = 30 * time.Second
)

// useKind says what keeps the WAL from restarting.
type useKind int

const (
	useQuery useKind = iota
	usePin
	useLane
	useCheckpoint
	useView // the read transaction of a snapshot or a checksum, which counts as long from its start
	useKinds
)

// walUse is one user of the WAL, from gaps.enter to gaps.leave.
type walUse struct {
	kind  useKind
	since time.Time
}

// gapAttempt is one attempt to make a gap.
type gapAttempt struct {
	deadline time.Time
	timer    *time.Timer // calls gaps.review when the attempt may have to be given up
}

// gaps tracks the users of the WAL, and holds new users back while the WAL waits for its restart. The zero value is
// ready for use, and it is safe for concurrent use.
type gaps struct {
	mu     sync.Mutex // guards the fields below; no other lock is acquired while it is held
	uses   map[*walUse]struct{}
	counts [useKinds]int
	pinned bool // true if a Pin was made since the last gap

	due      bool        // true if an attempt should begin as soon as it can succeed
	urgent   bool        // true if the WAL has more than urgentPages
	attempt  *gapAttempt // nil unless an attempt is in progress
	backoff  time.Duration
	retryAt  time.Time
	changed  chan struct{} // closed when the stage changes; nil while nobody waits
	reported gapState      // the state as of the last review
}

// gapState is what the goroutines that wait for a change can observe.
type gapState struct {
	attempt      *gapAttempt
	pinned       bool // true if the attempt depends on transactions
	onlyQueries  bool // true if the attempt waits for nothing but queries
	holdsQueries bool // true in the second and third stage
	clear        bool // true in the third stage
}

// update calls change with mu held, and then begins, advances or ends the attempt.
func (g *gaps) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	g.review()
}

// review is called with mu held after every change.
func (g *gaps) review() {
	if g.due || g.attempt != nil {
		g.reviewAttempt(time.Now())
	}
	state := gapState{attempt: g.attempt}
	if g.attempt != nil {
		state.pinned = g.pinned
		state.onlyQueries = g.counts[useQuery] == len(g.uses)
		state.holdsQueries = g.urgent || state.onlyQueries
		state.clear = len(g.uses) == 0
	}
	if state != g.reported && g.changed != nil {
		close(g.changed)
		g.changed = nil
	}
	g.reported = state
}

func (g *gaps) reviewAttempt(now time.Time) {
	oldest := walUse{since: now}
	for u := range g.uses {
		if u.since.Before(oldest.since) {
			oldest = *u
		}
	}
	left := longUse - now.Sub(oldest.since)
	switch a := g.attempt; {
	case g.counts[useView] > 0, left <= 0 && (oldest.kind == useCheckpoint || oldest.kind == useLane):
		g.endAttempt() // The readers have not caused this failure, so the next attempt needs no pause.
	case a != nil && (left <= 0 || !now.Before(a.deadline)):
		g.fail(now)
	case a != nil:
		a.timer.Reset(min(left, a.deadline.Sub(now)))
	case len(g.uses) == 0, left > 0 && !now.Before(g.retryAt):
		g.attempt = &gapAttempt{
			deadline: now.Add(MaxGapWait),
			timer:    time.AfterFunc(left, func() { g.update(func() {}) }),
		}
	}
}

func (g *gaps) endAttempt() {
	if g.attempt != nil {
		g.attempt.timer.Stop()
		g.attempt = nil
	}
}

// fail ends the attempt. The next attempt needs another call of request.
func (g *gaps) fail(now time.Time) {
	g.endAttempt()
	g.due, g.retryAt, g.backoff = false, now.Add(g.backoff), min(g.backoff+gapBackoff, maxGapBackoff)
}

// request sets whether the WAL, which has the given number of pages, should restart. It reports whether an attempt is
// in progress. It must not be called while a Lane runs.
func (g *gaps) request(due bool, pages int) (attempting bool) {
	g.update(func() { g.due, g.urgent = due, pages > urgentPages })
	return g.state().attempt != nil
}

// finish ends the attempt after the writer's checkpoint. restarts is true if the next commit restarts the WAL.
func (g *gaps) finish(restarts bool) {
	g.update(func() {
		if restarts {
			g.endAttempt()
			g.due, g.pinned, g.backoff, g.retryAt = false, false, 0, time.Time{}
		} else if g.attempt != nil {
			g.fail(time.Now())
		}
	})
}

// cancel ends the attempt, if there is one, and withdraws the request for it.
func (g *gaps) cancel() {
	g.update(func() {
		g.due = false
		g.endAttempt()
	})
}

func (g *gaps) state() gapState {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reported
}

// count returns the number of users of the given kind.
func (g *gaps) count(kind useKind) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counts[kind]
}

// await blocks until ready returns true or ctx is done, and returns the state at that time.
func (g *gaps) await(ctx context.Context, ready func(gapState) bool) gapState {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.awaitLocked(ctx, ready)
	return g.reported
}

// awaitLocked is like await, but is called with mu held. It releases mu while it waits.
func (g *gaps) awaitLocked(ctx context.Context, ready func(gapState) bool) {
	for !ready(g.reported) && ctx.Err() == nil {
		if g.changed == nil {
			g.changed = make(chan struct{})
		}
		changed := g.changed
		g.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		g.mu.Lock()
	}
}

// enter registers a user of the WAL. A query first waits for the third stage to end, and a checkpoint for the whole
// attempt, unless ctx is done. The other kinds never wait.
func (g *gaps) enter(ctx context.Context, kind useKind) *walUse {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch kind {
	case useQuery:
		g.awaitLocked(ctx, func(s gapState) bool { return !s.clear })
	case useCheckpoint:
		g.awaitLocked(ctx, func(s gapState) bool { return s.attempt == nil })
	case usePin:
		g.pinned = true
	case useLane:
		g.due = false // Queries must not wait for the write lock, so no attempt begins before the next commit.
		if g.reported.holdsQueries {
			kind = useQuery // The Lane is about to end, and must not return the attempt to its first stage.
		}
	}
	if g.uses == nil {
		g.uses = map[*walUse]struct{}{}
	}
	u := &walUse{kind: kind, since: time.Now()}
	g.uses[u] = struct{}{}
	g.counts[kind]++
	g.review()
	return u
}

// leave ends a use of the WAL. It is idempotent.
func (g *gaps) leave(u *walUse) {
	g.update(func() {
		if _, ok := g.uses[u]; ok {
			delete(g.uses, u)
			g.counts[u.kind]--
		}
	})
}
