package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Several requests of one transaction can run at once, such as a statement and a driver's keep-alive. Whichever of them
// notices a failure first rolls the transaction back. The request that has failed must still report its own fault, and
// the other requests report fault.TransactionEnded.

// proposeAbort adds a to the log.
func (s *SQL) proposeAbort(ctx context.Context, a *record.SQLAbort) (offset uint64, err error) {
	request := record.Wrap(record.Header{Format: record.FormatSQLLimits}, record.Encode(a))
	res, err := s.n.replicate(ctx, request.Encoded)
	return res.Offset, err
}

// abort rolls back a transaction that cannot commit, and tells all nodes which step has failed, if any. It returns nil
// if the log has a rollback, even from another request. After fault.TransactionEnded, the transaction may have
// committed.
func (t *SQLTransaction) abort(ctx context.Context) (offset uint64, err error) {
	if failed := t.local().Progress().Failed; failed != nil {
		offset, err = t.s.proposeAbort(ctx, sqltx.NewStepAbort(t.id, failed))
	} else {
		offset, err = t.Rollback(ctx, nil)
	}
	if _, aborted := t.local().Aborted(); aborted {
		return max(offset, t.s.n.fsm.Offset()), nil
	}
	return offset, err
}

// release aborts the transaction to release the write lock. If that fails, the idle timeout releases the lock.
func (t *SQLTransaction) release(ctx context.Context) { _, _ = t.abort(ctx) }

// logExcess aborts a transaction that has exceeded a limit on this node. The caller may report the exceeded limit to
// the client only if logExcess succeeds. Until the rollback is in the log, another node that has run the same
// statement may still commit the transaction.
func (t *SQLTransaction) logExcess(ctx context.Context) error {
	_, err := t.abort(ctx)
	if err == nil || fault.Is(err, fault.TransactionEnded) {
		return err
	}
	return fault.New(fault.Timeout,
		"the transaction has exceeded a limit on this node, but its rollback is not confirmed: %v", err)
}

// ownFault returns the fault of the step with the given number if err says that the transaction has ended, and the
// cause is that step's failure or timeout. Otherwise it returns err. step is zero for a request that has no step.
func (t *SQLTransaction) ownFault(err error, step uint64) error {
	if !fault.Is(err, fault.TransactionEnded) {
		return err
	}
	if failed, _ := t.local().Aborted(); failed != nil && failed.Number == step {
		return failed.Fault.At(t.s.n.fsm.Offset())
	}
	if t.outlived() {
		return sqlite.ErrTimeout.At(t.s.n.fsm.Offset())
	}
	return err
}

// commitRefusal returns the error for committing a transaction that a failed step has rolled back.
func commitRefusal(failed *sqlite.FailedStep) *fault.Error {
	if failed.Op == record.StepCheck {
		return failed.Fault
	}
	return fault.New(fault.TransactionEnded,
		"an earlier statement has rolled the transaction back: %s", failed.Fault.Message)
}
