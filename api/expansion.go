package api

import (
	"sync/atomic"

	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// The memory budget charges a request for its body. This file charges the requests that stand for much more than their
// bodies. docs/decisions/0060-expansion.md lists the ways in which that can happen.

const (
	// minParsedQuota is the memory that the parsed parts of a request may take on any node.
	minParsedQuota = 64 << 20
	// On a small node, a request may take 1/loggedShare of the memory budget in the log. Each node needs about ten times as
	// much memory to replicate and apply it.
	loggedShare = 3
)

// quota counts the memory that the parts of a request take once they are decoded.
type quota struct {
	// expand obtains the memory for a body of the given size.
	expand func(size int) error
	// logged is the size of the statements, parameters and vectors. Like a body, they are copied on their way to the log.
	logged, maxLogged int
	// parsed is the overhead of the filters, updates, search texts and libSQL steps, which exist only once.
	parsed, maxParsed int
}

func (r *request) newQuota() *quota {
	memory, maxBody := int(r.body.w.budget.Size()), r.body.limits.maxBytes
	return &quota{
		expand:    r.expand,
		maxLogged: max(withTolerance(maxBody), min(memory/loggedShare, node.MaxWriteBytes)),
		maxParsed: max(minParsedQuota, memory),
	}
}

// withTolerance returns the size up to which the encoded form of an ordinary body of the given size can grow.
func withTolerance(size int) int { return size + size/4 }

// size returns the size of a body that takes as much memory as the counted parts.
func (q *quota) size() int { return q.logged + q.parsed/bodyCopies }

// takeLogged counts a part that takes n bytes in the log. If that can be many times the size of the body, the part must
// be counted before it is built.
func (q *quota) takeLogged(n int) error {
	if q.logged += n; q.logged > q.maxLogged {
		return fault.New(fault.PayloadTooLarge,
			"the request has more than %d bytes once its vectors and each statement's params are encoded, which is the "+
				"limit for this node's memory and MAX_BODY_BYTES: split it into several requests", q.maxLogged)
	}
	return q.expand(q.size())
}

// takeParsed counts parsed parts that take n bytes.
func (q *quota) takeParsed(n int) error {
	if q.parsed += n; q.parsed > q.maxParsed {
		return fault.New(fault.PayloadTooLarge,
			"the filters, search texts or steps of the request take more than %d MiB once they are parsed, "+
				"which is the limit for this node's memory: split it into several requests", q.maxParsed>>20)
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
	if overhead <= bodyCopies*smallTransfer {
		return first, q.takeParsed(overhead)
	}
	if err := q.takeParsed(overhead); err != nil {
		return parsed, err
	}
	return parse()
}

// expand makes the request hold the memory for a body of about the given size, and waits for it if necessary. The
// tolerance spares ordinary requests a second wait.
func (r *request) expand(size int) error {
	held := max(int(r.body.w.bodyBytes/bodyCopies), smallTransfer)
	if size <= withTolerance(held) {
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
