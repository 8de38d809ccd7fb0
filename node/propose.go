package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// proposal is a client's write: a single operation, or all operations of a transaction.
type proposal struct {
	operations []Operation // the operations as returned by prepare
	inTx       bool
	encoded    []byte // the record, without a header
}

// largeProposal is the size from which it pays to keep only one copy of a write while it waits for its result.
const largeProposal = 1 << 20

// wrap returns the request that proposes p with the header h. Afterwards, the parts of a large request and p refer to the
// same bytes.
func (p *proposal) wrap(h record.Header) (record.Request, error) {
	request := record.Wrap(h, p.encoded)
	if len(p.encoded) < largeProposal {
		return request, nil
	}
	request, err := record.Unwrap(request.Encoded)
	if err != nil {
		return request, err
	}
	p.encoded = request.Operation
	if x, ok := p.operations[0].(*record.SQLExec); ok && !p.inTx {
		*x, err = record.DecodeSQLExec(p.encoded)
	}
	return request, err
}

// prepare validates op without looking at the data, and returns it in the form in which it is proposed.
// Every operation passes through prepare, including the operations of transactions. SQL has further checks;
// see SQL.check.
func prepare(op Operation, w *Write) (Operation, error) {
	if err := record.Validate(op); err != nil {
		return nil, err
	}
	if insert, ok := op.(*record.DocInsert); ok {
		insert.Nonce = w.nonce()
	}
	query, err := plan.Parse(op)
	if query == nil {
		return op, err
	}
	return query, nil
}

// write checks a record and adds it to the log.
func (n *Node) write(ctx context.Context, op Operation, w *Write) (record.Result, error) {
	op, err := prepare(op, w)
	if err != nil {
		return record.Result{}, err
	}
	return n.propose(ctx, &proposal{operations: []Operation{op}, encoded: record.Encode(op)}, w)
}

// propose adds a client's write to the log. The writes of all models use it.
func (n *Node) propose(ctx context.Context, p *proposal, w *Write) (record.Result, error) {
	if w == nil {
		w = &Write{}
	}
	if err := n.Reserves.AdmitSQL(p.encoded); err != nil {
		return record.Result{}, err
	}
	format, err := n.formats.choose(ctx, p, w.rules != nil)
	if err != nil {
		return record.Result{}, err
	}
	if w.Idempotent() {
		n.bounds.begin(ctx)
	}
	send := func(plan []byte) (record.Result, error) {
		res, err := n.send(ctx, w.header(format, plan), p, w)
		w.Replayed = res.Replayed
		return res, err
	}
	planner := plan.New(p.operations, p.inTx)
	if planner == nil {
		return send(nil)
	}
	return n.proposePlanned(ctx, planner, w.Meter, send)
}

// send makes one attempt at a write and reports its cost to w.Meter. An expensive write first waits for its
// admission.
func (n *Node) send(ctx context.Context, h record.Header, p *proposal, w *Write) (record.Result, error) {
	if record.HasSQL(p.encoded) {
		return n.sendSQL(ctx, h, p, w)
	}
	var gate *writeGate
	if isExpensive(p) {
		gate = n.gates.writes
		grant, err := gate.Acquire(ctx, gate.weight(p))
		if err != nil {
			return record.Result{}, err
		}
		defer grant.Release()
	}
	request, err := p.wrap(h)
	if err != nil {
		return record.Result{}, err
	}
	forget := watchCost(n.fsm.Meters(), request.Body, w.Meter, gate)
	res, err := n.replicate(ctx, request.Encoded)
	forget(err)
	return res, err
}

// sendSQL is like send for a write that contains SQL, and may therefore wait for the SQL write lock.
func (n *Node) sendSQL(ctx context.Context, h record.Header, p *proposal, w *Write) (record.Result, error) {
	wait := lockWait{limit: maxLockWait(ctx, w.LockWaitMS)}
	timeout := h.SQLLimits.Timeout()
	late := sqltx.ErrLockTimeout
	if timeout > 0 && timeout <= wait.limit {
		wait.limit, late = timeout, sqlite.ErrTimeout
	}
	defer wait.end()
	var measured *writeGate
	var err error
	switch gate := n.gates.sql; sqlRoleOf(p, n.sqlQueue.holder) {
	case takesLock:
		err = n.sqlQueue.admit(ctx, int64(sqlWindow/windowTransactions), &wait)
	case runsAlone:
		measured = gate
		err = n.sqlQueue.admit(ctx, gate.weight(p), &wait)
	case needsNoLock:
	}
	if errors.Is(err, sqltx.ErrLockTimeout) {
		err = late.At(n.fsm.Offset())
	}
	if err != nil {
		return record.Result{}, err
	}
	for deadline := time.Now().Add(wait.limit); ; wait.limit = max(time.Until(deadline), 0) {
		h.Waiter, h.WaitMS = newWaiter(), wait.limit.Milliseconds()
		request, err := p.wrap(h)
		if err != nil {
			return record.Result{}, err
		}
		forget := watchCost(n.fsm.Meters(), request.Body, w.Meter, measured)
		res, err := n.sqlQueue.submit(ctx, request.Waiter, request.Encoded, wait.grant)
		forget(err)
		switch withdrawn := sqltx.IsWithdrawn(&res); {
		case withdrawn && ctx.Err() == nil:
			// The leader has taken this node for dead. The request has had no effect, and joins the queue again.
		case withdrawn, sqltx.IsLockTimeout(&res):
			return res, late.At(res.Offset)
		default:
			return res, explainLimit(err)
		}
	}
}

// replicate adds an encoded record to the log and returns its result once this node has applied it. The error is
// a *fault.Error. If the store refused the record, the error carries the store's offset at the time of the
// refusal. After fault.Timeout, and only then, it is unknown whether the record took effect.
//
// rec must not be changed afterwards: it may still be on its way to the leader after a
// timeout.
func (n *Node) replicate(ctx context.Context, rec []byte) (record.Result, error) {
	if err := n.formats.admit(ctx, rec); err != nil {
		return record.Result{}, err
	}
	out, err := n.replica.Propose(ctx, rec)
	if err != nil {
		return record.Result{}, fault.From(err)
	}
	return decodeResult(n.log, out)
}

// decodeResult decodes a result. If the store refused the record, the refusal is returned as the error.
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
