// Package sqltx decides who writes to the SQL database. It holds the open transactions, the write
// lock, and the queue of requests that wait for it. All of that is replicated state, so a
// transaction continues on any node. See docs/decisions/0018-replicated-sqlite.md.
//
//	scheduler.go    requests: running them at once, later, or in the background
//	queue.go        the requests that wait
//	table.go        the transactions and their steps
//	access.go       what a node needs to answer its clients, and to end idle transactions
//	tickets.go      results that arrive after the entry of their request
//	frozen.go       snapshots
package sqltx

import (
	"bytes"
	"errors"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

var (
	// ErrLocked refuses a request with SQL that is not record.Queued, and so cannot wait.
	ErrLocked      = fault.New(fault.Overloaded, "another request is writing to the SQL database")
	errQueueFull   = fault.New(fault.Overloaded, "too many requests wait to write to the SQL database")
	errWaitTimeout = fault.New(fault.Overloaded, "other transactions have held the SQL database for longer than REQUEST_TIMEOUT_SECS")
)

// Machine is the state machine around a Scheduler.
type Machine interface {
	// Run stages a request, which is a record.Versioned. An error is fatal.
	Run(index uint64, request []byte) (record.Result, error)
	// Answered reports whether Run would only return the stored result of an idempotency key.
	Answered(*record.Idempotent) bool
}

// Scheduler runs the requests that contain SQL. Its methods must be called by the applying
// goroutine, and their errors are fatal.
type Scheduler struct {
	Table   *Table
	Tickets *Tickets

	machine Machine
	db      *sqlite.Store
	queue   queue
}

// New returns a Scheduler without transactions.
func New(machine Machine, db *sqlite.Store) *Scheduler {
	return &Scheduler{Table: newTable(db), Tickets: newTickets(), machine: machine, db: db}
}

// Locked reports whether SQL outside a transaction must wait.
func (s *Scheduler) Locked() bool { return s.Table.holder != nil || s.db.EntryIsFull() }

// Submit stages a record.Queued. Unless the request is complete, the result has record.KindQueued.
func (s *Scheduler) Submit(c *record.Change, index uint64, rec []byte) (record.Result, error) {
	q, err := record.DecodeQueued(rec)
	if err != nil {
		return record.Result{}, err
	}
	r, err := parseRequest(q.Record)
	if err != nil {
		return record.Result{}, err
	}
	r.tickets, r.deadline = []uint64{q.Ticket}, c.Time+q.WaitMS
	pending := record.Result{Kind: record.KindQueued, Offset: c.Offset}
	if (len(s.queue.waiting) == 0 && !s.Locked()) || !s.needsLock(c, index, r) {
		res, complete, err := s.run(c, index, r)
		if !complete {
			res = pending
		}
		return res, err
	}
	if first := s.original(r); first != nil {
		if len(first.tickets) == maxTickets {
			first.tickets = first.tickets[1:]
		}
		first.tickets, first.deadline = append(first.tickets, q.Ticket), max(first.deadline, r.deadline)
	} else if !s.queue.push(r.clone()) {
		pending.Fault = errQueueFull
	}
	return pending, nil
}

// needsLock reports whether a request has to wait while another one holds the lock.
func (s *Scheduler) needsLock(c *record.Change, index uint64, r *request) bool {
	return r.writes && (r.transaction == 0 || s.Table.wouldLock(c, index, r.transaction, r.owner)) &&
		(r.idempotent == nil || !s.machine.Answered(r.idempotent))
}

// original returns the incomplete request that r repeats with the same idempotency key, or nil.
func (s *Scheduler) original(r *request) *request {
	if r.idempotent == nil {
		return nil
	}
	if t := s.Table.holder; t != nil && t.request != nil && bytes.Equal(t.request.rec, r.rec) {
		return t.request
	}
	return s.queue.find(func(other *request) bool { return bytes.Equal(other.rec, r.rec) })
}

// run stages a request. One that is too slow takes the lock instead, and runs in the background.
func (s *Scheduler) run(c *record.Change, index uint64, r *request) (res record.Result, complete bool, err error) {
	if !r.execs {
		res, err = s.machine.Run(index, r.rec)
		return res, true, err
	}
	if !s.db.Quickly(func() { res, err = s.machine.Run(index, r.rec) }) || err != nil {
		return res, true, err
	}
	return res, false, s.Table.beginSlow(c, index, r.clone())
}

// Advance stages a record.SQLAdvance.
func (s *Scheduler) Advance(c *record.Change, index uint64, rec []byte) (record.Result, error) {
	a, err := record.DecodeSQLAdvance(rec)
	s.queue.withdraw(a.Withdraw)
	for i := 0; i < len(a.Ends) && err == nil; i++ {
		end := a.Ends[i]
		if t := s.Table.holder; t != nil && t.id == end.Transaction && t.request != nil {
			err = s.complete(index, t)
		} else if t := s.Table.open[end.Transaction]; t != nil && t.activity == end.Activity {
			err = s.Table.rollback(t)
		}
	}
	return record.Result{Kind: record.KindSQLAdvance, Offset: c.Offset}, err
}

// complete stages a slow request with the results that its SQL had in the background. Its other
// operations, and its idempotency key, are decided here.
func (s *Scheduler) complete(index uint64, t *transaction) error {
	if t.lockedAt == index {
		return nil // its lane has not started
	}
	var res record.Result
	var err error
	failed := s.db.CompleteLane(func() bool {
		res, err = s.machine.Run(index, t.request.rec)
		return err == nil && res.Fault == nil && !res.Replayed
	})
	s.Table.remove(t)
	s.Tickets.stage(t.request.tickets, res)
	return errors.Join(err, failed)
}

// Resume refuses the requests that have waited too long, and stages those whose turn has come. It
// is called at the end of each entry. It calls more before each request, and stops if that returns
// false.
func (s *Scheduler) Resume(c *record.Change, index uint64, more func() bool) error {
	if len(s.queue.waiting) == 0 {
		return nil
	}
	for _, r := range s.queue.expire(c.Time) {
		s.Tickets.stage(r.tickets, record.Result{Kind: record.KindQueued, Offset: c.Offset, Fault: errWaitTimeout})
	}
	for r := s.next(); r != nil && more(); r = s.next() {
		s.queue.remove(r)
		res, complete, err := s.run(c, index, r)
		if err != nil {
			return err
		}
		if complete {
			s.Tickets.stage(r.tickets, res)
		}
	}
	return nil
}

// next returns the waiting request that can run, or nil.
func (s *Scheduler) next() *request {
	if t := s.Table.holder; t != nil {
		return s.queue.find(func(r *request) bool { return r.transaction == t.id })
	}
	if len(s.queue.waiting) == 0 || s.queue.waiting[0].execs && s.db.EntryIsFull() {
		return nil
	}
	return s.queue.waiting[0]
}

// Flush is called after all requests of an entry, before the database commits.
func (s *Scheduler) Flush(c *record.Change, index uint64) { s.Table.noteWrites(c, index) }

// Publish is called when the entry is visible.
func (s *Scheduler) Publish() {
	s.Table.publish(&s.queue)
	s.Tickets.publish()
}

// Close releases the versions of the database that transactions read.
func (s *Scheduler) Close() {
	for _, t := range s.Table.open {
		s.Table.remove(t)
	}
}

// Reset rolls back all transactions and drops all waiting requests, between entries.
func (s *Scheduler) Reset() error {
	err := s.db.RollbackLane()
	return errors.Join(err, s.Install(&Restore{}))
}
