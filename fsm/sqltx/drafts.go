package sqltx

import (
	"bytes"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Nothing comes between the steps of the lock's holder, so their results are fixed before they are in
// the log. A node may therefore run a step as a draft, and send it to the log with a later one. If that
// node fails, the client sends its drafts again. See docs/decisions/0045-drafts.md.

// Limits of the drafts of a transaction. The step after them goes through the log, and takes them along.
const (
	maxDrafts     = 512
	maxDraftBytes = 256 << 10
	// maxDraftWork limits what the other nodes may have to run while they apply the commit.
	maxDraftWork = sqlite.LongStep / 2
	// maxDraftWindowMS limits the time after the last step in the log. Drafts do not restart the timeout,
	// so it is extended by this window.
	maxDraftWindowMS = 1000
	// legacyDraftWindowMS is the most by which a leader of version 0.4 extends the timeout.
	legacyDraftWindowMS = 100
)

var (
	errDraftsMissing = fault.New(fault.DraftsMissing,
		"the log lacks earlier statements of the transaction: send its drafts to /v1/sql/redo, and repeat the request")
	errForked = fault.New(fault.TransactionEnded,
		"the transaction is rolled back: it has run statements other than those that Kiss-Step names")
)

// drafts is the steps that the lane of this node has beyond those in the log. Table.mu guards it.
type drafts struct {
	steps []record.SQLDraft
	head  head          // after the last one
	took  time.Duration // of the lane before the first one
}

// draftWindowMS returns how long after its last step in the log a transaction may go on without one.
// The window opens when the leader proposes that step, so it includes the round trip that commits it.
func (t *transaction) draftWindowMS() int64 {
	if t.format == 0 { // A node of version 0.4 may lead.
		return min(t.timeoutMS/16, legacyDraftWindowMS)
	}
	return min(t.timeoutMS/8, maxDraftWindowMS)
}

// inDraftWindow reports whether t holds the lock and its window is open. It is called with Table.mu held.
func (t *transaction) inDraftWindow(now int64) bool {
	return t.lane != nil && now-t.active < t.draftWindowMS()
}

// tip returns the head after all steps in the lane.
func (t *transaction) tip() *head {
	if len(t.drafts.steps) > 0 {
		return &t.drafts.head
	}
	return &t.head
}

// continuesAt reports whether this node may answer a request that follows a position without the log.
// It is called with Table.mu held.
func (t *transaction) continuesAt(after record.SQLPosition, now int64) bool {
	return t.inDraftWindow(now) && t.tip().SQLPosition == after
}

// draft adds a step to the lane only, unless it must go through the log. It is called with Table.mu held.
func (t *transaction) draft(
	op record.SQLStepOp, data []byte, now int64, limits record.SQLLimits,
) (_ record.SQLPosition, ok bool) {
	d, tip, took := t.drafts, t.tip(), t.lane.Progress().Took
	if len(d.steps) == 0 {
		d.took = took
	}
	full := len(d.steps) == maxDrafts || tip.bytes-t.bytes+len(data) > maxDraftBytes || took-d.took > maxDraftWork
	// Once the commit is announced, apply must not have to undo a draft.
	committing := len(t.steps) > 0 && t.steps[len(t.steps)-1].Op == record.StepCheck
	// A draft gets the limits of the request that takes it to the log, so only the begin can lift them.
	ownLimits := limits.Lifted() && !t.limits.Lifted()
	if full || committing || ownLimits || !tip.hasRoom(data) {
		return record.SQLPosition{}, false
	}
	next, refused := tip.next(op, data, t.stepFormat(record.FormatDrafts), max(now, t.active, tip.Time))
	if refused != nil || !t.livesAt(next.step.Time) {
		return record.SQLPosition{}, false
	}
	d.steps = append(d.steps, record.SQLDraft{SQLPosition: next.head.SQLPosition, Op: op, Data: data})
	d.head = next.head
	next.step.Limits = t.stepLimits(limits)
	t.lane.Add(next.step)
	return next.head.SQLPosition, true
}

func (t *transaction) livesAt(time int64) bool {
	return t.began <= time && time-t.began <= t.lifetimeMS()
}

// add appends a step of the log to the holder of the lock. It is called with mu held.
func (tb *Table) add(t *transaction, l link) error {
	t.append(l)
	switch d := t.drafts; {
	case len(d.steps) == 0:
		t.lane.Add(l.step)
	case d.steps[0].SQLPosition == l.head.SQLPosition:
		d.steps = d.steps[1:]
	default:
		return tb.discardDrafts(t)
	}
	return nil
}

// discardDrafts returns the lane to the steps in the log. It is called with mu held.
func (tb *Table) discardDrafts(t *transaction) (err error) {
	t.drafts.steps = nil
	t.lane, err = tb.db.ReopenLane(t.steps)
	return err
}

// endDrafting prepares the commit of the holder: afterwards its lane has exactly the steps in the log.
func (tb *Table) endDrafting(t *transaction) error {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	delete(tb.open, t.id)
	if len(t.drafts.steps) == 0 {
		return nil
	}
	return tb.discardDrafts(t)
}

// adopt stages the drafts that a request of the holder brings along, as far as they continue its history.
// Others are in the log already, or were answered to nobody. An error is fatal.
func (tb *Table) adopt(t *transaction, r *request) error {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, d := range r.Progress.Drafts {
		if d.Step != t.Step+1 || !t.hasRoom(d.Data) || !t.livesAt(d.Time) {
			continue
		}
		next, refused := t.next(d.Op, bytes.Clone(d.Data), t.stepFormat(r.Format), d.Time)
		if refused != nil || next.head.SQLPosition != d.SQLPosition {
			return nil
		}
		next.step.Limits = t.stepLimits(r.SQLLimits)
		if err := tb.add(t, next); err != nil {
			return err
		}
	}
	return nil
}

// resume compares the history of the holder with the one that the client of a request has seen. If decided
// is set, res is the result of the request: a refusal, or the number of a step that it repeats. An error is
// fatal.
func (tb *Table) resume(
	c *record.Change, index uint64, t *transaction, r *request,
) (res record.Result, decided bool, err error) {
	if err := tb.adopt(t, r); err != nil {
		return res, false, err
	}
	res = record.Result{Kind: record.KindSQLStep, Index: index, Offset: c.Offset}
	after := r.Progress.After
	if after.Step > t.Step {
		res.Fault = errDraftsMissing
		return res, true, nil
	}
	unseen := t.steps[after.Step:]
	first := slices.IndexFunc(unseen, func(s sqlite.Step) bool { return s.Op != record.StepCheck })
	switch {
	case t.position(after.Step) != after:
	case first < 0 || !r.extendsHistory():
		return res, false, nil
	case r.repeats(&unseen[first]):
		tb.mu.Lock()
		defer tb.mu.Unlock()
		t.touch(c.Time)
		t.extend(c.Time, r.SQLLimits)
		res.Count = after.Step + uint64(first) + 1
		return res, true, nil
	}
	res.Fault = errForked
	return res, true, tb.rollback(t)
}

// extendsHistory reports whether the client of a request must have seen all earlier steps.
func (r *request) extendsHistory() bool {
	return r.step.Op <= record.StepRollbackTo || r.step.Op == record.StepCommit
}

// repeats reports whether a request asks for a step.
func (r *request) repeats(s *sqlite.Step) bool {
	return r.step.Op == s.Op && (s.Op != record.StepExec || bytes.Equal(r.step.Data, s.Exec))
}
