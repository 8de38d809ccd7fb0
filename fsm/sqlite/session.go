package sqlite

import (
	"context"
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// session is the state of the writing connection during a transaction that spans several log entries. It is
// used by one goroutine at a time.
type session struct {
	w     *writer
	guard diskGuard
	// shared is the common budget of all records if the session runs a single request that was too slow for
	// apply. Such a request ends as soon as one of its records is refused. For a client's transaction, the
	// field is nil.
	shared   *budget
	counters counters
	approved bool   // true if the steps run without cost limits
	steps    uint64 // how many steps have run
	excess   *Excess
	ended    bool
	effect   effect
	marks    []effect // the value of effect at each open savepoint
}

// begin hands w over to l, and resets the session to the state before the first step of l.
func (s *session) begin(w *writer, l *Lane) {
	*s = session{w: w, approved: l.approved, guard: diskGuard{w: w, lane: l}}
	if l.slowRequest {
		s.shared = w.recordBudget(rulesOf(l.step(0).Format))
	}
	w.detach(l.ctx)
}

// effect summarizes the changes that the steps of a transaction have made so far.
type effect struct {
	total   record.SQLTotal
	changes record.SQLChanges
}

// errUnrepeatable counts as an exceeded cost limit, so the log decides what becomes of the transaction; see Excess. A
// fatal error might instead stop all nodes at the same entry.
var errUnrepeatable = refuseAs(sqlite3.NOMEM, "the statement has failed, and the transaction could not be recovered")

// run executes one step of the transaction. A refused statement is reported in the Outcome. An error means
// that this machine has failed.
func (s *session) run(step *Step) (o Outcome, err error) {
	if s.approved && step.Op != record.StepExec { // For StepExec, writer.runAtomically lifts the limits itself.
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
		res.Fault, err = s.checkKeys(step.rules())
		res.Fault = nameValueLimit(res.Fault, step.rules())
	default:
		res.SQL = []record.SQLResult{{LastInsertID: s.counters.lastInsertID}}
		res.Fault, err = s.endAfter(s.savepoint(step))
	}
	if errors.Is(err, errRepeatDiffers) && step.rules().checksRepeats {
		res.Fault, err = errUnrepeatable, nil
	}
	if err == nil && step.rules().scheduled && exceedsCost(res.Fault) {
		if s.approved {
			return o, errCannotFollow(res.Fault)
		}
		res.Fault = withAdvice(res.Fault)
		s.excess = &Excess{Step: s.steps, Op: step.Op, Result: res}
	}
	s.steps++
	o.Result, o.fault = res.Append(nil), res.Fault
	o.Ended, o.Excess = s.ended, s.excess
	for i := range res.SQL {
		o.Types = append(o.Types, res.SQL[i].Types)
	}
	o.needed = s.shared != nil
	o.unchecked = s.w.keys.mayNeedLongCheck() && step.Op != record.StepCheck
	return o, err
}

// checkKeys checks the foreign keys of the transaction, and ends it if they are violated.
func (s *session) checkKeys(rules rules) (*fault.Error, error) {
	check := func() error {
		defer s.w.c.limitValues(rules)()
		return s.w.keys.check(rules, nil)
	}
	if err := recovering(check); !errors.Is(err, errUncounted) {
		return s.endAfter(err)
	}
	for i := range s.w.done {
		s.w.done[i].countsFirst = true
	}
	if err := s.w.reconnect(); err != nil {
		s.ended = true
		if c := s.w.c; !c.abandoned && c.host.IOErr == nil {
			return errUnrepeatable, nil // For example, the disk has filled up since the first run.
		}
		return nil, err
	}
	return s.endAfter(recovering(check))
}

// endAfter handles the error of an internal statement. If err is not nil, endAfter ends the transaction and
// converts err to a fault for the client. If err means that this machine has failed, it is returned as an
// error instead.
func (s *session) endAfter(err error) (*fault.Error, error) {
	if err == nil {
		return nil, nil
	}
	s.ended = true
	switch f, lost := s.w.c.classify(err); {
	case lost != nil:
		s.w.done = nil // The transaction has ended, so the new connection must not repeat its steps.
		return s.w.refusePanic(lost, false)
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
	keys, evidence := s.w.keys.keySettings, s.w.keys.evidence
	all, f, err := s.w.exec(operation{
		x: &x, rules: step.rules(), now: step.Time, seed: seed{step.Secret, step.Seed}, limits: step.Limits,
		counters: s.counters, shared: s.shared, open: s.shared == nil, approved: s.approved,
	})
	res := all.result(&x, f)
	if f != nil || err != nil {
		// A refused record also ends the transaction if it has changed the foreign key settings. Otherwise
		// nodes could diverge: a node that has to rebuild the transaction on a new connection reruns only
		// the successful records, and would lose the changed settings.
		s.ended = err != nil || s.shared != nil || s.w.aborted || ExceedsLimit(f) || s.w.keys.keySettings != keys
		s.w.keys.evidence = evidence
		return res, nil, err
	}
	s.counters = all.counters
	if s.shared != nil {
		return res, all.changes, nil
	}
	s.effect.total.Statements += all.total.Statements
	s.effect.total.RowsAffected += all.total.RowsAffected
	s.effect.changes.Add(all.changes)
	if f := checkNames(lengthOfAll(s.effect.changes.Tables), step.rules()); f != nil {
		res.Fault, s.ended = f, true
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
	if err := s.w.control(fmt.Sprintf("%s client%d", verb, step.Depth)); err != nil || step.Op != record.StepRollbackTo {
		return err
	}
	return s.w.reloadAfterRollback()
}

// query runs a read-only statement within the transaction, and returns the same errors as Reader.Query. If
// the statement breaks the connection and reconnecting does not succeed, query reports that to the given
// callback.
func (s *session) query(ctx context.Context, pool *Queries, q *Query, fail func(error)) (record.SQLResult, error) {
	if s.ended {
		return record.SQLResult{}, errAborted
	}
	c := s.w.c
	c.setCounters(s.counters)
	c.authorizer.querying, c.scratch.disk = true, s.w.usage
	r := Reader{readers: pool, c: c, borrowed: true}
	restoreMemory := s.w.limitQueryMemory()
	res, err := r.queryAt(ctx, q)
	restoreMemory()
	c.authorizer.querying, c.scratch.disk, c.scratch.refused = false, nil, nil
	// Only this node runs the query, so it must not affect the transaction. If an error, such as a full
	// disk, has ended the transaction, rebuild it on a new connection.
	if r.c == nil || c.host.IOErr != nil || c.host.IsDoomed() || c.db.GetAutocommit() {
		if err := s.w.reconnect(); err != nil {
			fail(err)
		}
		return res, err
	}
	c.host.ExpireModulePrograms()
	return res, err
}
