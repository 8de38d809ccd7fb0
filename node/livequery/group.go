package livequery

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A group consists of the connections with equal lists of statements. Whichever member has the turn runs them, and the
// others take its results together with its offset. A member never has the turn while it waits for its client or for
// the allowance of its token.
type group struct {
	turn   chan struct{} // has an element while a member has the turn
	latest atomic.Pointer[state]
	// private is true if the latest run could not be shared. The members then run without waiting for each other.
	private atomic.Bool
}

func newGroup() *group { return &group{turn: make(chan struct{}, 1)} }

// awaitTurn waits for the turn. The caller must call end, and may do so repeatedly.
func (g *group) awaitTurn(ctx context.Context) (end func(), err error) {
	select {
	case g.turn <- struct{}{}:
		return sync.OnceFunc(func() { <-g.turn }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Runner admits the work of a Query.
type Runner interface {
	// Run waits until the statements may run, and returns the outcome of Query.Execute.
	Run(ctx context.Context) (Run, error)
	// Pace waits until the connection may send so many bytes of another connection's results.
	Pace(ctx context.Context, size int) error
}

// Next returns newer results. It takes them from another connection if it can, and otherwise calls r.Run.
func (q *Query) Next(ctx context.Context, r Runner) (Run, error) {
	asked := time.Now()
	for {
		offered, run := q.offer(asked)
		if offered == nil {
			if run, done, err := q.lead(ctx, asked, r); done {
				return run, err
			}
			continue
		}
		if err := r.Pace(ctx, run.Size()); err != nil {
			return Run{}, err
		}
		// The group may have run again during the wait.
		if offered, run = q.offer(asked); offered != nil {
			q.advance(offered, &run)
			q.regroup()
			return run, nil
		}
	}
}

// regroup moves q to another group if the text of a call has changed.
func (q *Query) regroup() {
	if q.rebound {
		q.join(q.groups)
	}
}

// lead waits for the turn, and runs the statements for the group. done is false if it has not run them, because
// another member has provided results or another text in the meantime.
func (q *Query) lead(ctx context.Context, asked time.Time, r Runner) (run Run, done bool, err error) {
	q.regroup()
	g := q.group
	endTurn, err := g.awaitTurn(ctx)
	if err != nil {
		return run, true, err
	}
	defer endTurn()
	if offered, _ := q.offer(asked); offered != nil || q.rebound {
		return run, false, nil
	}
	if g.private.Load() {
		endTurn()
	}
	run, err = r.Run(ctx)
	switch {
	case err == nil && !q.state.isRandom():
		g.latest.Store(q.state)
		g.private.Store(false)
	case ctx.Err() == nil: // If only this connection has ended, the next member takes its place.
		g.private.Store(true)
	}
	q.regroup()
	return run, true, err
}

// offer returns the latest state of the group and its results, or nil if q cannot take them. asked is the time at which
// q became ready for results.
func (q *Query) offer(asked time.Time) (*state, Run) {
	next := q.group.latest.Load()
	if next == nil || next.offset < q.state.offset || !next.began.After(q.state.began) {
		return nil, Run{}
	}
	// A slow run is often outdated when it ends, and is still the best that there is. But a connection that has been
	// kept waiting must not spend its allowance on what was current long ago.
	if asked.Sub(next.ended) > runInterval && slices.ContainsFunc(next.results, (*result).isOutdated) {
		return nil, Run{}
	}
	if !q.bindAll(next) {
		return nil, Run{}
	}
	run := Run{Results: make([][]byte, len(next.results))}
	for i, r := range next.results {
		if !q.take(i, r, &run) {
			return nil, Run{}
		}
	}
	return next, run
}

// bindAll binds the connection's own parameters to the texts that its calls have in next, and reports whether it has
// succeeded. If it has not, the connection gets the error when it runs the statements itself.
func (q *Query) bindAll(next *state) bool {
	// Older texts could send q back to a group that it has just left.
	if next.offset < q.boundAt {
		return false
	}
	q.boundAt = next.offset
	for i, l := range next.lookups {
		if l != nil && q.bind(&q.subscriptions[i], l, nil) != nil {
			return false
		}
	}
	return true
}

// take adds r to run as the result of statement i, and reports whether that is possible.
func (q *Query) take(i int, r *result, run *Run) bool {
	s := &q.subscriptions[i]
	if !s.accepts(r) {
		return false
	}
	if r.hash != s.sent {
		if run.Results[i] = q.hub.cache.get(r.hash); run.Results[i] == nil {
			return false
		}
	}
	if r.hash != s.sent || r != q.state.results[i] && q.isStale(i) {
		run.Saved += r.took
	}
	return true
}
