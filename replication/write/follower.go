package write

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// A follower sends waiting records to the leader in batches. The leader answers with the results and the position
// of the entry. If the leader is lost, the follower sends the batch to the next leader with the same ticket (the
// batch's unique id), so that the batch takes effect only once.

// forwardsInFlight is the number of batches that a follower may have in flight. One batch can be in the entry that
// the leader is committing, while the other batch waits on the leader for the next entry.
const forwardsInFlight = 2

// route holds the leader to which batches are forwarded, and a semaphore for the batches in flight. Each
// new leader gets a new semaphore, so that calls that hang on the former leader do not block forwarding.
type route struct {
	leader peer.Member
	slots  chan struct{}
}

func (r *route) set(leader peer.Member) {
	if r.slots == nil || r.leader != leader {
		r.leader, r.slots = leader, make(chan struct{}, forwardsInFlight)
	}
}

// forward starts sending one batch to the leader. It returns false if no proposal is waiting.
func (w *Writer) forward() bool {
	slots := w.route.slots
	select {
	case slots <- struct{}{}:
	case <-w.cfg.Reroute:
		return true // The leader may have changed, so let the caller look again.
	case <-w.cfg.Tasks.Done():
		return false
	}
	var own []*proposal
	queued := w.queue.due()
	// Connect before taking proposals. If the leader is unreachable they stay queued, and their clients can
	// be told that nothing was written.
	if queued && w.connect(w.route.leader) != nil {
		w.cfg.Leadership.WaitChange(w.cfg.Tasks)
	} else if queued {
		var forwarded []*proposal
		own, forwarded = split(w.queue.take(w.batchSize.Bytes()))
		finishAll(forwarded, outcome{err: consensus.ErrNotLeader})
	}
	if len(own) == 0 {
		<-slots
		return queued
	}
	b := w.newBatch(own)
	w.cfg.Tasks.Go(func() {
		defer func() { <-slots }()
		w.forwardUntilDecided(b)
	})
	return true
}

// connect ensures that there is a connection to a leader.
func (w *Writer) connect(leader peer.Member) error {
	ctx, cancel := w.cfg.Leadership.While(w.cfg.Tasks, leader)
	defer cancel()
	return w.cfg.Port.Connect(ctx, leader.Address, leader.ID, peer.Bulk)
}

// forwardUntilDecided sends b to the current leader, and retries across leader changes until the outcome is
// known, the timeout expires or no client is waiting. It answers the clients once this node has applied the
// batch. If the batch was certainly not written, its proposals go back to the queue.
func (w *Writer) forwardUntilDecided(b *batch) {
	ctx, cancel := context.WithTimeout(w.cfg.Tasks, w.cfg.Timeout)
	defer cancel()
	for ctx.Err() == nil && b.awaited() {
		o, err := w.send(ctx, b)
		if err == nil {
			w.session.End(b.seq)
			resolveAll(b.own, o)
			apply := w.tracer.start("apply", trace.SpanKindInternal, b.own)
			// Ignore a timeout. The batch is committed, so its results are valid even if this node has not applied
			// it yet.
			_ = w.cfg.Machine.Applied.Wait(ctx, o.at.Index)
			apply.end(nil)
			for _, p := range b.own {
				close(p.done)
			}
			return
		}
		switch {
		case fault.Is(err, fault.Timeout): // The leader cannot report the outcome, so a retry would not help.
			w.finish(b, err)
			return
		case b.outcomeUnknown:
			b.retryDespiteFullDisk = b.retryDespiteFullDisk || fault.Is(err, fault.InsufficientStorage)
			w.cfg.Leadership.WaitChange(ctx)
		// Unauthorized means that the leader does not list this node, which may have to join again.
		case consensus.NotWritten(err), fault.Is(err, fault.Unauthorized):
			w.session.End(b.seq)
			w.queue.requeue(b.own)
			w.cfg.Leadership.WaitChange(w.cfg.Tasks)
			w.cfg.Reroute.Notify()
			return
		case fault.Is(err, fault.Overloaded), fault.Is(err, fault.InsufficientStorage):
			if b = w.refused(b, err); b == nil {
				return
			}
		default:
			b.outcomeUnknown = true
			w.cfg.Logger.Info("sending a batch of writes again", "writes", len(b.records), "error", err)
		}
	}
	if b.outcomeUnknown {
		w.finish(b, errUnknown)
	} else {
		w.finish(b, consensus.ErrNotLeader)
	}
}

// refused fails the proposals of b, which the leader has refused with err. If the leader's disk is full,
// only the least urgent proposals fail, and the rest are returned as a new batch. The result is nil if
// nothing is left to send.
func (w *Writer) refused(b *batch, err error) *batch {
	if !fault.Is(err, fault.InsufficientStorage) {
		w.finish(b, err)
		return nil
	}
	lowest := w.urgency(b.own...)
	var urgent, rest []*proposal
	for _, p := range b.own {
		if w.urgency(p) > lowest {
			urgent = append(urgent, p)
		} else {
			rest = append(rest, p)
		}
	}
	if len(urgent) == 0 {
		w.finish(b, err)
		return nil
	}
	w.session.End(b.seq)
	finishAll(rest, outcome{err: err})
	return w.newBatch(urgent)
}

// send makes one attempt to deliver b to the leader, which may by now be this node.
func (w *Writer) send(ctx context.Context, b *batch) (outcome, error) {
	t := w.session.Ticket(b.seq)
	if w.cfg.Leadership.Leads() {
		options := forwardOptions{parents: joinParents(b.own), undecided: b.retryDespiteFullDisk}
		return w.enqueueBatch(ctx, t, b.records, options)
	}
	leader, ok := w.cfg.Leadership.Remote()
	if !ok {
		return outcome{}, consensus.ErrNotLeader
	}
	ctx, cancel := w.cfg.Leadership.While(ctx, leader)
	defer cancel()
	began := time.Now()
	reply, err := w.callForward(ctx, leader, b, encodeForward(t, b.records))
	if err != nil {
		return outcome{}, err
	}
	w.sizeBatches(leader, sizeOf(b.own), time.Since(began))
	o, err := decodeForwarded(reply, len(b.records))
	if err == nil {
		w.cfg.Raft.LearnCommit(consensus.Commit{Leader: leader, Term: o.leaderTerm, At: o.at})
	}
	return o, err
}

// callForward sends encoded, the encoding of batch b, to leader. If b has traced writes, the request includes the
// ids of their trace spans.
func (w *Writer) callForward(ctx context.Context, leader peer.Member, b *batch, encoded []byte) ([]byte, error) {
	forward := w.tracer.start("forward", trace.SpanKindClient, b.own)
	method, req := byte(peer.MethodForward), encoded
	switch {
	case b.retryDespiteFullDisk:
		method = peer.MethodForwardUndecided
	case forward != nil:
		method, req = peer.MethodForwardTraced, encodeTraced(forward, encoded)
	}
	reply, err := w.cfg.Port.Call(ctx, leader.Address, leader.ID, peer.Bulk, method, req)
	forward.end(err)
	return reply, err
}
