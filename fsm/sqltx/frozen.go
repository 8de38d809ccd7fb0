package sqltx

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// These are the kinds of snapshot blocks. The first byte of a block is its kind. Each transaction block is
// followed by blocks with its steps and, for a slow request, by a request block. The waiting requests come last.
//
//	transaction: id, owner, mode, timeout, began, active, activity, readAt, outdated, lockedAt,
//	             number of savepoints, their names, format unless it is 0
//	steps:       for each step: op, depth, format, time, record
//	request:     deadline, number of waiters, the waiters, record
//
// From record.FormatSQLLimits on, a transaction ends with its limits and its extended lifetime, and a step ends with
// its limits. From record.FormatSecrets on, the transaction's secret and the step's salt follow these fields.
const (
	blockTransaction = 64
	blockSteps       = 65
	blockSlow        = 66 // the request that holds the write lock and runs in the background
	blockWaiting     = 67 // a request that waits for the write lock

	// blockBytes is the size at which a new block of steps is started.
	blockBytes = 256 << 10
)

// Frozen is an immutable copy of the replicated state.
type Frozen struct {
	transactions []transaction // sorted by id
	waiting      []request
}

// Freeze returns a copy of the transactions and the queue, without copying the bytes of their statements.
// It must be called between entries.
func (s *Scheduler) Freeze() *Frozen {
	z := &Frozen{}
	for _, t := range s.Table.open {
		z.transactions = append(z.transactions, *t)
	}
	if t := s.Table.holder; t != nil && t.request != nil {
		slow := *t
		slow.request = t.request.frozen()
		z.transactions = append(z.transactions, slow)
	}
	slices.SortFunc(z.transactions, func(a, b transaction) int { return cmp.Compare(a.id, b.id) })
	for _, r := range s.queue.waiting {
		z.waiting = append(z.waiting, *r.frozen())
	}
	return z
}

func (r *request) frozen() *request {
	return &request{Request: r.Request, waiters: slices.Clone(r.waiters), deadline: r.deadline}
}

// Encode passes the snapshot blocks to emit, which must not retain them. It emits nothing if there are no
// transactions and no waiting requests.
func (z *Frozen) Encode(emit func(block []byte) error) error {
	for i := range z.transactions {
		if err := z.transactions[i].encode(emit); err != nil {
			return err
		}
	}
	for i := range z.waiting {
		if err := emit(z.waiting[i].append([]byte{blockWaiting})); err != nil {
			return err
		}
	}
	return nil
}

func (t *transaction) encode(emit func(block []byte) error) error {
	b := record.AppendBytes(record.AppendUint([]byte{blockTransaction}, t.id), t.owner)
	var outdated uint64
	if t.outdated {
		outdated = 1
	}
	for _, n := range []uint64{
		uint64(t.mode), uint64(t.timeoutMS), uint64(t.began), uint64(t.active), t.activity,
		t.readAt, outdated, t.lockedAt, uint64(len(t.savepoints)),
	} {
		b = record.AppendUint(b, n)
	}
	for _, name := range t.savepoints {
		b = record.AppendBytes(b, name)
	}
	if t.format != 0 {
		b = record.AppendUint(b, t.format)
	}
	if t.format >= record.FormatSQLLimits {
		b = record.AppendUint(t.limits.Append(b), uint64(t.extendedMS))
	}
	if t.format >= record.FormatSecrets {
		b = t.secret.Append(b)
	}
	err := emit(b)
	for steps := t.steps; len(steps) > 0 && err == nil; err = emit(b) {
		for b = append(b[:0], blockSteps); len(steps) > 0 && len(b) < blockBytes; steps = steps[1:] {
			s := &steps[0]
			b = record.AppendUint(record.AppendUint(append(b, byte(s.Op)), s.Depth), s.Format)
			b = record.AppendBytes(record.AppendUint(b, uint64(s.Time)), s.Exec)
			if s.Format >= record.FormatSQLLimits {
				b = s.Limits.Append(b)
			}
			if s.Format >= record.FormatSecrets {
				b = s.Salt.Append(b)
			}
		}
	}
	if err != nil || t.request == nil {
		return err
	}
	return emit(t.request.append([]byte{blockSlow}))
}

func (r *request) append(dst []byte) []byte {
	dst = record.AppendUint(record.AppendUint(dst, uint64(r.deadline)), uint64(len(r.waiters)))
	for _, waiter := range r.waiters {
		dst = record.AppendUint(dst, waiter)
	}
	return record.AppendBytes(dst, r.Body)
}

// Restore collects the transactions and waiting requests from the blocks of a snapshot. The zero value is
// an empty state.
type Restore struct {
	transactions []*transaction
	holder       *transaction
	queue        queue
}

// Owns reports whether a snapshot block belongs to this package.
func Owns(block []byte) bool {
	return len(block) > 0 && block[0] >= blockTransaction && block[0] <= blockWaiting
}

func corrupt(what string) error { return fmt.Errorf("%w: %s", record.ErrCorrupt, what) }

// Add reads the next block, which it does not retain.
func (x *Restore) Add(block []byte) error {
	r := record.NewReader(bytes.Clone(block))
	kind := r.Byte("kind of block")
	var last *transaction
	if n := len(x.transactions); n > 0 {
		last = x.transactions[n-1]
	}
	switch {
	case kind == blockTransaction:
		return x.addTransaction(r)
	case kind == blockSteps && last != nil:
		return last.readSteps(r)
	case kind == blockSlow && last != nil && last == x.holder:
		var err error
		last.request, err = readRequest(r)
		return err
	case kind == blockWaiting:
		waiting, err := readRequest(r)
		if err == nil && !x.queue.push(waiting) {
			err = corrupt("too many waiting SQL requests")
		}
		return err
	}
	return corrupt("unexpected block among the SQL transactions")
}

func (x *Restore) addTransaction(r *record.Reader) error {
	t := &transaction{
		history: newHistory(r.Uint("id"), record.Secret{}), owner: r.Bytes("owner"),
		mode: record.SQLMode(r.Uint("mode")), timeoutMS: r.Time("timeout"),
		began: r.Time("begin"), active: r.Time("last step"), activity: r.Uint("activity"),
		readAt: r.Uint("entry read"), outdated: r.Uint("outdated") != 0, lockedAt: r.Uint("entry locked"),
	}
	for n := r.Count("savepoints"); n > 0 && !r.Failed(); n-- {
		t.savepoints = append(t.savepoints, string(r.Bytes("savepoint")))
	}
	if r.Len() > 0 {
		t.format = r.Uint("format")
	}
	if t.format >= record.FormatSQLLimits {
		t.limits, t.extendedMS = r.SQLLimits(), r.Time("lifetime")
	}
	if t.format >= record.FormatSecrets {
		t.secret = r.Secret("secret")
	}
	if t.lockedAt != 0 {
		if x.holder != nil {
			return corrupt("two SQL transactions hold the lock")
		}
		x.holder = t
	}
	x.transactions = append(x.transactions, t)
	return r.Done("SQL transaction")
}

func (t *transaction) readSteps(r *record.Reader) error {
	for r.Len() > 0 && !r.Failed() {
		step := sqlite.Step{
			Op:     record.SQLStepOp(r.Byte("step")),
			Depth:  r.Uint("depth"),
			Format: r.Uint("format"),
			Time:   r.Time("time"),
			Exec:   r.Bytes("statements"),
		}
		if step.Format >= record.FormatSQLLimits {
			step.Limits = r.SQLLimits()
		}
		if step.Format >= record.FormatSecrets {
			step.Salt = r.Secret("salt")
		}
		t.restoreStep(step)
	}
	return r.Done("steps of an SQL transaction")
}

func readRequest(r *record.Reader) (*request, error) {
	deadline := int64(r.Uint("deadline"))
	var waiters []uint64
	for n := r.Count("waiters"); n > 0 && !r.Failed(); n-- {
		waiters = append(waiters, r.Uint("waiter"))
	}
	rec := r.Bytes("request")
	if err := r.Done("SQL request"); err != nil {
		return nil, err
	}
	req, err := parseRequest(rec)
	if err != nil {
		return nil, err
	}
	req.waiters, req.deadline = waiters, deadline
	return req, nil
}

// Install replaces the transactions and the queue with the contents of x. The database must have been
// restored first, which stops any SQL that was running in the background. format is the record format that
// the log had reached at the snapshot.
func (s *Scheduler) Install(x *Restore, format uint64) error {
	tb, waiters := s.Table, map[uint64]bool{}
	s.Close()
	requests := slices.Clone(x.queue.waiting)
	tb.mu.Lock()
	tb.holder, tb.agendaChanged, s.queue = nil, true, x.queue
	for _, t := range x.transactions {
		if t.request == nil {
			tb.open[t.id] = t
		} else {
			requests = append(requests, t.request)
		}
	}
	if x.holder != nil {
		tb.lock(x.holder, x.holder.lockedAt)
	}
	tb.mu.Unlock()
	for _, r := range requests {
		for _, waiter := range r.waiters {
			waiters[waiter] = true
		}
	}
	s.Waiters.keepOnly(waiters)
	s.Publish()
	if err := s.FollowFormat(format); err != nil {
		return err
	}
	return s.db.StartLane()
}
