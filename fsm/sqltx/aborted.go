package sqltx

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// Any request of a transaction, on any node, can be the first to notice that a step has failed, and roll the transaction
// back. The request of the failed step may then still be waiting for its result, on a node that has not even finished
// the step. The rollback therefore carries the step's fault, and each node remembers it. This memory is local, and has
// no effect on the results of apply.

// maxAborted and maxAbortedBytes limit the number of aborted transactions that a node remembers, and the size of their
// messages. Only the requests that were running at the rollback need them.
const (
	maxAborted      = 256
	maxAbortedBytes = 4 << 20
)

// aborted is a transaction that was rolled back while it had a failed or unfinished step.
type aborted struct {
	id     uint64
	owner  []byte
	failed *sqlite.FailedStep // nil if no step is known to have failed
}

// NewStepAbort returns a record that rolls back a client's transaction because of a failed step.
func NewStepAbort(id uint64, failed *sqlite.FailedStep) *record.SQLAbort {
	a := NewAbort(id, failed.Fault)
	a.Step = failed.Number
	return a
}

// failedStep returns the step of t that a names, or nil.
func (t *transaction) failedStep(a *record.SQLAbort) *sqlite.FailedStep {
	res, err := record.DecodeResult(a.Refusal)
	if a.Step == 0 || err != nil || res.Fault == nil {
		return nil
	}
	failed := &sqlite.FailedStep{Number: a.Step, Op: record.StepExec, Fault: res.Fault}
	if a.Step <= t.Step { // A later step is a draft of another node.
		failed.Op = t.steps[a.Step-1].Op
	}
	return failed
}

// noteAborted remembers t, which holds the write lock and is being rolled back, if it has a failed or unfinished step.
// logged is the failed step that the log names, or nil.
func (tb *Table) noteAborted(t *transaction, logged *sqlite.FailedStep) {
	p := t.lane.Progress()
	failed := cmp.Or(logged, p.Failed)
	if failed == nil && !p.Busy {
		return
	}
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for len(tb.aborted) == maxAborted || messageBytes(tb.aborted) > maxAbortedBytes {
		tb.aborted = slices.Delete(tb.aborted, 0, 1)
	}
	tb.aborted = append(tb.aborted, aborted{id: t.id, owner: t.owner, failed: failed})
}

func messageBytes(all []aborted) (size int) {
	for _, a := range all {
		if a.failed != nil {
			size += len(a.failed.Fault.Message)
		}
	}
	return size
}

// Aborted reports whether the log has recently rolled the transaction back while it had a failed or unfinished step.
// failed is nil unless a step has failed. If ok is false, the transaction may be open, committed or rolled back.
func (h Handle) Aborted() (failed *sqlite.FailedStep, ok bool) {
	tb := h.s.Table
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, a := range tb.aborted {
		if a.id == h.id && bytes.Equal(a.owner, h.owner) {
			return a.failed, true
		}
	}
	return nil, false
}
