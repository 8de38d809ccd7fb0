package sqlite

import (
	"context"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// session is a transaction that spans entries, as the writing connection sees it. It is used by one
// goroutine at a time.
type session struct {
	w     *writer
	guard diskGuard
	// shared is the budget of all steps of a slow request, whose first refusal ends it. It is nil
	// for the transaction of a client.
	shared   *budget
	counters counters
	approved bool   // see Lane.approved
	steps    uint64 // how many steps have run
	excess   *Excess
	ended    bool
	effect   effect
	marks    []effect // at each savepoint
}

// effect is what the steps so far have changed.
type effect struct {
	total   record.SQLTotal
	changes record.SQLChanges
}

// run runs a step. An error is a local failure.
func (s *session) run(step *Step) (o Outcome, err error) {
	if s.approved && step.Op != record.StepExec { // the writer lifts the limits for a record
		defer s.w.liftLimits()()
	}
	s.w.trusted = s.w.trusted || step.Limits.Trusted
	res := record.Result{Kind: record.KindSQLExec}
	switch {
	case s.ended:
		res.Fault = errAborted
	case step.Op == record.StepExec:
		res, o.changes, err = s.exec(step)
	case step.Op == record.StepCheck:
		res.Fault, err = s.endAfter(recovering(func() error { return s.w.checkForeignKeys(step.Format) }))
	default:
		res.SQL = []record.SQLResult{{LastInsertID: s.counters.lastInsertID}}
		res.Fault, err = s.endAfter(s.savepoint(step))
	}
	if err == nil && step.Format >= record.FormatScheduled && exceedsCost(res.Fault) {
		if s.approved {
			return o, errCannotFollow(res.Fault)
		}
		res.Fault = withAdvice(res.Fault)
		s.excess = &Excess{Step: s.steps, Op: step.Op, Result: res}
	}
	s.steps++
	o.Result, o.Ended, o.Excess = res.Append(nil), s.ended, s.excess
	for i := range res.SQL {
		o.Types = append(o.Types, res.SQL[i].Types)
	}
	o.needed = s.shared != nil
	o.unchecked = s.w.keys.wereOff && step.Op != record.StepCheck
	return o, err
}

// endAfter ends the transaction after an error of an internal statement, if there is one, and
// returns it as a refusal or as a local failure.
func (s *session) endAfter(err error) (*fault.Error, error) {
	if err == nil {
		return nil, nil
	}
	s.ended = true
	switch f, lost := s.w.c.classify(err); {
	case lost != nil:
		s.w.done = nil // there is nothing to repeat
		return s.w.refusePanic(lost)
	case f != nil:
		return f, nil
	}
	return nil, err
}

func (s *session) exec(step *Step) (record.Result, *record.SQLChanges, error) {
	x, err := record.DecodeSQLExec(step.Exec)
	if err != nil {
		return record.Result{}, nil, err
	}
	keys := s.w.keys
	all, f, err := s.w.exec(operation{
		x: &x, format: step.Format, now: step.Time, seed: step.Seed, limits: step.Limits,
		counters: s.counters, shared: s.shared, open: s.shared == nil, approved: s.approved,
	})
	res := all.result(&x, f)
	if f != nil || err != nil {
		// A refused record is not repeated on a new connection, so it must leave no setting behind.
		s.ended = err != nil || s.shared != nil || s.w.aborted || ExceedsLimit(f) || s.w.keys != keys
		return res, nil, err
	}
	s.counters = all.counters
	if s.shared != nil {
		return res, all.changes, nil
	}
	s.effect.total.Statements += all.total.Statements
	s.effect.total.RowsAffected += all.total.RowsAffected
	s.effect.changes.Add(all.changes)
	if lengthOfAll(s.effect.changes.Tables) > maxNameBytes {
		res.Fault, s.ended = errNames, true
	}
	return res, nil, nil
}

func (s *session) savepoint(step *Step) error {
	verb := "SAVEPOINT"
	switch step.Op {
	case record.StepRelease:
		verb, s.marks = "RELEASE", s.marks[:step.Depth]
	case record.StepRollbackTo:
		verb, s.marks, s.effect = "ROLLBACK TO", s.marks[:step.Depth+1], s.marks[step.Depth]
	default:
		s.marks = append(s.marks, s.effect)
	}
	return s.w.control(fmt.Sprintf("%s client%d", verb, step.Depth))
}

// query runs a read-only statement. Its errors are those of Reader.Query. If the session cannot go on
// afterwards, it calls fail.
func (s *session) query(ctx context.Context, pool *readers, q *Query, fail func(error)) (record.SQLResult, error) {
	if s.ended {
		return record.SQLResult{}, errAborted
	}
	c := s.w.c
	c.setCounters(s.counters)
	c.authorizer.querying, c.scratch.checkSpace = true, s.w.location.checkSpace
	r := Reader{readers: pool, c: c, borrowed: true}
	res, err := r.queryAt(ctx, q)
	c.authorizer.querying, c.scratch.checkSpace, c.scratch.refused = false, nil, nil
	// Only this node runs the query, so it must leave no trace. An error, such as a full disk,
	// may have ended the transaction.
	if r.c == nil || c.host.ioErr != nil || c.host.isDoomed() || c.db.GetAutocommit() {
		if err := s.w.reconnect(); err != nil {
			fail(err)
		}
		return res, err
	}
	c.host.unseed()
	return res, err
}
