package replication

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// commit writes what was taken from the queue as one entry, and answers it once it is
// applied. If the outcome of this node's own records is unknown, it returns them, so that
// they can be sent to the next leader.
func (r *Replica) commit(term uint64, taken []*proposal) (undecided *batch) {
	own, forwarded := split(taken)
	own, forwarded = r.admitted(own), r.admitted(r.dropDuplicates(term, forwarded))
	all := slices.Concat(own, forwarded)
	if len(all) == 0 {
		return nil
	}
	r.throttle()
	var b *batch
	parts := make([]session.Batch, 0, 1+len(forwarded))
	if len(own) > 0 {
		b = r.newBatch(own)
		parts = append(parts, session.Batch{Ticket: r.session.Ticket(b.seq), Records: len(b.records)})
	}
	for _, p := range forwarded {
		parts = append(parts, session.Batch{Ticket: p.ticket, Records: len(p.records)})
	}
	o := r.write(term, parts, all)
	unknown := o.err != nil && !definite(o.err)
	if unknown && b != nil {
		finishAll(forwarded, o)
		b.unsure = true
		return b
	}
	if b != nil {
		r.session.End(b.seq)
	}
	if o.err != nil && !unknown {
		r.queue.requeue(all)
		r.waitLeaderChange(r.ctx)
		return nil
	}
	finishAll(all, o)
	return nil
}

// dropDuplicates answers the batches that were applied before, and returns the others.
// The table knows them all, because everything committed so far is applied here.
func (r *Replica) dropDuplicates(term uint64, forwarded []*proposal) []*proposal {
	var twice []*proposal
	fresh := forwarded[:0]
	for _, p := range forwarded {
		before, state := r.machine.sessions.Find(p.ticket)
		switch {
		case state == session.BatchApplied:
			p.finish(outcome{results: before.Results, at: before.At, leading: term})
		case state == session.BatchClosed:
			p.finish(outcome{err: errUnknown})
		case slices.ContainsFunc(fresh, func(f *proposal) bool { return f.ticket.SameBatch(p.ticket) }):
			twice = append(twice, p) // its answer is known when it is taken again
		default:
			fresh = append(fresh, p)
		}
	}
	if len(twice) > 0 {
		r.queue.requeue(twice)
	}
	return fresh
}

// admitted refuses proposals if the disk is nearly full, and returns the others. Records
// that free space are accepted for longer. A forwarded batch is accepted or refused as a
// whole; its node then sends those records again on their own.
//
// An undecided batch is accepted for longer too, because only the log can decide it. There are
// few: those that were on their way when a leader or a connection was lost.
func (r *Replica) admitted(all []*proposal) []*proposal {
	refusal := r.cfg.Disk.Admit(false)
	if refusal == nil {
		return all
	}
	return slices.DeleteFunc(all, func(p *proposal) bool {
		err := refusal
		if p.undecided || r.frees(p) {
			err = r.cfg.Disk.Admit(true)
		}
		if err != nil {
			p.finish(outcome{err: err})
		}
		return err != nil
	})
}

// frees reports whether all records of p free space.
func (r *Replica) frees(p *proposal) bool {
	return !slices.ContainsFunc(p.records, func(rec []byte) bool { return !r.cfg.Disk.Frees(rec) })
}

// write appends an entry with all these records to the log.
func (r *Replica) write(term uint64, parts []session.Batch, all []*proposal) outcome {
	records := r.records[:0]
	for _, p := range all {
		records = append(records, p.records...)
	}
	// The buffer is not reused, because raft keeps it.
	entry := session.AppendBatches(make([]byte, 0, entryCapacity(parts, all)), parts)
	entry = r.cfg.Machine.EncodeEntry(entry, term, records)
	clear(records)
	r.records = records
	log := r.startSpans("log", all)
	o := r.applyLog(entry)
	r.endLog(log, all, o)
	o.leading = term
	return o
}

// entryCapacity is the size of an entry, or a little more.
func entryCapacity(parts []session.Batch, all []*proposal) int {
	const perRecord, perPart, perEntry = 5, 24, 32
	n := perEntry + perPart*len(parts)
	for _, p := range all {
		n += p.bytes + perRecord*len(p.records)
	}
	return n
}

// applyLog appends an entry to the log, and returns when it is applied here or has failed.
func (r *Replica) applyLog(entry []byte) outcome {
	future := r.raft.ApplyLog(raft.Log{Data: entry}, r.cfg.Timeouts.Enqueue)
	if err := r.await(context.Background(), future.Error); err != nil {
		return outcome{err: err}
	}
	a, ok := future.Response().(applied)
	switch {
	case !ok:
		return outcome{err: errMachineFailed}
	case a.void:
		return outcome{err: errVoid}
	}
	return outcome{results: a.results, at: session.Position{Index: future.Index(), Term: a.term}}
}

// serveForward takes a batch from a follower.
func (r *Replica) serveForward(ctx context.Context, _ string, req []byte) ([]byte, error) {
	return r.takeForward(ctx, req, handling{})
}

// serveForwardUndecided takes a batch that a follower has sent before, with an unknown outcome.
func (r *Replica) serveForwardUndecided(ctx context.Context, _ string, req []byte) ([]byte, error) {
	return r.takeForward(ctx, req, handling{undecided: true})
}

func (r *Replica) takeForward(ctx context.Context, req []byte, h handling) ([]byte, error) {
	t, records, err := decodeForward(req)
	if err != nil {
		return nil, err
	}
	if !r.waitOpen(ctx) {
		return nil, errNotLeader
	}
	o, err := r.enter(ctx, t, records, h)
	if err != nil {
		return nil, err
	}
	reply := encodeForwarded(o)
	if len(reply) > peer.MaxMessageBytes {
		return nil, fault.New(fault.Timeout, "the results are too long to be sent")
	}
	return reply, nil
}

// waitOpen reports whether this node leads. If it was just elected, it first waits until
// its term is open.
func (r *Replica) waitOpen(ctx context.Context) bool {
	for {
		if _, ok := r.leading(); ok {
			return true
		}
		if r.raft.State() != raft.Leader || ctx.Err() != nil || r.ctx.Err() != nil {
			return false
		}
		r.waitLeaderChange(ctx)
	}
}

// enter puts a forwarded batch into this leader's queue, and waits for its outcome.
func (r *Replica) enter(ctx context.Context, t session.Ticket, records [][]byte, h handling) (outcome, error) {
	p := newProposal(records, t)
	p.handling = h
	if err := r.queue.put(p); err != nil {
		return outcome{}, err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		switch p.abandon() {
		case stateQueued:
			return outcome{}, errNotLeader
		case stateTaken:
			return outcome{}, context.Cause(ctx)
		}
	}
	err := p.outcome.err
	if err != nil && definite(err) {
		err = errNotLeader
	}
	return p.outcome, err
}
