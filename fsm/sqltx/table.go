package sqltx

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

// These constants limit transactions. Changing them changes the results of existing log entries.
const (
	maxOpen       = 4096
	maxLifetimeMS = int64(5 * time.Minute / time.Millisecond)
)

var (
	// ErrEnded refuses a request for a transaction that is not open or belongs to another owner.
	ErrEnded = fault.New(fault.TransactionEnded,
		"the transaction is not open: it is committed, rolled back, or has timed out")
	errTooMany  = fault.New(fault.Overloaded, "%d SQL transactions are open already", maxOpen)
	errTooEarly = fault.New(fault.Overloaded, "the commit has arrived together with the first write")
	errTooLarge = fault.New(fault.PayloadTooLarge,
		"the transaction is rolled back: it has more than %d requests that write, "+
			"or more than %d MiB of statements and parameters", MaxSteps, maxBytes>>20)
	errOutdatedBefore8 = &fault.Error{
		Code: fault.SQLite, SQLiteCode: sqlite.ErrOutdated.SQLiteCode,
		Message: "the database has changed since the transaction read it: roll back, and begin again",
	}
)

// transaction is either a client's transaction or a slow request. A slow request is a single request whose
// SQL takes too long for apply, and therefore holds the write lock and runs in the background.
type transaction struct {
	owner []byte
	mode  record.SQLMode
	// format is the record format of all steps, or 0 if the transaction began before
	// record.FormatScheduled.
	format    uint64
	timeoutMS int64
	began     int64  // the store's time at which the transaction began
	active    int64  // the store's time of the last step
	activity  uint64 // the number of steps so far, including queries

	limits     record.SQLLimits // the limits with which the transaction was begun
	extendedMS int64            // the lifetime needed to cover the statements' timeouts

	readAt   uint64 // the log index as of which the transaction reads, or 0 before its first read
	outdated bool   // true if the database has changed since readAt
	lockedAt uint64 // the log index at which the transaction took the write lock, or 0

	history
	// request is set if this transaction stands for a single request whose SQL is too slow for apply and runs
	// in the background. It is nil for a transaction that a client has begun.
	request *request

	// The fields below are local to this node and are not replicated.
	lane   *sqlite.Lane // runs the steps in the background; nil without the write lock
	drafts *drafts      // the steps that have started but are not logged yet; nil without the write lock
	// pin holds the version of the database that the transaction reads, which is the version at index readAt.
	// It is set when a later write changes the database. It is nil if this node has lost that version.
	pin *sqlite.Pin
	// lockedBy holds the waiters of the request that took the write lock, if this node has applied that request.
	lockedBy []uint64
}

// Table holds the open transactions. Begin and Step must be called by the applying goroutine. Its
// other exported methods are safe for concurrent use.
type Table struct {
	db            *sqlite.Store
	changed       task.Signal // see Changed
	begun         uint64      // number of transactions that the current entry has begun
	agendaChanged bool        // true if the current entry has changed the Agenda
	pauses        pauses

	// mu guards the fields below and the contents of the transactions. Only the applying goroutine modifies
	// them, so that goroutine may read them without mu. The exception is the field transaction.drafts, whose
	// contents other goroutines modify too.
	mu           sync.Mutex
	open         map[uint64]*transaction // the open client transactions, keyed by id
	holder       *transaction            // the holder of the write lock, or nil
	deadline     int64                   // the earliest deadline in the lock queue, or 0 if it is empty
	waiting      int                     // the length of the lock queue
	waitingBytes int
	aborted      []aborted // the latest aborted transactions, oldest first; local to this node
}

func newTable(db *sqlite.Store) *Table {
	return &Table{db: db, changed: task.NewSignal(), open: map[uint64]*transaction{}}
}

// nextID returns the id that the next transaction will get, which is never 0. The id depends on the time,
// so that clusters restored from the same backup issue different ids.
func (tb *Table) nextID(c *record.Change, index uint64) uint64 {
	return sqlite.Seed(sqlite.Seed(index, tb.begun+1), uint64(c.Time)) | 1<<63
}

// newID allocates the next transaction id.
func (tb *Table) newID(c *record.Change, index uint64) uint64 {
	id := tb.nextID(c, index)
	tb.begun++
	tb.agendaChanged = true
	return id
}

// Begin stages a record.SQLBegin. An error is fatal.
func (tb *Table) Begin(c *record.Change, index uint64, rec []byte) (record.Result, error) {
	b, err := record.DecodeSQLBegin(rec)
	res := record.Result{Kind: record.KindSQLBegin, Offset: c.Offset}
	switch {
	case err != nil:
		return res, err
	case len(tb.open) == maxOpen:
		res.Fault = errTooMany
		return res, nil
	case b.Mode == record.SQLImmediate && tb.holder != nil:
		res.Fault = ErrLocked
		return res, nil
	}
	t := &transaction{
		history: tb.beginHistory(c, index, c.Format), owner: bytes.Clone(b.Owner), mode: b.Mode, timeoutMS: b.TimeoutMS,
		began: c.Time, active: c.Time, format: fixedFormat(c.Format), limits: c.SQLLimits,
	}
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.open[t.id] = t
	res.Transaction = t.id
	switch b.Mode {
	case record.SQLImmediate:
		tb.lock(t, index)
	case record.SQLReadOnly:
		t.readAt = index
	}
	return res, nil
}

// beginSlow gives the lock to a request whose SQL runs in the background.
func (tb *Table) beginSlow(c *record.Change, index uint64, r *request, format uint64) error {
	statements, err := r.statements()
	t := &transaction{history: tb.beginHistory(c, index, format), request: r, format: fixedFormat(format)}
	for _, rec := range statements {
		t.restoreStep(sqlite.Step{Exec: rec, Format: format, Time: c.Time, Limits: r.SQLLimits})
	}
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.lock(t, index)
	return err
}

// lock gives t the write lock, and opens the sqlite.Lane that runs its statements in the background. It is
// called with mu held.
func (tb *Table) lock(t *transaction, index uint64) {
	tb.holder, t.lockedAt, t.readAt = t, index, 0
	t.lane, t.drafts = tb.db.OpenLane(t.steps, t.request != nil), &drafts{}
}

// find returns the open transaction with the given id and owner, or nil.
func (tb *Table) find(id uint64, owner []byte) *transaction {
	if t := tb.open[id]; t != nil && bytes.Equal(t.owner, owner) {
		return t
	}
	return nil
}

// slowRequest returns the request with this id that is running in the background, or nil if it has ended.
func (tb *Table) slowRequest(id uint64) *transaction {
	if t := tb.holder; t != nil && t.id == id && t.request != nil {
		return t
	}
	return nil
}

// wouldLock reports whether a write by the transaction with the given id and owner would have to acquire
// the write lock.
func (tb *Table) wouldLock(c *record.Change, index, id uint64, owner []byte) bool {
	t := tb.find(id, owner)
	if t == nil || t.mode != record.SQLDeferred || t == tb.holder {
		return false
	}
	tb.noteWrites(c, index)
	return !t.outdated
}

// Step applies a record.SQLStep. If the step has SQL to run, that happens in the background, and res.Count
// is the step number under which the outcome can be retrieved. An error is fatal.
func (tb *Table) Step(c *record.Change, index uint64, rec []byte) (res record.Result, err error) {
	step, err := record.DecodeSQLStep(rec)
	if err != nil {
		return res, err
	}
	res = record.Result{Kind: record.KindSQLStep, Index: index}
	switch t := tb.find(step.Transaction, step.Owner); {
	case t == nil:
		res.Fault = ErrEnded
	case c.Time-t.began > t.lifetimeMS():
		res.Fault, err = ErrEnded, tb.rollback(t)
	case step.Op == record.StepCommit:
		res.Fault, err = tb.commit(c, index, t)
	case step.Op == record.StepRollback:
		err = tb.rollback(t)
	case step.Op <= record.StepCheck && !t.hasRoom(step.Data):
		res.Fault, err = errTooLarge, tb.rollback(t)
	default:
		if step.Op == record.StepExec && t != tb.holder {
			tb.noteWrites(c, index)
		}
		res.Count, res.Fault, err = tb.proceed(c, index, t, &step)
	}
	res.Offset = c.Offset
	return res, err
}

// proceed stages a step that does not end its transaction.
func (tb *Table) proceed(
	c *record.Change, index uint64, t *transaction, step *record.SQLStep,
) (number uint64, refused *fault.Error, err error) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	t.touch(c.Time)
	t.extend(c.Time, c.SQLLimits)
	switch step.Op {
	case record.StepKeepAlive:
		return 0, nil, nil
	case record.StepRead:
		if t.readAt == 0 && t != tb.holder {
			t.readAt = index
		}
		return 0, nil, nil
	case record.StepExec:
		if refused := tb.upgrade(c, index, t); refused != nil {
			return 0, refused, nil
		}
	}
	next, refused := t.next(step.Op, retain(step.Data), t.stepFormat(c.Format), c.Time, derive(c, forSalt, t.id))
	switch {
	case refused != nil:
		return 0, refused, nil
	case t != tb.holder:
		t.keepSavepointsOnly(next.head.savepoints)
		return 0, nil, nil
	}
	next.step.Limits = t.stepLimits(c.SQLLimits)
	return next.head.Step, nil, tb.add(t, next)
}

// fixedFormat returns the value of transaction.format for a new transaction, given the record format of the
// request that begins it.
func fixedFormat(request uint64) uint64 {
	if request < record.FormatScheduled {
		return 0
	}
	return request
}

// isSettled reports whether r is allowed to be applied to t, which holds the write lock. Once a commit is
// accepted, every node has to finish the transaction's steps, however long they take. A commit is therefore
// accepted only from a node that has already run exactly the logged steps without exceeding a limit.
func (t *transaction) isSettled(r *request) bool {
	done := r.Progress.Done
	if t.format == 0 {
		return !done.Set || done.Value >= t.Step
	}
	return r.step.Op != record.StepCommit || t.Step == 0 || done == record.Some(t.Chain)
}

// stepFormat returns the record format for a step of t, given the format of the step's request. An open
// transaction keeps its format during a cluster upgrade. A node may run a step before logging it, and the
// other nodes must later run that step under the same format.
func (t *transaction) stepFormat(request uint64) uint64 {
	if t.format != 0 {
		return t.format
	}
	return min(request, record.FormatDrafts)
}

// touch restarts the idle timeout of t. It is called with Table.mu held.
func (t *transaction) touch(now int64) { t.active, t.activity = now, t.activity+1 }

// upgrade acquires the write lock for t, or returns the reason why t cannot write. It is called with mu
// held.
func (tb *Table) upgrade(c *record.Change, index uint64, t *transaction) *fault.Error {
	switch {
	case t == tb.holder:
	case t.mode == record.SQLReadOnly:
		return sqlite.ErrReadOnly
	case t.outdated && c.Format < record.FormatLockedMessage:
		return errOutdatedBefore8
	case t.outdated:
		return sqlite.ErrOutdated
	case tb.holder != nil:
		return ErrLocked
	default:
		tb.lock(t, index)
	}
	return nil
}

func (tb *Table) commit(c *record.Change, index uint64, t *transaction) (refused *fault.Error, err error) {
	if t.lockedAt == index {
		// The transaction cannot commit yet. It took the lock in this entry, and its statements start
		// running only after the entry.
		return errTooEarly, nil
	}
	defer tb.remove(t)
	if t != tb.holder {
		return nil, nil
	}
	if err := tb.endDrafting(t); err != nil {
		return nil, err
	}
	c.Format = t.stepFormat(c.Format)
	return tb.db.CommitLane(c, index)
}

func (tb *Table) rollback(t *transaction) error { return tb.abort(t, nil) }

// abort rolls t back. failed is the step that the log names as the cause, or nil.
func (tb *Table) abort(t *transaction, failed *sqlite.FailedStep) (err error) {
	if t == tb.holder {
		tb.noteAborted(t, failed)
		err = tb.db.RollbackLane()
	}
	tb.remove(t)
	return err
}

func (tb *Table) remove(t *transaction) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	delete(tb.open, t.id)
	if t == tb.holder {
		tb.holder = nil
	}
	t.pin.Release()
}

// noteWrites checks whether the current entry has changed the database. If so, the transactions that have
// already run a query must not see the change. noteWrites marks them as outdated, and keeps the previous
// version of the database readable for them.
func (tb *Table) noteWrites(c *record.Change, index uint64) {
	isSQL := func(e record.Event) bool { return e.Type == record.SQLExecuted }
	if len(tb.open) == 0 || !slices.ContainsFunc(c.Events, isSQL) {
		return
	}
	pin := sync.OnceValue(tb.db.Pin)
	full, pinned := tb.db.Usage.PinsFillDisk(), false
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, t := range tb.open {
		if t.readAt != 0 && t.readAt < index && !t.outdated {
			t.outdated, t.pin, pinned = true, pin().Retain(), true
		}
		if full {
			t.pin.Release()
			t.pin = nil
		}
	}
	if pinned {
		pin().Release()
	}
}

// publish is called at the end of each entry. It copies the statistics of q, and signals Changed if the
// Agenda may have changed.
func (tb *Table) publish(q *queue) {
	deadline := q.earliestDeadline()
	agendaChanged := tb.agendaChanged || deadline != tb.deadline || q.bytes != tb.waitingBytes ||
		deadline != 0 && tb.holder == nil
	tb.begun, tb.agendaChanged = 0, false
	if !agendaChanged {
		return
	}
	tb.mu.Lock()
	tb.deadline, tb.waiting, tb.waitingBytes = deadline, len(q.waiting), q.bytes
	tb.mu.Unlock()
	tb.changed.Notify()
}
