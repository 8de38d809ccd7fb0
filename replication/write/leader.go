package write

import (
	"context"
	"slices"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// commit writes the given proposals as one log entry, and answers them once the entry is applied. If the outcome is
// unknown, commit returns the records of this node's own clients as a batch, so that the caller can send that batch
// to the next leader.
func (w *Writer) commit(term uint64, taken []*proposal) (undecided *batch) {
	own, forwarded := split(taken)
	forwarded = w.dropDuplicates(term, forwarded)
	if w.cfg.AwaitRoom != nil {
		w.cfg.AwaitRoom(func() Urgency { return min(w.urgency(own...), w.urgency(forwarded...)) })
	}
	if refusal := w.cfg.Admit(Growing); refusal != nil {
		own, forwarded = w.admit(own, refusal), w.admit(forwarded, refusal)
	}
	all := slices.Concat(own, forwarded)
	if len(all) == 0 {
		return nil
	}
	w.cfg.Throttle(sizeOf(all))
	var b *batch
	batches := make([]session.Batch, 0, 1+len(forwarded))
	if len(own) > 0 {
		b = w.newBatch(own)
		batches = append(batches, session.Batch{Ticket: w.session.Ticket(b.seq), Records: len(b.records)})
	}
	for _, p := range forwarded {
		batches = append(batches, session.Batch{Ticket: p.ticket, Records: len(p.records)})
	}
	o := w.write(term, batches, all)
	unknown := o.err != nil && !consensus.Definite(o.err)
	if unknown && b != nil {
		finishAll(forwarded, o)
		b.outcomeUnknown = true
		return b
	}
	if b != nil {
		w.session.End(b.seq)
	}
	if o.err != nil && !unknown {
		w.queue.requeue(all)
		w.cfg.Leadership.WaitChange(w.cfg.Tasks)
		return nil
	}
	finishAll(all, o)
	return nil
}

// dropDuplicates answers the forwarded batches that were already applied, and returns the remaining
// batches. The session table is up to date, because the leader has applied everything that is committed.
func (w *Writer) dropDuplicates(term uint64, forwarded []*proposal) []*proposal {
	var repeated []*proposal
	fresh := forwarded[:0]
	for _, p := range forwarded {
		before, state := w.cfg.Machine.Sessions.Find(p.ticket)
		switch {
		case state == session.BatchApplied:
			p.finish(outcome{results: before.Results, at: before.At, leaderTerm: term})
		case state == session.BatchClosed:
			p.finish(outcome{err: errUnknown})
		case slices.ContainsFunc(fresh, func(f *proposal) bool { return f.ticket.SameBatch(p.ticket) }):
			// The same batch is already going into this entry. Requeue the duplicate, so that it is answered from
			// the session table once the entry has been applied.
			repeated = append(repeated, p)
		default:
			fresh = append(fresh, p)
		}
	}
	if len(repeated) > 0 {
		w.queue.requeue(repeated)
	}
	return fresh
}

// admit is called if Growing records get the given refusal, and returns the accepted proposals. The higher the
// Urgency of a proposal, the less free space it needs. A forwarded batch is accepted or refused as a whole;
// its sender then retries the more urgent records in a separate batch.
//
// A retried batch whose outcome is unknown is given at least the urgency Freeing, because only writing it to the
// log can settle its outcome. Such batches are rare: they were in flight when a leader or a connection was lost.
func (w *Writer) admit(all []*proposal, refusal error) []*proposal {
	return slices.DeleteFunc(all, func(p *proposal) bool {
		urgency := w.urgency(p)
		if p.undecided {
			urgency = max(urgency, Freeing)
		}
		err := refusal
		if urgency > Growing {
			err = w.cfg.Admit(urgency)
		}
		if err != nil {
			p.finish(outcome{err: err})
		}
		return err != nil
	})
}

// write appends one entry with the records of all the given proposals to the log, and waits until it is
// applied.
func (w *Writer) write(term uint64, batches []session.Batch, all []*proposal) outcome {
	records, oldest := w.scratch[:0], all[0].arrived
	for _, p := range all {
		records = append(records, p.records...)
		if p.arrived.Before(oldest) {
			oldest = p.arrived
		}
	}
	// The buffer is not reused, because raft keeps it.
	entry := session.AppendBatches(make([]byte, 0, entryCapacity(batches, all)), batches)
	entry = w.cfg.Encode(entry, term, time.Since(oldest), records)
	clear(records)
	w.scratch = records
	log := w.tracer.start("log", trace.SpanKindInternal, all)
	o := outcome{leaderTerm: term}
	o.results, o.at, o.err = w.cfg.Raft.Append(entry)
	w.tracer.endLog(log, all, o)
	return o
}

// entryCapacity returns a slightly generous estimate of the encoded size of an entry.
func entryCapacity(batches []session.Batch, all []*proposal) int {
	const perRecord, perBatch, perEntry = 5, 24, 64
	n := perEntry + perBatch*len(batches)
	for _, p := range all {
		n += p.bytes + perRecord*len(p.records)
	}
	return n
}

// ServeForward serves peer.MethodForward: a batch from a follower.
func (w *Writer) ServeForward(ctx context.Context, _ string, req []byte) ([]byte, error) {
	return w.serveBatch(ctx, req, forwardOptions{})
}

// ServeForwardUndecided serves peer.MethodForwardUndecided: a batch that a follower has sent
// before, with an unknown outcome.
func (w *Writer) ServeForwardUndecided(ctx context.Context, _ string, req []byte) ([]byte, error) {
	return w.serveBatch(ctx, req, forwardOptions{undecided: true})
}

// ServeForwardTraced serves peer.MethodForwardTraced, whose request holds a follower's batch and the ids of the
// trace spans of its writes.
func (w *Writer) ServeForwardTraced(ctx context.Context, _ string, req []byte) ([]byte, error) {
	parents, batch, err := decodeTraced(req)
	if err != nil {
		return nil, err
	}
	var options forwardOptions
	if w.cfg.Tracer != nil {
		options.parents = &traceParents{spans: parents, queued: time.Now()}
	}
	return w.serveBatch(ctx, batch, options)
}

func (w *Writer) serveBatch(ctx context.Context, req []byte, options forwardOptions) ([]byte, error) {
	t, records, err := decodeForward(req)
	if err != nil {
		return nil, err
	}
	if !w.cfg.Leadership.WaitOpen(ctx) {
		return nil, consensus.ErrNotLeader
	}
	o, err := w.enqueueBatch(ctx, t, records, options)
	if err != nil {
		return nil, err
	}
	reply := encodeForwarded(o)
	if len(reply) > peer.MaxMessageBytes {
		return nil, fault.New(fault.Timeout, "the results are too long to be sent")
	}
	return reply, nil
}

// enqueueBatch puts a forwarded batch into this leader's queue, and waits for its outcome.
func (w *Writer) enqueueBatch(
	ctx context.Context, t session.Ticket, records [][]byte, options forwardOptions,
) (outcome, error) {
	p := newProposal(records, t)
	p.forwardOptions = options
	if err := w.queue.put(p); err != nil {
		return outcome{}, err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		switch p.abandon() {
		case stateQueued:
			return outcome{}, consensus.ErrNotLeader
		case stateTaken:
			return outcome{}, context.Cause(ctx)
		}
	}
	return p.outcome, consensus.ForPeer(p.outcome.err)
}
