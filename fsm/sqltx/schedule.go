package sqltx

import (
	"iter"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// SQL outside a transaction runs only when the schedule of an entry gives it a turn. The leader writes that
// schedule after a rehearsal. See docs/decisions/0047-schedules.md.

// turnGraceMS is how long after its deadline a request may still wait for a turn while nobody holds the lock. The
// deadline limits the wait for other transactions, and may be as short as zero.
const turnGraceMS = 500

// turns is the part of the current entry's schedule that is still valid.
type turns struct {
	required bool   // the log has reached record.FormatScheduled
	after    uint64 // the index of the entry after which the leader rehearsed
	left     record.Schedule
}

// Rehearse returns the schedule for an entry that follows the last applied entry. e has its stamp and its records,
// and now is the store's time at e. Rehearse changes no data, and must be called between entries.
func (s *Scheduler) Rehearse(e *record.Entry, now int64, forecast Forecast) (schedule record.Schedule, err error) {
	if s.Table.holder != nil || s.db.Replaying() {
		return nil, nil
	}
	var rehearsal *sqlite.Rehearsal
	for r := range s.candidates(e.Records) {
		if !r.writes || s.answered(r) {
			continue
		}
		statements, malformed := r.statements()
		if !r.execs || malformed != nil { // a transaction is about to take the lock, or apply is about to fail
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
			Format: r.scheduledFormat(), Seed: r.seed(e.Stamp.Index),
		})
		if verdict != record.VerdictKept {
			undo()
		}
		schedule = append(schedule, record.Turn{Waiter: r.waiters[0], Verdict: verdict})
		if rehearsal.Full() {
			break
		}
	}
	if rehearsal == nil {
		return nil, nil
	}
	return schedule, rehearsal.End()
}

// A Forecast guesses whether another model than SQL will refuse an operation. Later guesses assume that the
// operation has taken effect, unless undo is called. A wrong guess delays the following requests by one entry.
type Forecast func(operation []byte) (doomed bool, undo func())

// candidates returns the waiting requests, and then the requests with SQL among records.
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
			if err != nil { // apply reports the error
				return
			}
			r.waiters = []uint64{r.Waiter}
			if !yield(r) {
				return
			}
		}
	}
}

// scheduledFormat returns the format by which a request runs in its turn. A request that was on its way while the
// last member was upgraded gets the same rules as the later requests.
func (r *request) scheduledFormat() uint64 { return max(r.Format, record.FormatScheduled) }

// seed returns the seed of the random numbers of a request that is rehearsed after the entry at index.
func (r *request) seed(index uint64) uint64 { return sqlite.Seed(index, r.waiters[0]) }

// BeginEntry is called before the requests of an entry. format is the format of the log so far.
func (s *Scheduler) BeginEntry(e *record.Entry, format uint64) {
	s.turns = turns{required: format >= record.FormatScheduled, after: e.Stamp.Index, left: e.Schedule}
}

// HasSchedule reports whether the current entry has turns left.
func (s *Scheduler) HasSchedule() bool { return len(s.turns.left) > 0 }

// DropSchedule ends the schedule of the current entry, because the database may not be in the state that the
// leader has rehearsed on. The remaining requests wait for the next entry.
func (s *Scheduler) DropSchedule() { s.turns.left = nil }

// hasTurn reports whether the schedule lets a request run next.
func (s *Scheduler) hasTurn(r *request) bool {
	if !s.turns.required || !r.execs {
		return true
	}
	return len(s.turns.left) > 0 && s.turns.left[0].Waiter == r.waiters[0] || s.answered(r)
}

// runTurn stages a request for which hasTurn is true.
func (s *Scheduler) runTurn(c *record.Change, index uint64, r *request) (res record.Result, complete bool, err error) {
	format := r.scheduledFormat()
	run := func(sql sqlite.Runner) { res, err = s.machine.Run(index, r.withFormat(format), sql) }
	if s.answered(r) {
		s.db.Decline(run)
		return res, true, err
	}
	verdict := s.turns.left[0].Verdict
	s.turns.left = s.turns.left[1:]
	if verdict == record.VerdictSlow {
		if reached := s.db.Decline(run); !reached || err != nil {
			return res, true, err
		}
		return res, false, s.Table.beginSlow(c, index, r.clone(), format)
	}
	run(s.db.Approved(r.seed(s.turns.after)))
	if kept := res.Fault == nil; kept != (verdict == record.VerdictKept) {
		s.DropSchedule()
	}
	return res, true, err
}

// Abort stages a record.SQLAbort. It has no effect if the slow request has ended.
func (s *Scheduler) Abort(c *record.Change, index uint64, rec []byte) (record.Result, error) {
	done := record.Result{Kind: record.KindSQLAbort, Offset: c.Offset}
	a, err := record.DecodeSQLAbort(rec)
	t := s.Table.slowRequest(a.Transaction)
	if err == nil && t == nil && c.Format >= record.FormatSQLLimits {
		if t = s.Table.open[a.Transaction]; t != nil {
			return done, s.Table.rollback(t)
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
