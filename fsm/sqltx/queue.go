package sqltx

import (
	"bytes"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Limits of the queue. They are part of the meaning of the log.
const (
	maxWaiting      = 8192
	maxWaitingBytes = 64 << 20
	maxTickets      = 16 // of one request
)

// request is a request with SQL.
type request struct {
	rec      []byte   // a record.Versioned
	tickets  []uint64 // of the nodes that wait for its result, oldest first
	deadline int64    // until when it may wait for the lock, in the store's time

	// Parts of rec.
	format      uint64
	idempotent  *record.Idempotent // nil = it has no key
	operation   []byte             // without the wrappers
	writes      bool               // it needs the lock, unless its transaction has it
	execs       bool               // it runs SQL outside a transaction
	transaction uint64             // of a step
	owner       []byte             // of a step
}

func parseRequest(rec []byte) (*request, error) {
	v, err := record.DecodeVersioned(rec)
	if err != nil {
		return nil, err
	}
	r := &request{rec: rec, format: v.Format, operation: v.Record}
	if record.KindOf(r.operation) == record.KindIdempotent {
		i, err := record.DecodeIdempotent(r.operation)
		if err != nil {
			return nil, err
		}
		r.idempotent, r.operation = &i, i.Record
	}
	switch record.KindOf(r.operation) {
	case record.KindGuarded: // rules do not restrict SQL
		g, err := record.DecodeGuarded(r.operation)
		r.operation, r.writes, r.execs = g.Record, true, true
		return r, err
	case record.KindSQLBegin:
		b, err := record.DecodeSQLBegin(r.operation)
		r.writes = b.Mode == record.SQLImmediate
		return r, err
	case record.KindSQLStep:
		step, err := record.DecodeSQLStep(r.operation)
		r.writes, r.transaction, r.owner = step.Op == record.StepExec && step.Transaction != 0, step.Transaction, step.Owner
		return r, err
	}
	r.writes, r.execs = true, true
	return r, nil
}

// clone returns a copy that does not refer to the entry of r.
func (r *request) clone() *request {
	c, _ := parseRequest(bytes.Clone(r.rec)) // it was parsed before
	c.tickets, c.deadline = slices.Clone(r.tickets), r.deadline
	return c
}

// statements returns the SQL records of a request that execs.
func (r *request) statements() ([][]byte, error) {
	if record.KindOf(r.operation) != record.KindTx {
		return [][]byte{r.operation}, nil
	}
	tx, err := record.DecodeTx(r.operation)
	return slices.DeleteFunc(tx.Operations, func(op []byte) bool { return !record.HasSQL(op) }), err
}

// queue holds the requests that wait for the lock, in the order of the log.
type queue struct {
	waiting []*request
	bytes   int
}

// push appends r, unless the queue is full.
func (q *queue) push(r *request) bool {
	if len(q.waiting) == maxWaiting || q.bytes+len(r.rec) > maxWaitingBytes {
		return false
	}
	q.waiting, q.bytes = append(q.waiting, r), q.bytes+len(r.rec)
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
	q.bytes -= len(r.rec)
	if i := slices.Index(q.waiting, r); i > 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
	} else {
		q.waiting[0], q.waiting = nil, q.waiting[1:]
	}
}

// withdraw removes a ticket, and its request if it has no other.
func (q *queue) withdraw(ticket uint64) {
	r := q.find(func(r *request) bool { return slices.Contains(r.tickets, ticket) })
	if r == nil {
		return
	}
	if r.tickets = slices.DeleteFunc(r.tickets, func(t uint64) bool { return t == ticket }); len(r.tickets) == 0 {
		q.remove(r)
	}
}

// expire removes and returns the requests whose deadline has passed.
func (q *queue) expire(now int64) (expired []*request) {
	q.waiting = slices.DeleteFunc(q.waiting, func(r *request) bool {
		if r.deadline > now {
			return false
		}
		expired, q.bytes = append(expired, r), q.bytes-len(r.rec)
		return true
	})
	return expired
}

// earliestDeadline returns 0 if no request waits.
func (q *queue) earliestDeadline() (deadline int64) {
	for _, r := range q.waiting {
		if deadline == 0 || r.deadline < deadline {
			deadline = r.deadline
		}
	}
	return deadline
}
