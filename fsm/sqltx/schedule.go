package sqltx

import (
	"iter"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// SQL outside a transaction runs only when it has a turn, that is, when it is next in the schedule of a log
// entry. The leader writes that schedule after a rehearsal, in which it runs the SQL and rolls it back. See
// docs/decisions/0047-schedules.md.

// turnGraceMS is how long past its deadline a request is allowed to wait for the leader to schedule it,
// while the write lock is free. The deadline is only meant to limit the wait for other transactions.
// Without this grace period, a request that allows no waiting could time out although nobody holds the
// lock.
const turnGraceMS = 500

// scheduleCursor tracks the progress through the current entry's schedule. The schedule is the leader's list of
// the SQL requests to run in that entry.
type scheduleCursor struct {
	required bool   // true once the log has reached record.FormatScheduled
	after    uint64 // the index of the leader's last applied entry when it made the schedule
	left     record.Schedule
}

// Rehearse runs the pending SQL and rolls it back, to find out which requests can run in e. It returns these
// requests as a schedule. e must be the entry that will follow the last applied entry, and e.Stamp and
// e.Records must be set. The parameter now is the store's time at e. Rehearse changes no data, and must be
// called between entries.
func (s *Scheduler) Rehearse(e *record.Entry, now int64, forecast Forecast) (schedule record.Schedule, err error) {
	if s.Table.holder != nil || s.db.Queries.Replaying() {
		return nil, nil
	}
	var rehearsal *sqlite.Rehearsal
	for r := range s.candidates(e.Records) {
		if !r.writes || s.answered(r) {
			continue
		}
		statements, malformed := r.statements()
		// Schedule no further requests if r belongs to a client's transaction, which is about to take the
		// write lock, or if r is malformed, which will make apply fail.
		if !r.execs || malformed != nil {
			break
		}
		if rehearsal == nil {
			if rehearsal, err = s.db.Rehearse(now); err != nil {
				return nil, err
			}
		}
		doomed, undo := forecast(r.Operation)
		verdict := rehearsal.Run(&sqlite.Request{
			Records: statements, InTx: record.KindOf(r.Operation) == record.KindTx, Doomed: doomed,
			Format: r.scheduledFormat(), Seed: r.seed(e.Stamp.Index), Secret: e.Secret,
		})
		if verdict != record.VerdictKept {
			undo()
		}
		schedule = append(schedule, record.ScheduledRequest{Waiter: r.waiters[0], Verdict: verdict})
		if rehearsal.Full() {
			break
		}
	}
	if rehearsal == nil {
		return nil, nil
	}
	return schedule, rehearsal.End()
}

// A Forecast predicts whether the non-SQL part of operation will be refused. Later predictions assume that
// the operation has taken effect, unless undo is called. A wrong prediction only delays the following
// requests by one entry.
type Forecast func(operation []byte) (doomed bool, undo func())

// candidates yields the requests that the leader can schedule: first the requests in the queue, and then
// the SQL requests in the given records.
func (s *Scheduler) candidates(records [][]byte) iter.Seq[*request] {
	return func(yield func(*request) bool) {
		for _, r := range s.queue.waiting {
			if !yield(r) {
				return
			}
		}
		for _, rec := range records {
			if record.KindOf(rec) != record.KindQueued {
				continue
			}
			r, err := parseRequest(rec)
			if err != nil { // Apply reports the error later.
				return
			}
			r.waiters = []uint64{r.Waiter}
			if !yield(r) {
				return
			}
		}
	}
}

// scheduledFormat returns the record format under which r runs when the leader has scheduled it. The result
// is at least record.FormatScheduled, so that a request that was proposed just before the cluster finished
// its upgrade follows the same rules as later requests.
func (r *request) scheduledFormat() uint64 { return max(r.Format, record.FormatScheduled) }

// seed returns the random seed for r, which is the same in the leader's trial run and in apply. index is
// the leader's last applied entry at the time of the trial run.
func (r *request) seed(index uint64) uint64 { return sqlite.Seed(index, r.waiters[0]) }

// BeginEntry is called before the requests of an entry. format is the format of the log so far.
func (s *Scheduler) BeginEntry(e *record.Entry, format uint64) {
	s.cursor = scheduleCursor{required: format >= record.FormatScheduled, after: e.Stamp.Index, left: e.Schedule}
}

// HasSchedule reports whether the current entry's schedule still lists requests to run.
func (s *Scheduler) HasSchedule() bool { return len(s.cursor.left) > 0 }

// DropSchedule discards the rest of the current entry's schedule. It is called when the database may differ
// from the state for which the leader made the schedule. The remaining requests wait for the next entry.
func (s *Scheduler) DropSchedule() { s.cursor.left = nil }

// hasTurn reports whether r is allowed to run now according to the schedule, the leader's list of the SQL
// requests to run in the current entry.
func (s *Scheduler) hasTurn(r *request) bool {
	if !s.cursor.required || !r.execs {
		return true
	}
	return len(s.cursor.left) > 0 && s.cursor.left[0].Waiter == r.waiters[0] || s.answered(r)
}

// runTurn applies r, or starts it in the background if the leader has found it slow. hasTurn must be true
// for r.
func (s *Scheduler) runTurn(c *record.Change, index uint64, r *request) (res record.Result, complete bool, err error) {
	format := r.scheduledFormat()
	run := func(sql sqlite.Runner) { res, err = s.machine.Run(index, r.withFormat(format), sql) }
	if s.answered(r) {
		s.db.Decline(run)
		return res, true, err
	}
	verdict := s.cursor.left[0].Verdict
	s.cursor.left = s.cursor.left[1:]
	diverged := s.diverged()
	if verdict == record.VerdictSlow {
		reached := s.db.Decline(run)
		if diverged {
			reached = s.Audit.Ended[s.Table.nextID(c, index)]
		}
		if !reached || err != nil {
			return res, true, err
		}
		return res, false, s.Table.beginSlow(c, index, r.clone(), format)
	}
	run(s.db.Approved(r.seed(s.cursor.after)))
	if kept := res.Fault == nil; kept == (verdict == record.VerdictKept) {
		return res, true, err
	}
	if diverged {
		s.Audit.Unpredicted = true
	} else {
		s.DropSchedule()
	}
	return res, true, err
}

// diverged reports whether this is a restore whose data is known to differ from the original cluster's data.
func (s *Scheduler) diverged() bool { return s.Audit != nil && s.Audit.Diverged }

// missedTurn returns nil unless the data has diverged. It then returns the waiting request that is next in the
// schedule, wherever it is in the queue. The cluster has run that request, so no later schedule will list it.
func (s *Scheduler) missedTurn() *request {
	if !s.diverged() || !s.HasSchedule() {
		return nil
	}
	return s.queue.find(func(r *request) bool { return r.waiters[0] == s.cursor.left[0].Waiter })
}

// clearWayForSchedule rolls back a transaction that holds the write lock only because the data has diverged. The
// leader schedules requests only while the lock is free, so the cluster must have refused that transaction's writes.
func (s *Scheduler) clearWayForSchedule() error {
	t := s.Table.holder
	if t == nil || t.request != nil || s.missedTurn() == nil {
		return nil
	}
	s.Audit.Unpredicted = true
	return s.Table.rollback(t)
}

// Abort stages a record.SQLAbort, which stops a request that is running in the background. From
// record.FormatSQLLimits on, the record can also roll back a client's transaction. It has no effect if the
// request or transaction has already ended.
func (s *Scheduler) Abort(c *record.Change, index uint64, rec []byte) (record.Result, error) {
	done := record.Result{Kind: record.KindSQLAbort, Offset: c.Offset}
	a, err := record.DecodeSQLAbort(rec)
	t := s.Table.slowRequest(a.Transaction)
	if err == nil && t == nil && c.Format >= record.FormatSQLLimits {
		if t = s.Table.open[a.Transaction]; t != nil {
			return done, s.Table.abort(t, t.failedStep(&a))
		}
		done.Fault = ErrEnded
	}
	if err != nil || t == nil {
		return done, err
	}
	sql, err := s.db.AbortLane(&a)
	if err != nil {
		return done, err
	}
	res, err := s.machine.Run(index, t.request.withFormat(t.format), sql)
	s.Table.remove(t)
	s.Waiters.stage(c, t.request.waiters, res)
	return done, err
}
