package sqlite

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// What a statement costs in steps, pages and memory depends on the caches of a connection and on the version of
// the engine. From record.FormatScheduled on, a limit on those costs therefore never decides a result by itself.
// A record runs in one of two ways:
//
//   - Measured, in the leader's trial run (see Rehearsal) or in the background (see Lane). If it exceeds a
//     limit, the node may propose to end the request, but it keeps no result of its own.
//   - Approved, once the log says that some node has run it within the limits. The limits are then lifted.
//
// See docs/decisions/0047-schedules.md.

// exceedsCost reports whether f may have been caused by a cost limit, which another node might not have
// reached.
func exceedsCost(f *fault.Error) bool {
	return f != nil && ExceedsLimit(f) && f.SQLiteCode != "SQLITE_TOOBIG"
}

// errCannotFollow returns the fatal error for a record that another node has run successfully, but that
// exceeds this node's resources.
func errCannotFollow(f *fault.Error) error {
	return fmt.Errorf("this node cannot run a statement that another node has run: %s", f.Message)
}

// liftLimits removes the cost limits of the connection, and doubles its heap and stack, until restore is
// called. The engine must be idle.
func (w *writer) liftLimits() (restore func()) {
	c := w.c
	w.approved, c.scratch.unlimited = true, true
	c.host.SetHeapLimit(writerSpace)
	restoreStack := c.host.UseStackReserve()
	return func() {
		restoreStack()
		w.approved, c.scratch.unlimited = false, false
		if !c.abandoned {
			c.host.SetHeapLimit(writerMemory)
		}
	}
}

// Approved returns a Runner without cost limits. It is used for a request that is known to be cheap,
// because the leader has already run it on trial, with the same random seed and on the same data.
func (s *Store) Approved(seed uint64) Runner { return Runner{s: s, approved: true, seed: seed} }

// Decline calls the function apply with a Runner that refuses all SQL without running it. It reports
// whether that function has tried to execute any SQL.
func (s *Store) Decline(apply func(Runner)) (reached bool) {
	apply(Runner{s: s, declined: &reached})
	return reached
}

// rerunApproved handles background SQL that has exceeded a cost limit on this node, although the log says
// that it succeeded on another node. It rolls the SQL back, runs it again in the background without limits,
// and waits for it to finish. If the SQL has lacked disk space, the WAL returns its space first.
func (s *Store) rerunApproved() error {
	exceeded := s.lane
	s.log.Info("SQL has exceeded a limit here but not on the node that decided, so it runs again without limits",
		"limit", exceeded.Progress().Excess.Result.Fault.Message)
	if err := s.RollbackLane(); err != nil {
		return err
	}
	if exceeded.Progress().Excess.LacksRoom() {
		if exceeded.approved {
			// Even the reserve was too small. No transaction can end and release its Pin while apply waits here.
			s.Queries.revokePins()
		}
		if err := s.WAL.empty(s.w); err != nil {
			return s.fatal(err)
		}
	}
	s.OpenLane(exceeded.steps, exceeded.slowRequest).approved = true
	if err := s.StartLane(); err != nil {
		return err
	}
	return s.lane.finish(s.waits.context())
}

// AbortLane rolls back the request that is running in the background, without waiting for it to finish. The
// returned Runner supplies the results of the request's records. Record number a.Step gets the result
// a.Refusal. Earlier records get empty placeholder results, which no client sees.
func (s *Store) AbortLane(a *record.SQLAbort) (Runner, error) {
	if a.Step >= uint64(len(s.lane.steps)) {
		return Runner{}, corrupt("an abort names a step that the request does not have")
	}
	passed := record.Result{Kind: record.KindSQLExec}
	outcomes := make([]Outcome, a.Step, a.Step+1)
	for i := range outcomes {
		outcomes[i] = Outcome{Result: passed.Append(nil), changes: &record.SQLChanges{}}
	}
	outcomes = append(outcomes, Outcome{Result: a.Refusal})
	return Runner{s: s, joined: true, outcomes: outcomes}, s.RollbackLane()
}
