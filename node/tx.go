package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Operation is one write. It is either a pointer to a record or a *plan.Query. A transaction may contain only the
// kinds of operations that record.InTx allows.
type Operation = record.Record

// Transact applies all operations or none. Each operation sees the effects of the preceding operations, and readers
// see either all effects or none. Result.Batch holds one result for each operation. If an operation fails, the
// error carries the index of that operation.
func (n *Node) Transact(ctx context.Context, operations []Operation, w *Write) (record.Result, error) {
	if len(operations) == 0 || len(operations) > record.MaxTx {
		return record.Result{}, fault.New(fault.InvalidArgument,
			"a transaction has 1 to %d operations, not %d", record.MaxTx, len(operations))
	}
	operations, err := n.prepareAll(ctx, operations, w)
	if err != nil {
		return record.Result{}, err
	}
	tx := record.Tx{Operations: make([][]byte, len(operations))}
	for i, op := range operations {
		tx.Operations[i] = record.Encode(op)
		// Refuse a kind of record that is not allowed in a transaction, because the state machine would fail to
		// decode the transaction.
		if !record.InTx(record.KindOf(tx.Operations[i])) {
			invalid := fault.New(fault.Internal, "%T is not a valid operation in a transaction", op)
			return record.Result{}, fault.InOperation(invalid, i)
		}
	}
	return n.propose(ctx, &proposal{operations: operations, inTx: true, encoded: record.Encode(&tx)}, w)
}

// CheckOperations validates operations as Transact does, without looking at the stored data. It returns the
// first error.
func (n *Node) CheckOperations(ctx context.Context, operations []Operation) error {
	_, err := n.prepareAll(ctx, operations, nil)
	return err
}

// prepareAll calls prepare for each operation of a transaction, and also validates the SQL operations.
func (n *Node) prepareAll(ctx context.Context, operations []Operation, w *Write) (prepared []Operation, err error) {
	prepared = make([]Operation, len(operations))
	for i, op := range operations {
		prepared[i], err = prepare(op, w)
		if x, ok := prepared[i].(*record.SQLExec); ok {
			err = n.SQL.check(ctx, x, sqlite.Allowed{})
		}
		if err != nil {
			return nil, fault.InOperation(err, i)
		}
	}
	return prepared, nil
}
