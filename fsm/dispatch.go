package fsm

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

// The functions in this file stage records. An error is fatal; a refusal is a result.

// applyRequest stages one record of the entry at index.
func (f *FSM) applyRequest(index uint64, rec []byte) (record.Result, error) {
	switch kind := record.KindOf(rec); {
	case kind == record.KindQueued:
		f.format = max(f.format, record.FormatQueued)
		return f.sql.Submit(&f.change, index, rec)
	case f.sql.Locked() && record.HasSQL(rec):
		return record.Result{Kind: record.KindQueued, Offset: f.change.Offset, Fault: sqltx.ErrLocked}, nil
	}
	return f.applyVersioned(index, rec)
}

// applyVersioned stages a record by the rules of the format that it is wrapped in.
func (f *FSM) applyVersioned(index uint64, rec []byte) (record.Result, error) {
	c := &f.change
	c.BeginRecord()
	switch record.KindOf(rec) {
	case record.KindCaptureRowChanges:
		c.Format, rec = record.FormatCaptureRowChanges, rec[1:]
	case record.KindVersioned:
		v, err := record.DecodeVersioned(rec)
		if err != nil {
			return record.Result{}, err
		}
		c.Format, rec = v.Format, v.Record
	}
	f.format = max(f.format, c.Format)
	events := len(c.Events)
	res, err := f.applyRecord(index, rec)
	if c.Format >= record.FormatAtomicEvents && len(c.Events) > events+1 {
		c.Join(events) // only atomic records are wrapped
	}
	return res, err
}

// applyRecord stages a record, or the records in it. Only those that it reaches count
// for the format of the log.
func (f *FSM) applyRecord(index uint64, rec []byte) (record.Result, error) {
	switch record.KindOf(rec) {
	case record.KindTx:
		return f.applyTx(index, rec)
	case record.KindGuarded:
		return f.applyGuarded(index, rec)
	case record.KindIdempotent:
		i, err := record.DecodeIdempotent(rec)
		if err != nil {
			return record.Result{}, err
		}
		return f.idempotency.Do(&f.change, &i, func(rec []byte) (record.Result, error) { return f.applyRecord(index, rec) })
	}
	format := record.FormatOf(rec)
	if format > record.Format {
		return record.Result{}, unknownKind(rec)
	}
	f.format = max(f.format, format)
	return f.dispatch(index, rec)
}

// dispatch passes a record to its store.
func (f *FSM) dispatch(index uint64, rec []byte) (record.Result, error) {
	c, keys, vectors := &f.change, f.view.State, f.view.Vectors
	switch record.KindOf(rec) {
	case record.KindStatePut:
		return stage(keys, c, rec, record.DecodeStatePut, (*state.Store).Put)
	case record.KindStateDelete:
		return stage(keys, c, rec, record.DecodeStateDelete, (*state.Store).Delete)
	case record.KindStateCheck:
		return stage(keys, c, rec, record.DecodeStateCheck, (*state.Store).Check)
	case record.KindStateBatch:
		return stage(keys, c, rec, record.DecodeStateBatch, (*state.Store).Batch)
	case record.KindStateExpire:
		return stage(f, c, rec, record.DecodeStateExpire, (*FSM).expire)
	case record.KindStateAdd:
		return stage(keys, c, rec, record.DecodeStateAdd, (*state.Store).Add)
	case record.KindStateTouch:
		return stage(keys, c, rec, record.DecodeStateTouch, (*state.Store).Touch)
	case record.KindDocInsert:
		return stage(keys, c, rec, record.DecodeDocInsert, (*state.Store).Insert)
	case record.KindDocUpdate:
		return tryStage(keys, c, rec, record.DecodeDocUpdate, (*state.Store).Update)
	case record.KindDocPatch:
		return stage(keys, c, rec, record.DecodeDocPatch, (*state.Store).Patch)
	case record.KindDocDelete, record.KindVectorDeleteMatching:
		return f.deleteMatching(rec)
	case record.KindSelection:
		return f.selections.add(c, rec)
	case record.KindVectorCreate:
		return tryStage(vectors, c, rec, record.DecodeVectorCreate, (*vector.Store).Create)
	case record.KindVectorDrop:
		return tryStage(vectors, c, rec, record.DecodeVectorDrop, (*vector.Store).Drop)
	case record.KindVectorVacuum:
		return stage(vectors, c, rec, record.DecodeVectorVacuum, (*vector.Store).RequestVacuum)
	case record.KindVectorPut:
		return stage(vectors, c, rec, record.DecodeVectorPut, (*vector.Store).Put)
	case record.KindVectorUpdate:
		return tryStage(vectors, c, rec, record.DecodeVectorUpdate, (*vector.Store).Update)
	case record.KindVectorPatch:
		return tryStage(vectors, c, rec, record.DecodeVectorPatch, (*vector.Store).Patch)
	case record.KindVectorDelete:
		return stage(vectors, c, rec, record.DecodeVectorDelete, (*vector.Store).Delete)
	case record.KindVectorPutBatch, record.KindVectorPutTTLs:
		return stage(vectors, c, rec, record.DecodeVectorPutBatch, (*vector.Store).PutBatch)
	case record.KindVectorDeleteBatch:
		return stage(vectors, c, rec, record.DecodeVectorDeleteBatch, (*vector.Store).DeleteBatch)
	case record.KindSQLExec, record.KindSQLScript, record.KindSQLExpect:
		return f.view.SQL.Exec(c, index, rec)
	case record.KindSQLBegin:
		return f.sql.Table.Begin(c, index, rec)
	case record.KindSQLStep:
		return f.sql.Table.Step(c, index, rec)
	case record.KindSQLAdvance:
		return f.sql.Advance(c, index, rec)
	case record.KindChecksum:
		_, err := record.DecodeChecksum(rec)
		return record.Result{Kind: record.KindChecksum, Offset: c.Offset, Index: index}, err
	}
	return record.Result{}, unknownKind(rec)
}

func unknownKind(rec []byte) error {
	return fmt.Errorf("unknown record kind %d: a newer version wrote it", record.KindOf(rec))
}

// expire stages the removal of expired keys, and then of expired points.
func (f *FSM) expire(c *record.Change, x *record.StateExpire) record.Result {
	res := f.view.State.Expire(c, x)
	res.Count += f.view.Vectors.Expire(c, x.Max-res.Count)
	res.Offset = c.Offset
	return res
}

// stage decodes a record and applies it to a store. apply is a method expression, because
// with a method value the decoded record would escape to the heap.
func stage[S, R any](store S, c *record.Change, rec []byte, decode func([]byte) (R, error), apply func(S, *record.Change, *R) record.Result) (record.Result, error) {
	r, err := decode(rec)
	if err != nil {
		return record.Result{}, err
	}
	return apply(store, c, &r), nil
}

// tryStage is stage for an apply that can fail.
func tryStage[S, R any](store S, c *record.Change, rec []byte, decode func([]byte) (R, error), apply func(S, *record.Change, *R) (record.Result, error)) (record.Result, error) {
	r, err := decode(rec)
	if err != nil {
		return record.Result{}, err
	}
	return apply(store, c, &r)
}
