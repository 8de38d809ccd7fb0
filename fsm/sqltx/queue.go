package sqltx

import (
	"bytes"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// These constants limit the queue for the write lock. Changing them changes the results of existing log
// entries.
const (
	maxWaiting      = 8192
	maxWaitingBytes = 64 << 20
	// maxWaiters limits how many attempts of one request, including retries, can wait for its result.
	maxWaiters = 16
)

// request is a parsed request that contains SQL, with its scheduling state.
type request struct {
	record.Request
	// waiters holds the record.Queued.Waiter of each attempt that waits for the request's result, oldest
	// first.
	waiters  []uint64
	deadline int64 // the store's time at which the request stops waiting for the lock

	writes bool           // true if the request needs the write lock
	execs  bool           // true if the request runs SQL outside a client's transaction
	step   record.SQLStep // zero unless the request is a step of a transaction
}

func newRequest(parts record.Request) (*request, error) {
	r := &request{Request: parts}
	switch record.KindOf(r.Operation) {
	case record.KindSQLBegin:
		b, err := record.DecodeSQLBegin(r.Operation)
		r.writes = b.Mode == record.SQLImmediate
		return r, err
	case record.KindSQLStep:
		var err error
		r.step, err = record.DecodeSQLStep(r.Operation)
		r.writes = r.step.Op == record.StepExec && r.step.Transaction != 0
		return r, err
	}
	r.writes, r.execs = true, true
	return r, nil
}

// parseRequest parses the Body of a request.
func parseRequest(body []byte) (*request, error) {
	parts, err := record.Unwrap(body)
	if err != nil {
		return nil, err
	}
	return newRequest(parts)
}

// largeRecord is the size above which a record makes up nearly all of its entry.
const largeRecord = 4 << 20

// retain returns a part of a log entry in a form that does not keep other records in memory.
func retain(part []byte) []byte {
	if len(part) > largeRecord {
		return part
	}
	return bytes.Clone(part)
}

// clone returns a copy of r that can outlast the log entry.
func (r *request) clone() *request {
	c, _ := parseRequest(retain(r.Body)) // The body was parsed before, so this cannot fail.
	c.waiters, c.deadline = slices.Clone(r.waiters), r.deadline
	return c
}

// retries reports whether r, which has an idempotency key, is a retry of the given earlier request. The two
// attempts are allowed to have different timeouts.
func (r *request) retries(first *request) bool {
	if r.SQLLimits == first.SQLLimits {
		return bytes.Equal(r.Body, first.Body)
	}
	return bytes.Equal(r.Key, first.Key) && bytes.Equal(r.Principal, first.Principal) && bytes.Equal(r.Keyed, first.Keyed)
}

// withFormat returns a copy of the request whose record format is raised to at least format.
func (r *request) withFormat(format uint64) *record.Request {
	raised := r.Request
	raised.Format = max(r.Format, format)
	return &raised
}

// statements returns the encoded SQL records in r. r.execs must be true.
func (r *request) statements() ([][]byte, error) {
	if record.KindOf(r.Operation) != record.KindTx {
		return [][]byte{r.Operation}, nil
	}
	tx, err := record.DecodeTx(r.Operation)
	return slices.DeleteFunc(tx.Operations, func(op []byte) bool { return !record.HasSQL(op) }), err
}

// queue holds the requests that wait for the lock, in the order of the log.
type queue struct {
	waiting []*request
	bytes   int
}

// push appends r, unless the queue is full.
func (q *queue) push(r *request) bool {
	if len(q.waiting) == maxWaiting || q.bytes+len(r.Body) > maxWaitingBytes {
		return false
	}
	q.waiting = append(q.waiting, r)
	q.bytes += len(r.Body)
	return true
}

// find returns the first request that matches, or nil.
func (q *queue) find(match func(*request) bool) *request {
	if i := slices.IndexFunc(q.waiting, match); i >= 0 {
		return q.waiting[i]
	}
	return nil
}

func (q *queue) remove(r *request) {
	q.bytes -= len(r.Body)
	if i := slices.Index(q.waiting, r); i > 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
	} else {
		q.waiting[0], q.waiting = nil, q.waiting[1:]
	}
}

// withdraw records that the attempt with the given waiter number no longer waits for its result. The
// request leaves the queue unless another attempt still waits for it. withdraw reports whether the attempt was in
// the queue.
func (q *queue) withdraw(waiter uint64) bool {
	r := q.find(func(r *request) bool { return slices.Contains(r.waiters, waiter) })
	if r == nil {
		return false
	}
	if r.waiters = slices.DeleteFunc(r.waiters, func(t uint64) bool { return t == waiter }); len(r.waiters) == 0 {
		q.remove(r)
	}
	return true
}

// expire removes and returns the requests whose deadline has passed.
func (q *queue) expire(now int64) (expired []*request) {
	q.waiting = slices.DeleteFunc(q.waiting, func(r *request) bool {
		if r.deadline > now {
			return false
		}
		expired = append(expired, r)
		q.bytes -= len(r.Body)
		return true
	})
	return expired
}

// earliestDeadline returns the earliest deadline of any waiting request, or 0 if the queue is empty.
func (q *queue) earliestDeadline() (deadline int64) {
	for _, r := range q.waiting {
		if deadline == 0 || r.deadline < deadline {
			deadline = r.deadline
		}
	}
	return deadline
}
