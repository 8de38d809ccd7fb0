// Package check judges a cluster by what its clients did and were told. The
// stream of events is the order in which everything happened, so every answer
// can be held against it: a write must stand in it where the answer says, a
// read must tell what the stream has made of the store up to the offset of the
// answer, and no answer may be older than one that was there before it was
// asked for.
package check

import (
	"fmt"
	"sync"
	"time"
)

// Outcome is what a client knows about a write.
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
	TTL        time.Duration // 0 = for good
	Patch      bool          // refused unless the item is there

	Revision uint64 // that was answered; 0 = none was
}

// Read is what a client wanted to read, and the result.
type Read struct {
	Name     string // of one item
	Prefix   string // or of all whose names begin so
	Contains string // and whose values contain this
	Latest   bool   // linearizable
	AtLeast  uint64 // the offset it must reflect
	Saw      Store
}

// Clear is a delete of everything whose name begins with Prefix and whose value contains
// Contains.
type Clear struct {
	Prefix   string
	Contains string
	Deleted  int // that was answered
}

// Op is one request that was answered, or a write that was not.
type Op struct {
	Client    int
	Call, End time.Duration // since the history began
	Outcome   Outcome
	Offset    uint64  // Kiss-Offset of the answer
	Writes    []Write // more than one is a transaction
	Read      *Read
	Clear     *Clear
}

// History is everything that the clients did and saw. It is safe for concurrent use.
type History struct {
	Began time.Time

	mu  sync.Mutex
	ops []Op
}

// NewHistory returns an empty history that begins now.
func NewHistory() *History { return &History{Began: time.Now()} }

// Now returns the time since the history began.
func (h *History) Now() time.Duration { return time.Since(h.Began) }

// Add notes an operation that has just ended.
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

// shown is how many violations of one kind a verdict tells in words.
const shown = 10

// Result is the result of a checker.
type Result struct {
	Name     string
	Checked  int // number of checked facts; with 0, the result is meaningless
	Violated int
	Examples []string // the first violations
}

func (v *Result) violated(format string, args ...any) {
	if v.Violated++; len(v.Examples) < shown {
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
		inOrder(ops, stream),
		asOfOffset(ops, stream),
		cleared(ops, stream),
		inTime(began, ops, stream),
	}
}
