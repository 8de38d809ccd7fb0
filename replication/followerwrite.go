package replication

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// A follower sends waiting records to the leader in batches. The leader answers with the
// results and the position of the entry. If the leader is lost, the batch goes to the next
// one with the same ticket, so that it takes effect only once.

// forwardsInFlight is how many batches a follower sends at a time: one is in the leader's
// current entry, and one waits for the next.
const forwardsInFlight = 2

// forwarding is the leader that gets the batches, and how many are in flight to it. A new
// leader has its own count, so that it does not wait for calls to the old one.
type forwarding struct {
	leader Member
	slots  chan struct{}
}

// aim sets the leader.
func (f *forwarding) aim(leader Member) {
	if f.slots == nil || f.leader != leader {
		f.leader, f.slots = leader, make(chan struct{}, forwardsInFlight)
	}
}

// forward starts to send one batch to the leader. It returns false if nothing waits.
func (r *Replica) forward(to *forwarding) bool {
	slots := to.slots
	select {
	case slots <- struct{}{}:
	case <-r.pumpWake:
		return true // the leader may have changed
	case <-r.ctx.Done():
		return false
	}
	var own []*proposal
	waits := !r.queue.empty()
	// Connect first: what stays in the queue is certainly not written.
	if waits && r.connect(to.leader) != nil {
		r.waitLeaderChange(r.ctx)
	} else if waits {
		var forwarded []*proposal
		own, forwarded = split(r.queue.take())
		finishAll(forwarded, outcome{err: errNotLeader})
	}
	if len(own) == 0 {
		<-slots
		return waits
	}
	b := r.newBatch(own)
	r.spawn(func() {
		defer func() { <-slots }()
		r.forwardUntilDecided(b)
	})
	return true
}

// connect ensures that there is a connection to a leader.
func (r *Replica) connect(leader Member) error {
	ctx, cancel := r.whileLeads(r.ctx, leader)
	defer cancel()
	return r.peers.Connect(ctx, leader.Address, leader.ID, peer.Bulk)
}

// forwardUntilDecided sends a batch to the leader, or to the next ones, until the outcome
// is known, the time is up or no client waits. It answers the clients once this node has
// applied the batch. If it was certainly not written, it goes back to the queue.
func (r *Replica) forwardUntilDecided(b *batch) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeouts.Request)
	defer cancel()
	for ctx.Err() == nil && b.awaited() {
		o, err := r.send(ctx, b)
		if err == nil {
			r.session.End(b.seq)
			resolveAll(b.own, o)
			apply := r.startSpans("apply", b.own)
			// If this node cannot catch up in time, the result is still right.
			_ = r.machine.applied.wait(ctx, o.at.Index)
			apply.end(nil)
			for _, p := range b.own {
				close(p.done)
			}
			return
		}
		switch {
		case fault.Is(err, fault.Timeout): // the outcome will never be known
			r.finish(b, err)
			return
		case b.unsure:
			b.insists = b.insists || fault.Is(err, fault.InsufficientStorage)
			r.waitLeaderChange(ctx)
		case notWritten(err), fault.Is(err, fault.Unauthorized): // this node may have to join again
			r.session.End(b.seq)
			r.queue.requeue(b.own)
			r.waitLeaderChange(r.ctx)
			r.wakePump()
			return
		case fault.Is(err, fault.Overloaded), fault.Is(err, fault.InsufficientStorage):
			if b = r.refused(b, err); b == nil {
				return
			}
		default:
			b.unsure = true
			r.log.Info("sending a batch of writes again", "writes", len(b.records), "error", err)
		}
	}
	if b.unsure {
		r.finish(b, errUnknown)
	} else {
		r.finish(b, errNotLeader)
	}
}

// refused answers a batch that the leader has refused. If the disk is full, it returns the
// records that free space as a new batch, or nil.
func (r *Replica) refused(b *batch, err error) *batch {
	var freeing, rest []*proposal
	for _, p := range b.own {
		if r.frees(p) {
			freeing = append(freeing, p)
		} else {
			rest = append(rest, p)
		}
	}
	if len(freeing) == 0 || len(rest) == 0 || !fault.Is(err, fault.InsufficientStorage) {
		r.finish(b, err)
		return nil
	}
	r.session.End(b.seq)
	finishAll(rest, outcome{err: err})
	return r.newBatch(freeing)
}

// send sends b to the leader once. This node may have become the leader.
func (r *Replica) send(ctx context.Context, b *batch) (outcome, error) {
	t := r.session.Ticket(b.seq)
	if _, ok := r.leading(); ok {
		return r.enter(ctx, t, b.records, handling{trail: joinTrails(b.own), undecided: b.insists})
	}
	leader, ok := r.leader()
	if !ok || leader.ID == r.cfg.ID {
		return outcome{}, errNotLeader
	}
	ctx, cancel := r.whileLeads(ctx, leader)
	defer cancel()
	reply, err := r.callForward(ctx, leader, b, encodeForward(t, b.records))
	if err != nil {
		return outcome{}, err
	}
	o, err := decodeForwarded(reply, len(b.records))
	if err == nil {
		r.noteCommit(commitNotice{leader: leader, leading: o.leading, at: o.at})
	}
	return o, err
}

// callForward sends an encoded batch to the leader, with the ids of its spans if there are any.
// A leader of version 0.1 knows only methodForward, and gets the batch alone.
func (r *Replica) callForward(ctx context.Context, leader Member, b *batch, encoded []byte) ([]byte, error) {
	var forward spans
	if r.cfg.Tracer != nil {
		forward = r.startSpansAt(time.Now(), "forward", trace.SpanKindClient, b.own)
	}
	method, req := byte(methodForward), encoded
	switch {
	case b.insists:
		method = methodForwardUndecided
	case forward != nil:
		method, req = methodForwardTraced, encodeTraced(forward, encoded)
	}
	reply, err := r.peers.Call(ctx, leader.Address, leader.ID, peer.Bulk, method, req)
	if method != methodForward && fault.Is(err, fault.NotEnabled) {
		reply, err = r.peers.Call(ctx, leader.Address, leader.ID, peer.Bulk, methodForward, encoded)
	}
	forward.end(err)
	return reply, err
}
