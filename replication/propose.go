package replication

import (
	"context"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/session"
)

// Group commit. All writes of a node wait in one queue, and one goroutine, the pump,
// takes them in batches. On the leader, a batch becomes an entry (leaderwrite.go), and the
// next one is taken when it is committed. So a single writer does not wait, and many share
// one fsync. A follower sends its batches to the leader (followerwrite.go).

// Propose appends rec to the log, from any node, and returns its result once
// this node has applied it. If the leader is lost, it tries the next one until ctx
// ends; rec takes effect at most once. The error is a *fault.Error: NoLeader and
// Overloaded mean that nothing was written, Timeout that the outcome is unknown. rec
// must not be changed afterwards.
func (r *Replica) Propose(ctx context.Context, rec []byte) ([]byte, error) {
	if len(rec) > MaxRecordBytes {
		return nil, fault.New(fault.PayloadTooLarge, "a record of %d bytes, at most %d are allowed", len(rec), MaxRecordBytes)
	}
	if err := r.Removed(); err != nil {
		return nil, err
	}
	p := newProposal([][]byte{rec}, session.Ticket{})
	p.trail = r.newTrail(ctx)
	if err := r.queue.put(p); err != nil {
		return nil, err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		switch p.abandon() {
		case stateQueued:
			return nil, noLeader("no leader took the write in time")
		case stateTaken:
			return nil, errUnknown
		}
	}
	if p.outcome.err != nil {
		return nil, asFault(p.outcome.err)
	}
	return p.outcome.results[0], nil
}

// pump empties the queue until the replica is closed.
func (r *Replica) pump() {
	var to forwarding
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.queue.wake:
		case <-r.pumpWake:
		}
		for r.pumpOnce(&to) {
			if r.ctx.Err() != nil {
				return
			}
		}
	}
}

// pumpOnce takes one batch. It returns false if nothing waits or no leader is known.
func (r *Replica) pumpOnce(to *forwarding) bool {
	if term, ok := r.leading(); ok {
		taken := r.queue.take()
		if len(taken) == 0 {
			return false
		}
		began := time.Now()
		if b := r.commit(term, taken); b != nil {
			r.spawn(func() { r.forwardUntilDecided(b) })
		}
		r.gather(len(taken), time.Since(began))
		return true
	}
	r.queue.rejectForwarded()
	if err := r.Removed(); err != nil {
		r.queue.reject(err)
		return false
	}
	leader, ok := r.leader()
	if !ok || leader.ID == r.cfg.ID {
		return false
	}
	to.aim(leader)
	return r.forward(to)
}

const (
	// longestGather bounds the time of gather.
	longestGather = 10 * time.Millisecond
	// turnaround is about how long a busy node needs to answer a client and read its next request.
	turnaround = 80 * time.Microsecond
)

// gatherTime is how long gather waits at most after an entry: half as long as that took, or
// longer if there are so many clients that the node cannot answer them in this time.
func gatherTime(answered int, took time.Duration) time.Duration {
	return min(max(took/2, time.Duration(answered)*turnaround), 2*took, longestGather)
}

// gather gives clients that were just answered a moment to write again. Otherwise they would
// miss the next entry, and every entry would have the records of only a part of them. An entry
// costs as much processor time as dozens of records. gather does not wait for a single client.
// Where it waits in vain, because the clients are far away or write seldom, it tries again only
// after more and more entries.
func (r *Replica) gather(answered int, took time.Duration) {
	const most, longestRest = 7. / 8, 63
	if r.rest > 0 {
		r.rest--
		return
	}
	if !r.queue.await(int(most * float64(answered+r.queue.len()))) {
		return
	}
	timer := time.NewTimer(gatherTime(answered, took))
	defer timer.Stop()
	select {
	case <-r.queue.wake:
		r.inVain = 0
	case <-timer.C:
		r.inVain = min(2*r.inVain+1, longestRest)
		r.rest = r.inVain
	case <-r.ctx.Done():
	}
	r.queue.await(0)
}

// split separates the records of this node's clients from batches of followers.
func split(taken []*proposal) (own, forwarded []*proposal) {
	for _, p := range taken {
		if p.forwarded() {
			forwarded = append(forwarded, p)
		} else {
			own = append(own, p)
		}
	}
	return own, forwarded
}

// batch is a number of records of this node's clients that share a ticket.
type batch struct {
	seq     uint64 // in this node's session, open until the batch is answered or given up
	own     []*proposal
	records [][]byte
	unsure  bool // it may have been written
	insists bool // it is unsure, and a leader has refused it for lack of room
}

func (r *Replica) newBatch(own []*proposal) *batch {
	b := &batch{seq: r.session.Begin(), own: own, records: make([][]byte, 0, len(own))}
	for _, p := range own {
		b.records = append(b.records, p.records...)
	}
	return b
}

// awaited reports whether a client still waits for b.
func (b *batch) awaited() bool {
	return slices.ContainsFunc(b.own, func(p *proposal) bool { return p.state.Load() != stateAbandoned })
}

// finish answers b with an error. It must not be sent again.
func (r *Replica) finish(b *batch, err error) {
	r.session.End(b.seq)
	finishAll(b.own, outcome{err: err})
}
