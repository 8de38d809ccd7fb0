package api

import (
	"sync/atomic"

	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// The memory budget charges a request for its body. This file charges the requests that stand for much more than their
// bodies. docs/decisions/0060-expansion.md lists the ways in which that can happen.

// minParsedQuota is the memory that the parsed parts of a request may take on any node.
const minParsedQuota = 64 << 20

// quota counts the memory that the parts of a request take once they are decoded.
type quota struct {
	// expand obtains the memory for a body of the given size.
	expand func(size int) error
	// sql is the size of the statements and their parameters. Like a body, they are copied on their way to the log.
	sql, maxSQL int
	// parsed is the overhead of the filters, updates and search texts, which exist only once.
	parsed, maxParsed int
}

func (r *request) newQuota() *quota {
	return &quota{
		expand:    r.expand,
		maxSQL:    max(node.MaxWriteBytes, r.body.limits.maxBytes),
		maxParsed: max(minParsedQuota, int(r.body.w.budget.Size())),
	}
}

// size returns the size of a body that takes as much memory as the counted parts.
func (q *quota) size() int { return q.sql + q.parsed/bodyCopies }

// takeSQL counts statements that take n bytes with their parameters. It must precede a large allocation for them.
func (q *quota) takeSQL(n int) error {
	if q.sql += n; q.sql > q.maxSQL {
		return fault.New(fault.PayloadTooLarge,
			"the statements have more than %d bytes if each statement's params are counted: send them in several requests",
			q.maxSQL)
	}
	return q.expand(q.size())
}

// parseCounted returns the result of parse, and counts it in q. The size of a result is known only after the work, so a
// large result is dropped while the request waits for memory, and parse is called again.
func parseCounted[T interface{ Overhead() int }](q *quota, parse func() (T, error)) (parsed T, err error) {
	first, err := parse()
	if err != nil {
		return parsed, err
	}
	overhead := first.Overhead()
	if q.parsed += overhead; q.parsed > q.maxParsed {
		return parsed, fault.New(fault.PayloadTooLarge,
			"the filters, updates and search texts take more than %d MiB once they are parsed, "+
				"which is the limit for this node's memory: send them in several requests", q.maxParsed>>20)
	}
	if overhead <= bodyCopies*smallTransfer {
		return first, q.expand(q.size())
	}
	if err := q.expand(q.size()); err != nil {
		return parsed, err
	}
	return parse()
}

// expand makes the request hold the memory for a body of about the given size, and waits for it if necessary. It
// tolerates a quarter more than the request holds, so that a growing request seldom has to ask the budget.
func (r *request) expand(size int) error {
	held := max(int(r.body.w.bodyBytes/bodyCopies), smallTransfer)
	if size <= held+held/4 {
		return nil
	}
	if writesSQL := r.body.writesSQL; writesSQL != nil && r.body.w.bodyBytes == 0 && writesSQL(r.body.buf) {
		r.body.w.transfer.SetKind(budget.SQLWrites)
	}
	return r.body.reserveCopies(r.Request, size)
}

// keptMemory limits what streams keep of their requests. A stream can last for days, so it must not hold memory of the
// budget, for which other requests wait.
type keptMemory struct{ bytes atomic.Int64 }

// keep accounts for size bytes until release is called. All large requests together may keep half as much as the budget
// has. what names the things that are kept.
func (k *keptMemory) keep(w *response, size int64, what string) (release func(), err error) {
	if size <= smallTransfer {
		return func() {}, nil
	}
	release = func() { k.bytes.Add(-size) }
	if k.bytes.Add(size) > max(w.budget.Size()/2, size) {
		release()
		return nil, fault.New(fault.Overloaded,
			"this node has no memory for another live query or stream with %d KiB of %s: "+
				"try again later, or ask another node", size>>10, what)
	}
	return release, nil
}
