package sqltx

import (
	"bytes"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// No other write can come between the steps of the transaction that holds the write lock, so their results
// are determined before they reach the log. A node may therefore run and answer a step at once, and send it
// to the log together with a later step. Such a step is called a draft. If the node fails, the client sends
// its drafts again. See docs/decisions/0045-drafts.md.

// These constants limit the drafts of a transaction, which are the steps that this node has run but not yet
// logged. Once a limit is reached, the next step is written to the log together with all pending drafts.
const (
	maxDrafts     = 512
	maxDraftBytes = 256 << 10
	// maxDraftWork limits the total running time of the steps that are not logged yet. The other nodes may
	// learn of these steps only with the commit, and must then run them all before they can apply further
	// entries.
	maxDraftWork = sqlite.LongStep / 2
	// maxDraftWindowMS limits the draft window: the time after a logged step during which further steps can
	// run without being logged. Unlogged steps do not restart the transaction's idle timeout, so the leader
	// adds the window to that timeout.
	maxDraftWindowMS = 1000
)

var (
	errDraftsMissing = fault.New(fault.DraftsMissing,
		"the log lacks earlier statements of the transaction: send its drafts to /v1/sql/redo, and repeat the request")
	errForked = fault.New(fault.TransactionEnded,
		"the transaction is rolled back: it has run statements other than those that Kiss-Step names")
)

// drafts holds the steps of a transaction that this node has started to run, but that are not in the log
// yet. Table.mu guards it.
type drafts struct {
	steps []record.SQLDraft
	head  head          // the state of the transaction after the last draft
	took  time.Duration // the transaction's total running time before the first unlogged step
}

// draftWindowMS returns for how long after its last logged step t is allowed to run steps without logging
// them. This period starts when the leader proposes the logged step, so replicating that step uses up part
// of it.
func (t *transaction) draftWindowMS() int64 { return min(t.timeoutMS/8, maxDraftWindowMS) }

// inDraftWindow reports whether t is allowed to run a step at the given time without logging it. That
// requires t to hold the write lock, and its last logged step to be recent enough. It is called with
// Table.mu held.
func (t *transaction) inDraftWindow(now int64) bool {
	return t.lane != nil && now-t.active < t.draftWindowMS()
}

// tip returns the state of t after its latest step, even if that step is not in the log yet.
func (t *transaction) tip() *head {
	if len(t.drafts.steps) > 0 {
		return &t.drafts.head
	}
	return &t.head
}

// continuesAt reports whether this node is allowed to answer a request without writing to the log. That
// requires inDraftWindow to be true, and the client to have seen the latest step of t. The parameter after
// is the position of the last step that the client has seen. It is called with Table.mu held.
func (t *transaction) continuesAt(after record.SQLPosition, now int64) bool {
	return t.inDraftWindow(now) && t.tip().SQLPosition == after
}

// draft starts running a step on this node without logging it, and returns the step. ok is false
// if the step has to go through the log instead. It is called with Table.mu held.
func (t *transaction) draft(
	op record.SQLStepOp, data []byte, now int64, limits record.SQLLimits,
) (_ record.SQLDraft, ok bool) {
	d, tip, took := t.drafts, t.tip(), t.lane.Progress().Took
	if len(d.steps) == 0 {
		d.took = took
	}
	full := len(d.steps) == maxDrafts || tip.bytes-t.bytes+len(data) > maxDraftBytes || took-d.took > maxDraftWork
	// A StepCheck means that a commit is on its way. Run no unlogged steps after it, because the commit
	// would not include them, and they would have to be undone.
	committing := len(t.steps) > 0 && t.steps[len(t.steps)-1].Op == record.StepCheck
	// An unlogged step reaches the log as part of a later request, and other nodes run it under that
	// request's limits. A step that lifts the default limits must therefore be logged on its own, unless
	// the limits are lifted for the whole transaction.
	ownLimits := limits.Lifted() && !t.limits.Lifted()
	if full || committing || ownLimits || !tip.hasRoom(data) {
		return record.SQLDraft{}, false
	}
	now = max(now, t.active, tip.Time)
	next, refused := tip.next(op, data, t.stepFormat(record.FormatDrafts), now, record.NewSecret())
	if refused != nil || !t.livesAt(now) {
		return record.SQLDraft{}, false
	}
	draft := record.SQLDraft{SQLPosition: next.head.SQLPosition, Op: op, Data: data, Salt: next.step.Salt}
	d.steps = append(d.steps, draft)
	d.head = next.head
	next.step.Limits = t.stepLimits(limits)
	t.lane.Add(next.step)
	return draft, true
}

func (t *transaction) livesAt(time int64) bool {
	return t.began <= time && time-t.began <= t.lifetimeMS()
}

// add appends the logged step l to t, which holds the write lock. This node may already have run steps
// ahead of the log (drafts). If l equals the oldest draft, it does not run again. If l differs, all drafts
// are undone. add is called with mu held.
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

// discardDrafts undoes the steps of t that are not in the log, by rolling the transaction back and running
// the logged steps again. It is called with mu held.
func (tb *Table) discardDrafts(t *transaction) (err error) {
	t.drafts.steps = nil
	t.lane, err = tb.db.ReopenLane(t.steps)
	return err
}

// endDrafting prepares t, which holds the write lock, for its commit. It undoes any steps that this node
// has run but that are not in the log.
func (tb *Table) endDrafting(t *transaction) error {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	delete(tb.open, t.id)
	if len(t.drafts.steps) == 0 {
		return nil
	}
	return tb.discardDrafts(t)
}

// adopt appends the drafts in r to the history of t, which holds the write lock. Drafts are earlier steps
// that a node has run without logging them. A draft that does not continue the history is ignored: either
// it is already in the log, or no client has received its result. An error is fatal.
func (tb *Table) adopt(t *transaction, r *request) error {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, d := range r.Progress.Drafts {
		if d.Step != t.Step+1 || !t.hasRoom(d.Data) || !t.livesAt(d.Time) {
			continue
		}
		next, refused := t.next(d.Op, bytes.Clone(d.Data), t.stepFormat(r.Format), d.Time, d.Salt)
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

// resume brings the history of t up to date before r runs. r may carry earlier steps that a node has run
// without logging them. resume appends those steps, and then checks that the history contains the last step
// that the client has seen.
//
// If resume returns decided == true, r must not run, and res is the result of r. That result is a refusal, or
// holds the number of the original step if r is a retry. An error is fatal.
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

// extendsHistory reports whether r is a write, a savepoint statement or a commit. The client must have seen
// all earlier steps before it sends such a request.
func (r *request) extendsHistory() bool {
	return r.step.Op <= record.StepRollbackTo || r.step.Op == record.StepCommit
}

// repeats reports whether r is a retry of step s.
func (r *request) repeats(s *sqlite.Step) bool {
	return r.step.Op == s.Op && (s.Op != record.StepExec || bytes.Equal(r.step.Data, s.Exec))
}
