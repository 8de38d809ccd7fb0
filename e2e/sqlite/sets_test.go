package sqlite

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/sets"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

func startWithRuns(t *testing.T) *harness.Cluster {
	c := harness.Start(t, 3, harness.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	harness.ExecScript(t, c.Leader().Client, sets.CreateRuns)
	return c
}

// callAdd calls "add" on m, with the name of the test as the idempotency key. It calls found after each lookup of the
// text, before the text is proposed. An error of found is the error of binding that text.
func callAdd(t *testing.T, m *harness.Member, found func(lookup int) error) (replayed bool, err error) {
	lookups := 0
	bind := func(text string) (iter.Seq[record.SQLStatement], error) {
		lookups++
		return slices.Values([]record.SQLStatement{{SQL: []byte(text)}}), found(lookups - 1)
	}
	var w node.Write
	if err := w.SetIdempotencyKey(nil, t.Name()); err != nil {
		return false, err
	}
	_, _, err = m.Node.SQL.ExecCall(harness.RequestContext(t), &node.SQLCall{Set: "app", Name: "add", Bind: bind}, &w)
	return w.Replayed, err
}

// retriedCall is a call whose first request loses the race against some new texts, and whose retry goes to another node.
type retriedCall struct {
	refusals int    // how often the guard refuses the first request; it is also the final version of the text
	fate     string // what then happens to the first request
	outdated int    // the version that the retry finds at first
}

// TestRetriedCallOfASet retries a call at every point of its sequence of idempotency keys.
func TestRetriedCallOfASet(t *testing.T) {
	t.Parallel()
	nodes := startWithRuns(t).Members()
	for refusals := range testenv.Sample(2, 5) {
		for i, fate := range []string{"ends", "dies", "is overtaken"} {
			for outdated := range refusals + 2 {
				r := retriedCall{refusals, fate, outdated}
				t.Run(fmt.Sprintf("%+v", r), func(t *testing.T) { r.run(t, nodes[i], nodes[(i+1)%3]) })
			}
		}
	}
}

func (r retriedCall) run(t *testing.T, first, second *harness.Member) {
	retry := func(wantReplayed bool) {
		harness.ExecScript(t, second.Client, sets.StoreVersion(r.outdated))
		replayed, err := callAdd(t, second, func(int) error {
			harness.ExecScript(t, first.Client, sets.StoreVersion(r.refusals))
			return nil
		})
		if err != nil || replayed != wantReplayed {
			t.Fatalf("the retry: replayed %t, %v", replayed, err)
		}
	}
	errDied := errors.New("the node has died")
	harness.ExecScript(t, first.Client, "DELETE FROM runs;"+sets.StoreVersion(0))
	overtaken := false
	replayed, err := callAdd(t, first, func(lookup int) error {
		switch {
		case lookup < r.refusals:
			harness.ExecScript(t, second.Client, sets.StoreVersion(lookup+1))
		case r.fate == "dies":
			return errDied
		case r.fate == "is overtaken" && !overtaken:
			retry(false)
			overtaken = true
		}
		return nil
	})
	gaveUp := fault.Is(err, fault.Overloaded) && r.refusals >= 3
	if err == nil && replayed != overtaken || err != nil && (replayed || !gaveUp && !errors.Is(err, errDied)) {
		t.Fatalf("the first request: replayed %t, %v", replayed, err)
	}
	retry(err == nil || overtaken)
	r.checkRefusedRetries(t, second)
	sets.WantRuns(t, first.Client, fmt.Sprint(r.refusals))
}

// checkRefusedRetries changes and removes the text of a call that has run. The refusals must not count as replayed,
// because a client would conclude that the call has not run.
func (retriedCall) checkRefusedRetries(t *testing.T, m *harness.Member) {
	for change, want := range map[string]fault.Code{
		sets.StoreVersion(99): fault.IdempotencyMismatch, "DELETE FROM kissvdb_statements": fault.Forbidden,
	} {
		harness.ExecScript(t, m.Client, sets.StoreVersion(-1))
		replayed, err := callAdd(t, m, func(int) error {
			harness.ExecScript(t, m.Client, change)
			return nil
		})
		if replayed || !fault.Is(err, want) {
			t.Fatalf("a retry after %s: replayed %t, %v", change, replayed, err)
		}
	}
}

func TestCallsOnALaggingNode(t *testing.T) {
	t.Parallel()
	c := startWithRuns(t)
	leader, followers := c.Roles()
	lagging := followers[0]
	harness.ExecScript(t, lagging.Client, sets.StoreVersion(0))
	c.Partition(lagging)
	harness.ExecScript(t, leader.Client, sets.StoreVersion(1)+"INSERT INTO kissvdb_statements VALUES ('app', 'one', 'SELECT 1')")

	// The node has the text of the fallback, but must not use it before the leader has confirmed that "one" is missing.
	bind := func(string) (iter.Seq[record.SQLStatement], error) {
		return slices.Values([]record.SQLStatement{{SQL: []byte("SELECT 2")}}), nil
	}
	unknown := &node.SQLCall{Set: "app", Name: "one", Fallback: &node.SQLCall{Set: "app", Name: "add", Bind: bind}}
	ctx, sql, errs := c.Context(), lagging.Node.SQL, make(chan error, 5)
	for _, level := range []node.Read{{}, {Linearizable: true}} {
		go func() {
			_, _, err := sql.CallRows(ctx, unknown, level)
			errs <- err
		}()
		go func() {
			_, err := sql.LiveCall(ctx, unknown, level)
			errs <- err
		}()
	}
	go func() {
		_, _, err := sql.ExecCall(ctx, unknown, &node.Write{})
		errs <- err
	}()
	for range cap(errs) {
		if err := <-errs; !fault.Is(err, fault.NoLeader) || ctx.Err() != nil {
			t.Errorf("a name that the node lacks: %v, and the request's context has %v", err, ctx.Err())
		}
	}

	_, err := callAdd(t, lagging, func(lookup int) error {
		if lookup > 0 {
			return nil
		}
		c.Heal(lagging)
		c.WaitApplied(leader.Node.Offset())
		return fault.New(fault.InvalidArgument, "the parameters do not fit the outdated text")
	})
	c.Must(err)
	sets.WantRuns(t, leader.Client, "1")
}

// TestCallSeesAChangeThroughAnotherNode changes the text while the caller's node is cut off, and has the old text cached.
func TestCallSeesAChangeThroughAnotherNode(t *testing.T) {
	t.Parallel()
	c := startWithRuns(t)
	caller := c.Followers()[0]
	bind := func(text string) (iter.Seq[record.SQLStatement], error) {
		c.Heal(caller)
		return slices.Values([]record.SQLStatement{{SQL: []byte(text)}}), nil
	}
	callAfter := func(change string) error {
		c.Partition(caller)
		harness.ExecScript(t, c.Leader().Client, change)
		_, _, err := caller.Node.SQL.ExecCall(c.Context(), &node.SQLCall{Set: "app", Name: "add", Bind: bind}, &node.Write{})
		return err
	}
	harness.ExecScript(t, caller.Client, sets.StoreVersion(0))
	c.Must(callAfter("DELETE FROM runs"))
	c.Must(callAfter("DELETE FROM runs;" + sets.StoreVersion(1)))
	if err := callAfter("DELETE FROM kissvdb_statements"); !fault.Is(err, fault.Forbidden) {
		t.Errorf("the call of a deleted text: %v", err)
	}
	sets.WantRuns(t, caller.Client, "1")
}

func TestCallBehindAMigration(t *testing.T) {
	t.Parallel()
	c := harness.StartKeyed(t, harness.APIKey, "--sqlite-enabled")
	sets.CallBehindMigrations(t, c.Followers()[0])
}
