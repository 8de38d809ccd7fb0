package api

import (
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// The memory budget charges a request for its body. This file charges the requests that stand for much more than their
// bodies. docs/decisions/0060-expansion.md lists the ways in which that can happen.

// quota counts the bytes that the parts of a request take once they are decoded. A part that can be large is counted
// before it is built.
type quota struct {
	used int
	// expand obtains the memory for a request of the given size.
	expand func(size int) error
	// maxSQL limits the total size of the statements and their parameters.
	maxSQL int
}

func (r *request) newQuota() *quota {
	return &quota{expand: r.expand, maxSQL: max(node.MaxWriteBytes, r.body.limits.maxBytes)}
}

// takeSQL counts a statement that takes n bytes with its parameters.
func (q *quota) takeSQL(n int) error {
	if q.used += n; q.used > q.maxSQL {
		return fault.New(fault.PayloadTooLarge,
			"the statements have more than %d bytes if each statement's params are counted: send them in several requests",
			q.maxSQL)
	}
	return q.expand(q.used)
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
