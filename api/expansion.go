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
	// A request may take 1/loggedShare of the free memory in the log, because each node holds several copies of it.
	loggedShare = 12
)

// quota counts the memory that the parts of a request take once they are decoded.
type quota struct {
	budget *budget.Budget
	// expand obtains the memory for a body of the given size.
	expand func(size int) error
	// logged is the size of the statements, parameters and vectors. Like a body, they are copied on their way to the log.
	// They may take minLogged bytes however little memory is free.
	logged, minLogged int
	// parsed is the overhead of the filters, updates, search texts and libSQL steps, which exist only once.
	parsed int
}

func (r *request) newQuota() *quota {
	return &quota{budget: r.body.w.budget, expand: r.expand, minLogged: withTolerance(r.body.limits.maxBytes)}
}

// mostLogged returns the size above which takeLogged fails on every node.
func (q *quota) mostLogged() int { return max(q.minLogged, node.MaxWriteBytes) }

// withTolerance returns the size up to which the encoded form of an ordinary body of the given size can grow.
func withTolerance(size int) int { return size + size/4 }

// size returns the size of a body that takes as much memory as the counted parts.
func (q *quota) size() int { return q.logged + q.parsed/bodyCopies }

// takeLogged counts a part that takes n bytes in the log. If that can be many times the size of the body, the part must
// be counted before it is built.
func (q *quota) takeLogged(n int) error {
	if q.logged += n; q.logged > q.minLogged {
		limit := max(q.minLogged, int(min(q.budget.FreeMemory()/loggedShare, node.MaxWriteBytes)))
		if q.logged > limit {
			return fault.New(fault.PayloadTooLarge,
				"the request has more than %d bytes once its statements, each statement's params and its vectors are encoded, "+
					"which is the limit for this node's free memory and MAX_BODY_BYTES: split it into several requests", limit)
		}
	}
	return q.expand(q.size())
}

// takeParsed counts parsed parts that take n bytes.
func (q *quota) takeParsed(n int) error {
	if q.parsed += n; q.parsed > minParsedQuota {
		if limit := max(minParsedQuota, int(q.budget.Size())); q.parsed > limit {
			return fault.New(fault.PayloadTooLarge,
				"the filters, search texts or steps of the request take more than %d MiB once they are parsed, "+
					"which is the limit for this node's memory: split it into several requests", limit>>20)
		}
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
// tolerance spares ordinary requests a second wait. The request does not take its token's turn for large bodies, because
// it might keep that turn from the holder of the write lock.
func (r *request) expand(size int) error {
	held := max(int(r.body.w.bodyBytes/bodyCopies), smallTransfer)
	if size <= withTolerance(held) {
		return nil
	}
	w := r.body.w
	if writesSQL := r.body.writesSQL; writesSQL != nil && w.bodyBytes == 0 && writesSQL(r.body.buf) {
		w.transfer.SetKind(budget.SQLWrites)
	}
	// The holder of the write lock must not wait for the requests that wait for it. No other request may pass the
	// queue, because a short body could then take any amount of memory.
	w.transfer.Urgent = r.transaction != nil && r.transaction.HoldsLock()
	n := int64(size * bodyCopies)
	if !w.transfer.TryHold(n, 0) {
		if err := r.body.awaitMemory(r.Context(), n, 0); err != nil {
			return err
		}
	}
	w.bodyBytes = n
	return nil
}

// keptMemory limits what streams keep of their requests. A stream can last for days, so it must not hold memory of the
// budget, for which other requests wait.
type keptMemory struct{ bytes atomic.Int64 }

// keep accounts for size bytes until release is called. All large requests together may keep limit bytes. what names
// the things that are kept.
func (k *keptMemory) keep(size, limit int64, what string) (release func(), err error) {
	if size <= smallTransfer {
		return func() {}, nil
	}
	release = func() { k.bytes.Add(-size) }
	if k.bytes.Add(size) > max(limit, size) {
		release()
		return nil, fault.New(fault.Overloaded,
			"this node has no memory for another connection with %d KiB of %s: "+
				"try again later, or ask another node", size>>10, what)
	}
	return release, nil
}
