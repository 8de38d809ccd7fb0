package sqlite

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The methods in this file hand the writing connection to a Lane, which runs SQL in the background, and
// take it back. They are called by the applying goroutine.
//
// A Lane is not started while the store replays entries that the database file already contains. SQLite
// commits nothing while a Lane is open, so a file that contains a later entry also contains the outcome of
// the Lane's transaction.

// Refusals of statements in transactions that do not hold the write lock.
var (
	ErrOutdated = refuseAs(sqlite3.BUSY_SNAPSHOT,
		"database is locked: the database has changed since the transaction read it: roll back, and begin again")
	ErrReadOnly = refuseAs(sqlite3.READONLY, "the transaction was begun with the mode \"read\"")
)

// ErrNoSavepoint returns the refusal of an unknown savepoint.
func ErrNoSavepoint(name string) *fault.Error { return refuse("no such savepoint: %s", name) }

// OpenLane returns a Lane that runs the given steps in the background, once the current entry has been
// applied. The steps belong either to a client's transaction or to a single slow request. No Runner may run
// SQL until the Lane has been committed or rolled back.
func (s *Store) OpenLane(steps []Step, slowRequest bool) *Lane {
	s.lane = newLane(s.Queries, steps)
	s.lane.slowRequest = slowRequest
	return s.lane
}

// StartLane starts the background goroutine of a Lane that was opened but is not running yet. It is called
// between entries.
func (s *Store) StartLane() error {
	if s.lane == nil || s.lane.done != nil || s.replayUntil != 0 {
		return nil
	}
	if s.w == nil {
		if err := s.open(); err != nil {
			return s.fatal(err)
		}
	}
	s.lane.start(s.w, s.WAL)
	return nil
}

// ReopenLane rolls back the statements that a client's transaction has run so far, and returns a new Lane
// that runs the given steps from the beginning.
func (s *Store) ReopenLane(steps []Step) (*Lane, error) {
	// A new Lane normally starts only after the current entry, which may be using the writing connection.
	// If the old Lane was already running, the entry cannot have used that connection, so the new Lane can
	// start at once.
	started := s.lane.done != nil
	err := s.RollbackLane()
	l := s.OpenLane(steps, false)
	if err == nil && started {
		err = s.StartLane()
	}
	return l, err
}

// longestRoomPause is the maximum backoff between attempts to run a committed statement while the disk is
// full.
const longestRoomPause = 30 * time.Second

// joinLane waits until the Lane has run all of its steps, and closes it. The Lane's changes become part of
// the current entry's SQLite transaction. The returned session is nil during a replay, in which the Lane is
// never started.
func (s *Store) joinLane() (*session, []Outcome, error) {
	// Admit no more SQL to this entry. Interrupting a later record would roll back the whole SQLite
	// transaction, and all the background work would have to be repeated.
	s.entry.steps = quickSteps + 1
	if s.lane.done != nil {
		if err := s.lane.finish(s.waits.context()); err != nil {
			return nil, nil, err
		}
	}
	if err := s.overcomeExcess(); err != nil {
		return nil, nil, err
	}
	l := s.lane
	session, err := s.closeLane()
	if s.laneTime >= longLane {
		s.longLaneTime.Add(int64(s.laneTime))
	}
	return session, l.outcomes, err
}

// longLane is the running time from which a Lane counts towards BackgroundTime. Shorter transactions are too common
// to take snapshots for.
const longLane = 100 * time.Millisecond

// BackgroundTime returns the total running time of the long statements and transactions that have been completed in
// the background. A node that replays the log has to wait for them. It is safe for concurrent use.
func (s *Store) BackgroundTime() time.Duration { return time.Duration(s.longLaneTime.Load()) }

// overcomeExcess handles a transaction that is committed in the log, but has exceeded a cost limit on this
// node. It runs the transaction again without cost limits. If the disk is too full for that, it retries
// with backoff. The Reclaimer cannot work meanwhile, so each attempt returns the space of the WAL itself.
func (s *Store) overcomeExcess() error {
	for pause := time.Duration(0); s.lane.Progress().Excess != nil; pause = min(2*pause+time.Second, longestRoomPause) {
		if err := s.awaitMoreRoom(pause); err != nil {
			return err
		}
		if err := s.rerunApproved(); err != nil {
			return err
		}
	}
	return nil
}

// closeLane closes the lane, if there is one. It returns the session, if the lane was started.
func (s *Store) closeLane() (*session, error) {
	l := s.lane
	s.lane = nil
	if l == nil {
		return nil, nil
	}
	session := l.close()
	s.laneTime = l.Progress().Took
	if err := l.failure(); !errors.Is(err, ErrLaneClosed) {
		return nil, s.fatal(err)
	}
	return session, nil
}

// CommitLane stages the commit of a client's transaction, and emits one event if the transaction has run
// any statement. If the commit is refused, the transaction is rolled back.
func (s *Store) CommitLane(c *record.Change, index uint64) (*fault.Error, error) {
	steps := s.lane.steps
	var chain uint64
	for i := range steps {
		chain = record.Chain(chain, []byte{byte(steps[i].Op)}, steps[i].Exec)
	}
	if !slices.ContainsFunc(steps, func(s Step) bool { return s.Op == record.StepExec }) {
		return nil, s.RollbackLane()
	}
	if steps[len(steps)-1].Op != record.StepCheck {
		s.lane.Add(Step{Op: record.StepCheck, Format: c.Format})
	}
	session, outcomes, err := s.joinLane()
	if err != nil {
		return nil, err
	}
	id := binary.LittleEndian.AppendUint64(nil, chain)
	res, err := s.stage(c, index, id, nil, func(uint64) (record.Result, *record.SQLChanges, error) {
		check, err := record.DecodeResult(outcomes[len(outcomes)-1].Result)
		res := record.Result{Kind: record.KindSQLScript, Fault: check.Fault, SQLTotal: session.effect.total}
		return res, &session.effect.changes, errors.Join(err, session.end(check.Fault == nil))
	})
	return res.Fault, err
}

// CompleteLane finishes a single request whose SQL runs in the background. It waits for that SQL, and then
// passes the given callback a Runner that returns the SQL's results in order. The changes are rolled back
// unless the callback returns true.
func (s *Store) CompleteLane(apply func(Runner) (keep bool)) error {
	session, outcomes, err := s.joinLane()
	if err != nil {
		return err
	}
	keep := apply(Runner{s: s, joined: true, outcomes: outcomes})
	if session == nil {
		return nil
	}
	return s.fatal(session.end(keep))
}

// end hands the writing connection back to the applying goroutine, and rolls the transaction back unless
// keep is true.
func (s *session) end(keep bool) error {
	if err := s.w.attach(keep); err != nil || keep {
		return err
	}
	return s.guard.shrinkWAL()
}

// RollbackLane rolls back the transaction that is running in the background, if there is one, and closes its
// Lane. It does not wait for the remaining steps.
func (s *Store) RollbackLane() error {
	session, err := s.closeLane()
	if session == nil {
		return err
	}
	return s.fatal(session.end(false))
}

// DiscardLane is like RollbackLane, but succeeds even if the lane has failed.
func (s *Store) DiscardLane() error {
	l := s.lane
	s.lane = nil
	if l == nil || l.close() == nil {
		return nil
	}
	s.w.done = nil
	if err := s.w.reconnect(); err != nil {
		return s.fatal(err)
	}
	return s.fatal(s.w.attach(false))
}
