// Package sqltx decides who writes to the SQL database. It holds the open transactions, the write
// lock, and the queue of requests that wait for it. All of that is replicated state, so a
// transaction continues on any node. See docs/decisions/0020-transactions.md.
//
//	scheduler.go    requests: running them at once, later, or in the background
//	schedule.go     the leader's rehearsal, and the turns that it gives to requests
//	legacy.go       requests in logs without schedules
//	legacyaudit.go  comparing a restore of such a log with the leader's decisions
//	queue.go        the requests that wait
//	table.go        the transactions
//	history.go      the steps of a transaction
//	secrets.go      the inputs of the steps' random numbers
//	drafts.go       steps that a node runs before they are in the log
//	handle.go       the results and queries of a transaction, on the node that serves its client
//	aborted.go      the failed steps of transactions that have just been rolled back
//	limits.go       the timeouts that clients set
//	agenda.go       what the leader has to propose
//	waiters.go      results that arrive after the entry of their request
//	contention.go   the requests that take the write lock, for finding those of dead nodes
//	pause.go        holding new transactions back while a node restarts its WAL
//	frozen.go       snapshots
package sqltx

import (
	"cmp"
	"errors"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

var (
	// ErrLocked refuses a request that finds the write lock taken and cannot wait for it, because the
	// request is not wrapped in a record.Queued.
	ErrLocked = fault.New(fault.Overloaded, "another request is writing to the SQL database")
	// IsUnsettled, IsWithdrawn and IsLockTimeout recognize their errors by the messages, which therefore must not
	// change.
	errUnsettled = fault.New(fault.Overloaded,
		"the commit has arrived while a statement of the transaction was running")
	errWithdrawn = fault.New(fault.Overloaded, "the request was withdrawn from the queue for the SQL write lock")
	errQueueFull = fault.New(fault.Overloaded, "too many requests wait to write to the SQL database")
	// ErrLockTimeout refuses a request that has waited for the write lock for as long as it may.
	ErrLockTimeout = &fault.Error{
		Code: fault.Overloaded, SQLiteCode: "SQLITE_BUSY",
		Message: "database is locked: other transactions have held the SQL database " +
			"for longer than busy_timeout or REQUEST_TIMEOUT_SECS",
	}
)

// IsUnsettled reports whether a commit was refused because the proposing node had not yet run all steps of
// the transaction within the limits. The transaction is still open.
func IsUnsettled(res *record.Result) bool {
	return res.Fault != nil && res.Kind == record.KindQueued && res.Fault.Message == errUnsettled.Message
}

// IsWithdrawn reports whether an attempt has left the queue because of a record.SQLAdvance. It has had no effect.
func IsWithdrawn(res *record.Result) bool {
	return res.Fault != nil && res.Kind == record.KindQueued && res.Fault.Message == errWithdrawn.Message
}

// IsLockTimeout reports whether a request was refused because it had waited too long for the lock.
func IsLockTimeout(res *record.Result) bool {
	return res.Fault != nil && res.Fault.Message == ErrLockTimeout.Message
}

// Machine is the interface through which a Scheduler calls back into the state machine.
type Machine interface {
	// Run stages r, and executes its SQL with the given Runner. An error is fatal.
	Run(index uint64, r *record.Request, sql sqlite.Runner) (record.Result, error)
	// Answered reports whether Run would only return the stored result of an idempotency key.
	Answered(*record.Idempotent) bool
	// View calls f with the index of the last visible entry. No further entry becomes visible until f
	// returns. It is safe for concurrent use.
	View(f func(index uint64))
}

// Scheduler runs the requests that contain SQL. Its methods, except Handle, must be called by
// the applying goroutine, and their errors are fatal.
type Scheduler struct {
	Table   *Table
	Waiters *Waiters
	Audit   *Audit // nil except in a restore

	machine Machine
	db      *sqlite.Store
	queue   queue
	cursor  scheduleCursor
	// timedOut is Contention.TimedOut. It is local to this node.
	timedOut []uint64
}

// New returns a Scheduler without transactions.
func New(machine Machine, db *sqlite.Store) *Scheduler {
	return &Scheduler{Table: newTable(db), Waiters: newWaiters(), machine: machine, db: db}
}

// Locked reports whether SQL outside a transaction must wait.
func (s *Scheduler) Locked() bool { return s.Table.holder != nil || s.db.EntryIsFull() }

// FollowFormat passes the log's record format to sqlite.Store.FollowFormat, which decides whether a new
// database file uses auto-vacuum. All nodes must decide alike. If the transaction that holds the write lock
// began before record.FormatScheduled, other nodes may already be running it in a file without auto-vacuum.
// In that case FollowFormat passes an older format, which disables auto-vacuum here too.
func (s *Scheduler) FollowFormat(format uint64) error {
	if t := s.Table.holder; t != nil && t.format == 0 {
		format = min(format, sqlite.FormatShrinkingFile-1)
	}
	return s.db.FollowFormat(format)
}

// Submit applies a request that is wrapped in a record.Queued. If the request has to wait for the write
// lock or runs in the background, the result has the kind record.KindQueued, and s.Waiters delivers the
// final result later.
func (s *Scheduler) Submit(c *record.Change, index uint64, parts record.Request) (record.Result, error) {
	r, err := newRequest(parts)
	if err != nil {
		return record.Result{}, err
	}
	if err := s.Audit.checkStep(c, r); err != nil {
		return record.Result{}, err
	}
	r.waiters, r.deadline = []uint64{r.Waiter}, c.Time+r.WaitMS
	s.cursor.required = s.cursor.required || r.Format >= record.FormatScheduled
	pending := record.Result{Kind: record.KindQueued, Offset: c.Offset}
	if t := s.holderOf(r); t != nil {
		if !r.Progress.After.IsZero() && !s.answered(r) {
			if res, decided, err := s.Table.resume(c, index, t, r); decided || err != nil {
				return res, err
			}
		}
		if !t.isSettled(r) {
			pending.Fault = errUnsettled
			return pending, nil
		}
	}
	if (len(s.queue.waiting) == 0 && !s.Locked() && s.hasTurn(r)) || !s.needsLock(c, index, r) {
		res, complete, err := s.run(c, index, r)
		if !complete {
			res = pending
		}
		return res, err
	}
	if first := s.original(r); first != nil {
		if len(first.waiters) == maxWaiters {
			first.waiters = first.waiters[1:]
		}
		first.waiters = append(first.waiters, r.Waiter)
		first.deadline = max(first.deadline, r.deadline)
	} else if !s.queue.push(r.clone()) {
		pending.Fault = errQueueFull
	}
	return pending, nil
}

// holderOf returns the transaction that r is a step of, if that transaction holds the write lock. Otherwise
// it returns nil.
func (s *Scheduler) holderOf(r *request) *transaction {
	if t := s.Table.find(r.step.Transaction, r.step.Owner); t == s.Table.holder {
		return t
	}
	return nil
}

// answered reports whether a result is already stored under the idempotency key of r.
func (s *Scheduler) answered(r *request) bool {
	return r.Key != nil && s.machine.Answered(r.Idempotent())
}

// needsLock reports whether r has to acquire the write lock before it can run.
func (s *Scheduler) needsLock(c *record.Change, index uint64, r *request) bool {
	if !r.writes || r.step.Transaction != 0 && !s.Table.wouldLock(c, index, r.step.Transaction, r.step.Owner) {
		return false
	}
	return !s.answered(r)
}

// original returns the queued or running request of which r is a retry with the same idempotency key, or
// nil.
func (s *Scheduler) original(r *request) *request {
	if r.Key == nil {
		return nil
	}
	if t := s.Table.holder; t != nil && t.request != nil && r.retries(t.request) {
		return t.request
	}
	return s.queue.find(r.retries)
}

// run applies r. If r is so slow that it would delay the following log entries, r takes the write lock and
// runs in the background instead. In that case run returns complete == false.
func (s *Scheduler) run(c *record.Change, index uint64, r *request) (res record.Result, complete bool, err error) {
	if !r.execs {
		previous := s.Table.holder
		res, err = s.machine.Run(index, &r.Request, s.db.Runner())
		s.noteGrant(r, previous)
		return res, true, err
	}
	if !s.cursor.required {
		return s.runMetered(c, index, r)
	}
	return s.runTurn(c, index, r)
}

// Advance stages a record.SQLAdvance.
func (s *Scheduler) Advance(c *record.Change, index uint64, rec []byte) (record.Result, error) {
	a, err := record.DecodeSQLAdvance(rec)
	if s.queue.withdraw(a.Withdraw) {
		s.Waiters.stageWithdrawal(a.Withdraw, c.Offset)
	}
	s.Table.notePause(a.Withdraw)
	for i := 0; i < len(a.Ends) && err == nil; i++ {
		end := a.Ends[i]
		if t := s.Table.slowRequest(end.Transaction); t != nil {
			err = s.complete(c, index, t)
		} else if t := s.Table.open[end.Transaction]; t != nil && t.activity == end.Activity {
			s.noteTimeout(t)
			err = s.Table.rollback(t)
		} else {
			err = s.Audit.checkEnd(end.Transaction)
		}
	}
	return record.Result{Kind: record.KindSQLAdvance, Offset: c.Offset}, err
}

// complete stages the slow request t, using the results that its SQL has produced in the background. The
// request's non-SQL operations and its idempotency key take effect only now.
func (s *Scheduler) complete(c *record.Change, index uint64, t *transaction) error {
	if t.lockedAt == index {
		// The request cannot be completed yet. It took the lock in this entry, and its SQL starts running
		// only after the entry.
		return nil
	}
	var res record.Result
	var err error
	failed := s.db.CompleteLane(func(sql sqlite.Runner) bool {
		res, err = s.machine.Run(index, t.request.withFormat(t.format), sql)
		return err == nil && res.Fault == nil && !res.Replayed
	})
	s.Table.remove(t)
	if err := errors.Join(err, failed); err != nil {
		return err // There is no result that a later Publish could deliver.
	}
	s.Waiters.stage(c, t.request.waiters, res)
	return nil
}

// Resume refuses the queued requests that have waited too long, and applies the requests that can now run.
// It is called at the end of each entry. Before each request it invokes the given callback, and stops if
// the callback returns false.
func (s *Scheduler) Resume(c *record.Change, index uint64, more func() bool) error {
	if len(s.queue.waiting) == 0 {
		return nil
	}
	now := c.Time
	if s.cursor.required && s.Table.holder == nil {
		now -= turnGraceMS
	}
	for _, r := range s.queue.expire(now) {
		s.Waiters.stage(c, r.waiters, record.Result{Kind: record.KindQueued, Offset: c.Offset, Fault: ErrLockTimeout})
	}
	if err := s.clearWayForSchedule(); err != nil {
		return err
	}
	for r := s.next(); r != nil && more(); r = s.next() {
		s.queue.remove(r)
		res, complete, err := s.run(c, index, r)
		if err != nil {
			return err
		}
		if complete {
			s.Waiters.stage(c, r.waiters, res)
		}
	}
	return nil
}

// next returns the waiting request that can run, or nil.
func (s *Scheduler) next() *request {
	if t := s.Table.holder; t != nil {
		return s.queue.find(func(r *request) bool { return r.step.Transaction == t.id })
	}
	if len(s.queue.waiting) == 0 {
		return nil
	}
	first := cmp.Or(s.missedTurn(), s.queue.waiting[0])
	if first.execs && s.db.EntryIsFull() || !s.hasTurn(first) {
		return nil
	}
	return first
}

// Flush is called after all requests of an entry, before the database commits.
func (s *Scheduler) Flush(c *record.Change, index uint64) {
	s.Table.noteWrites(c, index)
	if s.Audit != nil && !s.cursor.required {
		s.Audit.noteUnused(index, s.Table.nextID(c, index))
	}
}

// Publish updates the Agenda, and delivers the results of queued requests to the goroutines that wait for
// them. It is called once the entry is visible to readers.
func (s *Scheduler) Publish() {
	s.Table.publish(&s.queue)
	s.Waiters.publish()
}

// Close removes all open transactions, which releases the database versions that they have pinned.
func (s *Scheduler) Close() {
	for _, t := range s.Table.open {
		s.Table.remove(t)
	}
}

// Reset rolls back all transactions and drops all waiting requests, between entries.
// format is the record format that the log has reached.
func (s *Scheduler) Reset(format uint64) error {
	err := s.db.DiscardLane()
	return errors.Join(err, s.Install(&Restore{}, format))
}
