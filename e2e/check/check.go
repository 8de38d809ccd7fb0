// Package check verifies a cluster against the history of its clients' requests and responses.
// The event stream is the total order of all writes, so every response can be checked against
// it: a write must appear at the offset of its response, a read must return the state that
// results from replaying the stream up to its offset, and no write or linearizable read may be
// ordered before an operation that completed before it was invoked.
package check

import (
	"fmt"
	"sync"
	"time"
)

// Outcome is the result of a write as its client observed it.
type Outcome string

// These are the possible outcomes of a write.
const (
	Done    Outcome = "done"    // The write was acknowledged.
	Refused Outcome = "refused" // The write's condition did not hold.
	Never   Outcome = "never"   // The response says that nothing was written.
	Unknown Outcome = "unknown" // The write took effect either once or never.
)

// Write is a requested change. Values are unique within a history.
type Write struct {
	// Name is the item's name in a Store, or SQLRows for the insert of a row.
	Name string
	// Value is the new JSON value. It is empty for a delete.
	Value      string
	IfRevision *uint64
	TTL        time.Duration // Zero means no expiry.
	// Patch marks a write that is refused unless the item exists.
	Patch bool
	// Owner, if not empty, makes the write fail if the item is a Product of another owner.
	Owner string

	// Revision is the revision in the response, or 0 if the response had none.
	Revision uint64
}

// Read is a read request and its result.
type Read struct {
	// Name selects a single item.
	Name string
	// Prefix selects all items whose names start with it. It applies if neither Name nor Filter is set.
	Prefix string
	// Contains restricts a read that selects by Prefix to the items whose value contains this text.
	Contains string
	// Filter selects products of the catalog.
	Filter *Filter
	// Latest is set for a linearizable read.
	Latest bool
	// AtLeast is a lower bound for the offset of the response. The read must see all events up to AtLeast.
	AtLeast uint64
	Saw     Store

	// First is the maximum number of items in the result. If it is not 0, the read returns the items with the
	// lowest values, in ascending order.
	First int
	// Order lists the names of the items in the order of the response.
	Order []string
	// Count is the total number of matches of Filter, according to the response.
	Count *int

	// Answer is set if the read is a question about the articles.
	Answer *Answer
	// Ready is set if the read is a status that has reported the articles to be embedded up to AtLeast.
	Ready bool
}

// Clear is a bulk delete. It deletes either the products that Filter selects, or all items whose name
// begins with Prefix and whose value includes the text in the field Contains.
type Clear struct {
	Prefix   string
	Contains string
	Filter   *Filter
	Deleted  int // the number of deleted items, according to the response
}

// Op is one request in the history. Reads are recorded only if they received a response; writes are
// recorded even if they did not.
type Op struct {
	Client int
	// Call and End are when the operation started and ended, relative to the start of the history.
	Call, End time.Duration
	Outcome   Outcome
	Offset    uint64 // Kiss-Offset of the response
	// Writes lists the requested changes. Several writes form a transaction.
	Writes []Write
	Read   *Read
	Clear  *Clear
	Add    *Add
	Update *Update

	// Transaction is the SQL part of the operation, if any. The SQL and the changes in the field Writes take
	// effect as one atomic unit.
	Transaction *Transaction
}

// History records the operations of all clients. It is safe for concurrent use.
type History struct {
	Began time.Time

	mu  sync.Mutex
	ops []Op
}

// NewHistory returns an empty history that begins now.
func NewHistory() *History { return &History{Began: time.Now()} }

// Now returns the time since the history began.
func (h *History) Now() time.Duration { return time.Since(h.Began) }

// Add records an operation that has just ended.
func (h *History) Add(op Op) {
	op.End = h.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, op)
}

// Ops returns the operations so far, in the order in which they ended.
func (h *History) Ops() []Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ops[:len(h.ops):len(h.ops)]
}

// maxExamples limits the violations that a Result describes.
const maxExamples = 10

// Result is the result of a checker.
type Result struct {
	Name string
	// Checked is the number of facts that were checked. If it is 0, the result proves nothing.
	Checked  int
	Violated int
	Examples []string // the first violations
}

func (v *Result) violated(format string, args ...any) {
	if v.Violated++; len(v.Examples) < maxExamples {
		v.Examples = append(v.Examples, fmt.Sprintf(format, args...))
	}
}

// String begins with "ok" only if the check has had a case, and has passed.
func (v *Result) String() string {
	var text string
	switch {
	case v.Violated > 0:
		text = fmt.Sprintf("FAIL  %s (%d of %d)", v.Name, v.Violated, v.Checked)
	case v.Checked == 0:
		text = fmt.Sprintf("skip  %s (the run had no case)", v.Name)
	default:
		text = fmt.Sprintf("ok    %s (%d)", v.Name, v.Checked)
	}
	for _, example := range v.Examples {
		text += "\n        " + example
	}
	return text
}

// Check compares a history, which began at the given time, with the stream of the
// cluster.
func Check(began time.Time, ops []Op, stream []Event) []*Result {
	return []*Result{
		wellFormed(stream),
		acknowledged(ops, stream),
		atMostOnce(ops, stream),
		realTimeOrder(ops, stream),
		asOfOffset(ops, stream),
		cleared(ops, stream),
		clockSkew(began, ops, stream),
	}
}
