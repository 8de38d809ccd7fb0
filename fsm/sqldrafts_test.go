package fsm_test

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// drafting is a transaction whose steps the test node runs as drafts, that is, before they are logged.
type drafting struct {
	*sqlLog
	id    uint64
	after record.SQLPosition
}

func newDrafting(t *testing.T) *drafting {
	t.Parallel()
	l := newSQLLog(t)
	id := l.do(&record.SQLBegin{TimeoutMS: 1600}).done().Transaction
	return &drafting{sqlLog: l, id: id, after: sqltx.Start(id)}
}

func (d *drafting) handle() sqltx.Handle { return d.f.SQLTransaction(d.id, nil) }

// try asks the node to run a step of the transaction without logging it first, and reports whether the node
// has accepted the step. It ignores the step's result, which might not arrive in time.
func (d *drafting) try(op record.SQLStepOp, text string) bool {
	before := len(d.handle().Drafts())
	d.handle().Draft(d.t.Context(), d.after, op, sqlStep(d.id, op, text).Data, d.now)
	drafts := d.handle().Drafts()
	if len(drafts) == before {
		return false
	}
	d.after = drafts[before].SQLPosition
	return true
}

func (d *drafting) draft(op record.SQLStepOp, text string) {
	d.t.Helper()
	if !d.try(op, text) {
		d.t.Fatalf("%s is no draft", text)
	}
}

// send applies a step from a client whose last seen position is d.after. The step's record also carries the
// given drafts, which are earlier steps that were not logged yet.
func (d *drafting) send(op record.SQLStepOp, text string, drafts ...record.SQLDraft) *record.Result {
	c := d.call(sqlStep(d.id, op, text), 1000)
	c.Progress = record.SQLProgress{After: d.after, Drafts: drafts}
	if op == record.StepCommit {
		c.Progress.Done = d.settled(d.id, true)
	}
	d.apply(c)
	return c.done()
}

// wantEverywhere checks the committed rows on the test node and on a new node that replays the log.
func (d *drafting) wantEverywhere(want string) {
	d.t.Helper()
	other := opened(d.t, inMemory())
	d.replay(other, 0)
	for _, f := range []*fsm.FSM{d.f, other} {
		if got := d.list(f, 0); got != want {
			d.t.Errorf("the rows are %q, want %q", got, want)
		}
	}
}

const insertNow = "INSERT INTO t VALUES (unixepoch('subsec') || ':' || random())"

func TestDraftKeepsItsResult(t *testing.T) {
	d := newDrafting(t)
	d.now += 50
	d.draft(record.StepExec, insertNow)
	seen := d.list(d.f, d.id)
	d.now += 500
	if res := d.send(record.StepCommit, ""); !fault.Is(res.Fault, fault.DraftsMissing) {
		t.Fatalf("without its drafts, the commit has %+v", res)
	}
	if res := d.send(record.StepCommit, "", d.handle().Drafts()...); res.Fault != nil {
		t.Fatal(res.Fault)
	}
	d.wantEverywhere(seen)
}

// TestRetryOfADraft retries a step that a node has run but not yet logged. The step must take effect only
// once, with the result of whichever attempt reaches the log first.
func TestRetryOfADraft(t *testing.T) {
	for _, name := range []string{"the draft is first", "the retry is first"} {
		t.Run(name, func(t *testing.T) {
			d := newDrafting(t)
			start := d.after
			d.draft(record.StepExec, insertNow)
			stale, drafted := d.handle().Drafts(), d.list(d.f, d.id)
			d.after, d.now = start, d.now+20
			attempts := [][]record.SQLDraft{stale, nil}
			if name == "the retry is first" {
				attempts = [][]record.SQLDraft{nil, stale}
			}
			first, second := d.send(record.StepExec, insertNow, attempts[0]...), d.send(record.StepExec, insertNow, attempts[1]...)
			if first.Count != 1 || second.Count != 1 {
				t.Fatalf("the attempts have %+v and %+v", first, second)
			}
			d.after = d.answer(d.id, second).Position
			seen := d.list(d.f, d.id)
			if kept := seen == drafted; kept != (attempts[0] != nil) {
				t.Errorf("the draft has written %s, and the transaction sees %s", drafted, seen)
			}
			d.send(record.StepCommit, "")
			d.wantEverywhere(seen)
		})
	}
}

// TestForkIsRolledBack checks that a transaction is rolled back if its logged steps differ from the steps
// that its client has seen.
func TestForkIsRolledBack(t *testing.T) {
	d := newDrafting(t)
	d.draft(record.StepExec, "INSERT INTO t VALUES (1)")
	drafts := d.handle().Drafts()
	d.do(sqlStep(d.id, record.StepExec, "INSERT INTO t VALUES (2)"))
	if res := d.send(record.StepCommit, "", drafts...); !fault.Is(res.Fault, fault.TransactionEnded) {
		t.Errorf("the commit has %+v", res)
	}
	d.wantEverywhere("")
}

func TestCommitWithoutADraftUndoesIt(t *testing.T) {
	d := newDrafting(t)
	d.after = d.answer(d.id, d.send(record.StepExec, "INSERT INTO t VALUES (1)")).Position
	d.draft(record.StepSavepoint, "s")
	d.try(record.StepExec, "INSERT OR ROLLBACK INTO t(rowid) VALUES (1)")
	d.do(sqlStep(d.id, record.StepCommit, ""))
	d.wantEverywhere("1")
}

// TestDraftsFollowTheLog checks that steps which run without being logged neither keep a transaction alive
// past its idle timeout nor shorten that timeout.
func TestDraftsFollowTheLog(t *testing.T) {
	d := newDrafting(t)
	began := d.now
	d.now += 199
	d.draft(record.StepSavepoint, "s")
	if a := d.f.SQLTransactions().Agenda(d.now+1600, began); a.Due {
		t.Errorf("the transaction times out early: %+v", a)
	}
	if d.now++; d.try(record.StepRelease, "s") || d.handle().Unannounced(d.after, d.now) != nil {
		t.Error("it goes on without the log")
	}
	d.send(record.StepKeepAlive, "", d.handle().Drafts()...)
	restore(t, d.f, snapshot(t, d.f))
	d.draft(record.StepRelease, "s")
	d.send(record.StepCheck, "", d.handle().Drafts()...)
	if d.try(record.StepSavepoint, "s") {
		t.Error("a draft follows the check of the commit")
	}
	if res := d.send(record.StepCommit, ""); res.Fault != nil {
		t.Error(res.Fault)
	}
}

// TestDraftWindow checks the length of the draft window. This is the period after a logged step of a
// transaction in which further steps may run without being logged. The window must be longer than distant
// nodes need to replicate an SQLBegin. The leader must extend the transaction's idle timeout by exactly the
// length of the window.
func TestDraftWindow(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		format          uint64
		timeout, window int64
	}{
		{record.FormatVersioned, 5000, 625},
		{record.FormatVersioned, 60_000, 1000},
		{record.FormatDrafts, 5000, 625},
		{record.FormatDrafts, 800, 100},
	} {
		l := newSQLLogOf(t, c.format, onDisk(t.TempDir()))
		id := l.do(&record.SQLBegin{TimeoutMS: c.timeout}).done().Transaction
		restore(t, l.f, snapshot(t, l.f))
		d, began := &drafting{sqlLog: l, id: id, after: sqltx.Start(id)}, l.now
		if end := d.f.SQLTransactions().Agenda(began, 0).Next - began; end != c.timeout+c.window {
			t.Errorf("%+v: the transaction ends after %d ms", c, end)
		}
		if d.now += c.window - 1; !d.try(record.StepSavepoint, "s") || !d.handle().HasFullTimeout(d.now) {
			t.Errorf("%+v: the window closes early", c)
		}
		if d.now++; d.try(record.StepRelease, "s") || d.handle().HasFullTimeout(d.now) {
			t.Errorf("%+v: the window closes late", c)
		}
	}
}
