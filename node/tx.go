package node

import (
	"cmp"
	"context"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Operation is an operation of a transaction: a pointer to a record whose kind
// record.InTx allows.
type Operation = record.Record

// Transact applies all operations or none. Each sees the effects of those before it;
// readers see all of them or none. The result has one result for each operation. If an
// operation fails, the error has its index.
func (n *Node) Transact(ctx context.Context, operations []Operation, w *Write) (record.Result, error) {
	if len(operations) == 0 || len(operations) > record.MaxTx {
		return record.Result{}, fault.New(fault.InvalidArgument,
			"a transaction has 1 to %d operations, not %d", record.MaxTx, len(operations))
	}
	tx := record.Tx{Operations: make([][]byte, len(operations))}
	if err := n.CheckOperations(ctx, operations); err != nil {
		return record.Result{}, err
	}
	for i, op := range operations {
		if insert, ok := op.(*record.DocInsert); ok {
			insert.Nonce = w.nonce()
		}
		tx.Operations[i] = record.Encode(op)
		if !record.InTx(record.KindOf(tx.Operations[i])) { // apply could not decode it
			invalid := fault.New(fault.Internal, "%T is not a valid operation in a transaction", op)
			return record.Result{}, fault.InOperation(invalid, i)
		}
	}
	return n.propose(ctx, &proposal{operations: operations, inTx: true, encoded: record.Encode(&tx)}, w)
}

// CheckOperations returns the error of the first operation that Transact would refuse
// whatever the data is. It does not parse updates by filter: propose does, once.
func (n *Node) CheckOperations(ctx context.Context, operations []Operation) error {
	for i, op := range operations {
		if err := n.checkOperation(ctx, op); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

// checkOperation makes the same checks as the method of the operation's model.
func (n *Node) checkOperation(ctx context.Context, op Operation) error {
	switch op := op.(type) {
	case *record.SQLExec:
		return n.SQL.check(ctx, op, sqlite.Allowed{})
	case *record.DocDelete:
		return cmp.Or(record.Validate(op), checkDelete(op))
	case *record.VectorDeleteMatching:
		return cmp.Or(record.Validate(op), checkDelete((*record.DocDelete)(op)))
	}
	return record.Validate(op)
}
