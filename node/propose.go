package node

import (
	"context"
	"log/slog"

	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// proposal is what a client writes: one operation, or those of a transaction.
type proposal struct {
	operations []record.Record
	inTx       bool
	encoded    []byte // the record, without a header
}

// write checks a record and adds it to the log.
func (n *Node) write(ctx context.Context, rec record.Record, w *Write) (record.Result, error) {
	if err := record.Validate(rec); err != nil {
		return record.Result{}, err
	}
	return n.propose(ctx, &proposal{operations: []record.Record{rec}, encoded: record.Encode(rec)}, w)
}

// propose adds a client's write to the log. The writes of all models use it.
func (n *Node) propose(ctx context.Context, p *proposal, w *Write) (record.Result, error) {
	if w == nil {
		w = &Write{}
	}
	format, err := n.formats.choose(ctx, p, w.rules != nil)
	if err != nil {
		return record.Result{}, err
	}
	planner, err := plan.New(p.operations, p.inTx) // a filter that apply could not parse would stop all nodes
	if err != nil {
		return record.Result{}, fault.From(err)
	}
	if w.Idempotent() {
		n.bounds.begin(ctx)
	}
	send := func(plan []byte) (record.Result, error) {
		res, err := n.send(ctx, w.header(format, plan), p.encoded, w)
		w.Replayed = res.Replayed
		return res, err
	}
	if planner == nil || format < record.FormatPlans {
		return send(nil)
	}
	return n.proposePlanned(ctx, planner, w.Meter, send)
}

// send makes one attempt at a write, and tells its meter what that costs. If it has SQL, it may wait for
// the write lock.
func (n *Node) send(ctx context.Context, h record.Header, operation []byte, w *Write) (res record.Result, err error) {
	if h.Format >= record.FormatQueued && record.HasSQL(operation) {
		h.Waiter, h.WaitMS = newWaiter(), lockWaitMS(ctx, w.LockWaitMS)
	}
	request := record.Wrap(h, operation)
	forget := watchCost(n.fsm.Meters(), request.Body, w.Meter)
	if request.Waiter != 0 {
		res, err = n.sqlQueue.submit(ctx, request.Waiter, request.Encoded)
	} else {
		res, err = n.replicate(ctx, request.Encoded)
	}
	forget(err)
	return res, err
}

// replicate adds an encoded record to the log and returns its result once this node has
// applied it. The error is a *fault.Error. If the store refused the record, it has the
// offset of that decision. Among the other errors, only fault.Timeout means an unknown
// outcome.
//
// rec must not be changed afterwards: it may still be on its way to the leader after a
// timeout.
func (n *Node) replicate(ctx context.Context, rec []byte) (record.Result, error) {
	out, err := n.replica.Propose(ctx, rec)
	if err != nil {
		return record.Result{}, fault.From(err)
	}
	return decodeResult(n.log, out)
}

// decodeResult returns a result, and its refusal as an error.
func decodeResult(log *slog.Logger, encoded []byte) (record.Result, error) {
	res, err := record.DecodeResult(encoded)
	if err != nil {
		log.Error("cannot decode a result", "error", err)
		return record.Result{}, fault.New(fault.Internal, "result: %v", err)
	}
	if res.Fault != nil {
		return res, res.Fault
	}
	return res, nil
}
