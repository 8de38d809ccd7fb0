package node

import (
	"context"
	"errors"
	"log/slog"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// write checks a record and adds it to the log.
func (n *Node) write(ctx context.Context, rec record.Record) (record.Result, error) {
	if err := record.Validate(rec); err != nil {
		return record.Result{}, err
	}
	return n.propose(ctx, record.Encode(rec))
}

// propose adds a client's encoded record to the log, with the rules and the idempotency key in
// ctx, if any. Client writes of all models use it.
func (n *Node) propose(ctx context.Context, rec []byte) (record.Result, error) {
	rec = guarded(ctx, rec)
	if err := n.formats.require(ctx, record.FormatOf(rec)); err != nil {
		return record.Result{}, err
	}
	format, err := n.formats.choose(ctx, rec)
	if err != nil {
		return record.Result{}, err
	}
	if err := n.prepareUpdates(ctx, rec); err != nil {
		return record.Result{}, err
	}
	if format >= record.FormatSelection {
		if err := n.preselect(ctx, rec); err != nil {
			return record.Result{}, err
		}
	}
	once, _ := ctx.Value(idempotencyKey{}).(*Idempotency)
	replicate := n.replicate
	if format == record.FormatVersioned && record.HasSQL(rec) {
		replicate = n.sqlQueue.submit
	}
	if once != nil {
		rec = once.wrap(rec)
	}
	switch format {
	case record.FormatVersioned:
		rec = record.Encode(&record.Versioned{Format: format, Record: rec})
	case record.FormatCaptureRowChanges:
		rec = record.CaptureRowChanges(rec)
	}
	res, err := replicate(ctx, rec)
	if once != nil {
		once.replayed = res.Replayed
	}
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
		return record.Result{}, toFault(err)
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

// toFault converts any error but nil to a *fault.Error.
func toFault(err error) error {
	var f *fault.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &f):
		return f
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fault.New(fault.Timeout, "the request ended before its outcome was known")
	}
	return fault.New(fault.Internal, "%v", err)
}
