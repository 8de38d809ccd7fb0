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

// The outcomes.
const (
	Done    Outcome = "done"    // acknowledged
	Refused Outcome = "refused" // its condition did not hold
	Never   Outcome = "never"   // according to the response, nothing was written
	Unknown Outcome = "unknown" // no response: it took effect once or never
)

// Write is a requested change. Values are unique within a history.
type Write struct {
	Name       string // of the item, as in a Store; SQLRows for a row
	Value      string // JSON; empty = a delete
	IfRevision *uint64
	TTL        time.Duration // 0 = no expiry
	Patch      bool          // refused unless the item exists
	Owner      string        // refused if the item is the Product of another; empty = no rule

	Revision uint64 // from the response; 0 = none
}

// Read is a read request and its result.
type Read struct {
	Name     string  // of one item
	Prefix   string  // or of all items with this name prefix
	Contains string  // and whose values contain this
	Filter   *Filter // or of products
	Latest   bool    // linearizable
	AtLeast  uint64  // the offset it must reflect
	Saw      Store

	First int      // only so many items, by ascending value; 0 = all
	Order []string // their names, as shown
	Count *int     // of all matches of Filter, as shown
}

// Clear is a bulk delete of all items whose name begins with Prefix and whose value contains
// Contains, or of the products that Filter selects.
type Clear struct {
	Prefix   string
	Contains string
	Filter   *Filter
	Deleted  int // from the response
}

// Op is a request that received a response, or a write that did not.
type Op struct {
	Client    int
	Call, End time.Duration // since the history began
	Outcome   Outcome
	Offset    uint64  // Kiss-Offset of the response
	Writes    []Write // more than one is a transaction
	Read      *Read
	Clear     *Clear
	Add       *Add
	Update    *Update

	Transaction *Transaction // its Writes take effect with it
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
	Name     string
	Checked  int // number of checked facts; with 0, the result is meaningless
	Violated int
	Examples []string // the first violations
}

func (v *Result) violated(format string, args ...any) {
	if v.Violated++; len(v.Examples) < maxExamples {
		v.Examples = append(v.Examples, fmt.Sprintf(format, args...))
	}
}

// String implements fmt.Stringer.
func (v *Result) String() string {
	text := fmt.Sprintf("ok    %s (%d)", v.Name, v.Checked)
	if v.Violated > 0 {
		text = fmt.Sprintf("FAIL  %s (%d of %d)", v.Name, v.Violated, v.Checked)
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
