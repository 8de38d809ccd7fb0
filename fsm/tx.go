package fsm

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// transaction stages the operations of a record.Tx. If any operation is refused, the whole transaction is
// refused, and it has no effect and emits no events.
func (s *staging) transaction(rec []byte) (record.Result, error) {
	tx, err := record.DecodeTx(rec)
	if err != nil {
		return record.Result{}, err
	}
	if err := s.sql.Savepoint(); err != nil {
		return record.Result{}, err
	}
	c := &s.f.change
	events := len(c.Events)
	undoState, undoVectors := s.f.view.State.Savepoint(), s.f.view.Vectors.Savepoint()
	results, refused, err := s.operations(tx.Operations)
	if refused == nil {
		c.Join(events)
		s.sql.Keep()
	} else {
		undoState()
		undoVectors()
		c.Undo(events)
		err = s.sql.Undo()
	}
	return record.Result{Kind: record.KindTx, Offset: c.Offset, Fault: refused, Batch: results}, err
}

// operations stages the operations in order, so that each sees the effects of the earlier operations. It
// stops at the first refusal, and returns a fault that carries the index of the refused operation.
func (s *staging) operations(operations [][]byte) ([]record.Result, *fault.Error, error) {
	results := make([]record.Result, 0, len(operations))
	for i, op := range operations {
		res, err := s.operation(op)
		if err != nil {
			return nil, nil, err
		}
		if res.Fault != nil {
			refused := *res.Fault // Copy the fault, because a store may return the same value for several records.
			refused.Operation, refused.HasOperation = i, true
			return nil, &refused, nil
		}
		results = append(results, res)
		s.f.queries.Next(&s.f.change)
	}
	return results, nil, nil
}
