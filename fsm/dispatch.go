package fsm

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

// applyRequest stages one record of the entry at index, or passes it to the SQL scheduler.
func (f *FSM) applyRequest(index uint64, rec []byte) (record.Result, error) {
	r, err := record.Unwrap(rec)
	switch {
	case err != nil:
		return record.Result{}, err
	case r.Waiter != 0:
		f.format = max(f.format, record.FormatQueued)
		// f.format is normally raised when a request runs. That would be too late for a request in
		// record.FormatScheduled or newer. Such a request runs only after the leader has listed it in a
		// record.Schedule, and the leader does that only once f.format has reached record.FormatScheduled.
		if r.Format >= record.FormatScheduled {
			f.format = max(f.format, r.Format)
		}
		return f.sql.Submit(&f.change, index, r)
	case f.sql.Locked() && record.HasSQL(r.Operation):
		return record.Result{Kind: record.KindQueued, Offset: f.change.Offset, Fault: sqltx.ErrLocked}, nil
	// This request has SQL but no record.Queued wrapper, so it bypasses the SQL queue. The leader chose the
	// queued requests for this entry by measuring them in a trial run, which did not include this request.
	// This request can change the data and invalidate the measurements, so the remaining queued requests must
	// wait for the next entry.
	case f.sql.HasSchedule() && record.HasSQL(r.Operation):
		f.sql.DropSchedule()
	}
	s := staging{f: f, index: index, sql: f.db.Runner()}
	return s.request(&r)
}

// staging holds the context for staging one request. To stage a request is to apply it without making the
// changes visible yet. Errors returned by its methods are fatal; a refused request is reported in the
// Result instead.
type staging struct {
	f     *FSM
	index uint64 // the log index of the entry
	sql   sqlite.Runner
}

// request stages r according to its record format. If a result is already stored under the idempotency key
// of r, it returns that result instead.
func (s *staging) request(r *record.Request) (res record.Result, err error) {
	f, c := s.f, &s.f.change
	c.BeginRecord(r.Format)
	c.SQLLimits = r.SQLLimits
	defer f.meters.measure(r.Body, c, &s.sql)()
	f.format = max(f.format, r.Format)
	if err := f.queries.Begin(c, r.Plan); err != nil {
		return record.Result{}, err
	}
	events := len(c.Events)
	if r.Key == nil {
		res, err = s.guarded(r)
	} else {
		res, err = f.idempotency.Do(c, r.Idempotent(), func() (record.Result, error) { return s.guarded(r) })
	}
	if r.Format >= record.FormatAtomicEvents && len(c.Events) > events+1 && record.NeedsVersion(r.Operation) {
		// Mark the events of an atomic operation as one transaction. NeedsVersion serves as the test for
		// atomicity, because it is true only for atomic operations. r.Format alone cannot tell, because it is
		// also set for a non-atomic operation to which access rules apply.
		c.Join(events)
	}
	return res, err
}

// guarded stages the operation of r, subject to the access rules of r. It passes the rules to the stores in
// Change.Guard.
func (s *staging) guarded(r *record.Request) (record.Result, error) {
	if r.Rules == nil {
		return s.operation(r.Operation)
	}
	g, err := newGuard(r.Rules, r.Format)
	if err != nil {
		return record.Result{}, err
	}
	s.f.format = max(s.f.format, record.FormatOf(r.Keyed))
	s.f.change.Guard = g
	defer func() { s.f.change.Guard = nil }()
	return s.operation(r.Operation)
}

// operation stages rec or, if rec is a transaction, the records that it contains. It raises f.format, the
// newest record format seen so far, for each record that it runs. Records that a refused transaction never
// reaches do not count.
func (s *staging) operation(rec []byte) (record.Result, error) {
	if record.KindOf(rec) == record.KindTx {
		return s.transaction(rec)
	}
	format := record.FormatOf(rec)
	if format > record.Format {
		return record.Result{}, unknownKind(rec)
	}
	s.f.format = max(s.f.format, format)
	return s.dispatch(rec)
}

// dispatch passes a record to its store.
func (s *staging) dispatch(rec []byte) (record.Result, error) {
	f, c, index := s.f, &s.f.change, s.index
	keys, vectors := f.view.State, f.view.Vectors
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
		return stage(f, c, rec, record.DecodeStateExpire, expire)
	case record.KindStateAdd:
		return stage(keys, c, rec, record.DecodeStateAdd, (*state.Store).Add)
	case record.KindStateTouch:
		return stage(keys, c, rec, record.DecodeStateTouch, (*state.Store).Touch)
	case record.KindDocInsert:
		return stage(keys, c, rec, record.DecodeDocInsert, (*state.Store).Insert)
	case record.KindDocIndex:
		return stage(keys, c, rec, record.DecodeDocIndex, (*state.Store).ChangeIndex)
	case record.KindDocPatch:
		return stage(keys, c, rec, record.DecodeDocPatch, (*state.Store).Patch)
	case record.KindDocUpdate, record.KindDocDelete, record.KindVectorDeleteMatching:
		return f.queries.Apply(c, keys, vectors, rec)
	case record.KindSelection:
		_, err := record.DecodeSelection(rec)
		return record.Result{Kind: record.KindSelection, Offset: c.Offset}, err
	case record.KindSQLExec, record.KindSQLScript, record.KindSQLExpect:
		return s.sql.Exec(c, index, rec)
	case record.KindSQLBegin:
		return f.sql.Table.Begin(c, index, rec)
	case record.KindSQLStep:
		return f.sql.Table.Step(c, index, rec)
	case record.KindSQLAdvance:
		return f.sql.Advance(c, index, rec)
	case record.KindSQLAbort:
		return f.sql.Abort(c, index, rec)
	case record.KindBounds:
		return stage(f, c, rec, record.DecodeBounds, setBounds)
	case record.KindNoop:
		_, err := record.DecodeNoop(rec)
		return record.Result{Kind: record.KindNoop, Offset: c.Offset}, err
	case record.KindChecksum:
		return f.checksums.request(c, index, rec)
	}
	return dispatchVector(vectors, c, rec)
}

// dispatchVector passes rec to the vector store.
func dispatchVector(vectors *vector.Store, c *record.Change, rec []byte) (record.Result, error) {
	switch record.KindOf(rec) {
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
	case record.KindVectorPutAll:
		return stage(vectors, c, rec, record.DecodeVectorPutAll, (*vector.Store).PutAll)
	case record.KindVectorDeleteBatch:
		return stage(vectors, c, rec, record.DecodeVectorDeleteBatch, (*vector.Store).DeleteBatch)
	}
	return record.Result{}, unknownKind(rec)
}

func unknownKind(rec []byte) error {
	return fmt.Errorf("unknown record kind %d: a newer version wrote it", record.KindOf(rec))
}

// expire stages the removal of expired keys, and then of expired points.
func expire(f *FSM, c *record.Change, x *record.StateExpire) record.Result {
	res := f.view.State.Expire(c, x)
	res.Count += f.view.Vectors.Expire(c, x.Max-res.Count)
	res.Offset = c.Offset
	return res
}

// stage decodes a record and applies it to a store. Callers pass a method expression as the parameter
// apply, because a method value would make the decoded record escape to the heap.
func stage[S, R any](
	store S, c *record.Change, rec []byte,
	decode func([]byte) (R, error), apply func(S, *record.Change, *R) record.Result,
) (record.Result, error) {
	r, err := decode(rec)
	if err != nil {
		return record.Result{}, err
	}
	return apply(store, c, &r), nil
}

// tryStage is like stage, but takes an apply function that can return an error.
func tryStage[S, R any](
	store S, c *record.Change, rec []byte,
	decode func([]byte) (R, error), apply func(S, *record.Change, *R) (record.Result, error),
) (record.Result, error) {
	r, err := decode(rec)
	if err != nil {
		return record.Result{}, err
	}
	return apply(store, c, &r)
}
