package fsm

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// applyTx stages the records of a transaction. If one is refused, so is the
// transaction, and it has no effect and no events.
func (f *FSM) applyTx(index uint64, rec []byte) (record.Result, error) {
	tx, err := record.DecodeTx(rec)
	if err != nil {
		return record.Result{}, err
	}
	c := &f.change
	events := len(c.Events)
	undo, err := f.savepoint()
	if err != nil {
		return record.Result{}, err
	}
	results, refused, err := f.applyOperations(index, tx.Operations)
	if refused == nil {
		c.Join(events)
		f.view.SQL.Keep()
	} else {
		err = undo()
	}
	return record.Result{Kind: record.KindTx, Offset: c.Offset, Fault: refused, Batch: results}, err
}

// applyOperations stages records until one is refused; that error has the index of the
// record. Each record sees the effects of those before it.
func (f *FSM) applyOperations(index uint64, operations [][]byte) (results []record.Result, refused *fault.Error, err error) {
	results = make([]record.Result, 0, len(operations))
	for i, op := range operations {
		res, err := f.applyRecord(index, op)
		if err != nil {
			return nil, nil, err
		}
		if refused = res.Fault; refused != nil {
			refused.Operation, refused.HasOperation = i, true
			return nil, refused, nil
		}
		results = append(results, res)
	}
	return results, nil, nil
}

// savepoint returns a function that undoes everything staged after this call, in all
// stores, including events. An error is fatal.
func (f *FSM) savepoint() (undo func() error, err error) {
	v, events := &f.view, len(f.change.Events)
	if err := v.SQL.Savepoint(); err != nil {
		return nil, err
	}
	state, vectors := v.State.Savepoint(), v.Vectors.Savepoint()
	return func() error {
		state()
		vectors()
		f.change.Undo(events)
		return v.SQL.Undo()
	}, nil
}
