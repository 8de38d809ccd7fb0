package e2e

import (
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const (
	setsAPIKey     = "the-key-of-the-clusters-with-sets"
	createSetTable = `CREATE TABLE kissvdb_statements(set_name TEXT NOT NULL, name TEXT NOT NULL, sql TEXT NOT NULL,
		PRIMARY KEY(set_name, name));`
	createRuns = createSetTable + "CREATE TABLE runs(version);"
)

// storeVersion returns the SQL that makes the call "add" insert the given value into the table "runs".
func storeVersion(value any) string {
	return fmt.Sprintf("REPLACE INTO kissvdb_statements VALUES ('app', 'add', 'INSERT INTO runs VALUES (%v)');", value)
}

func signSQLClaim(t testing.TB, claim access.SQLClaim) string {
	claims := access.Claims{SQL: claim}
	claims.Subject, claims.ExpiresAt = "ann", jwt.NewNumericDate(time.Now().Add(time.Hour))
	token, err := access.Sign(setsAPIKey, claims)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func execScript(t *testing.T, c *Client, script string) {
	t.Helper()
	mustDo(t, c, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": script, "script": true}, nil)
}

// wantRuns checks the values in the table "runs".
func wantRuns(t *testing.T, c *Client, want string) {
	t.Helper()
	var got struct{ Rows []struct{ Versions string } }
	body := map[string]any{"sql": "SELECT group_concat(version) versions FROM runs"}
	mustDo(t, c, http.MethodPost, "/v1/sql/query?consistency=linearizable", body, &got)
	if got.Rows[0].Versions != want {
		t.Fatalf("the runs are %q, want %q", got.Rows[0].Versions, want)
	}
}

func startWithRuns(t *testing.T) *Cluster {
	c := Start(t, 3, Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	execScript(t, c.Leader().Client, createRuns)
	return c
}

// callAdd calls "add" on m, with the name of the test as the idempotency key. It calls found after each lookup of the
// text, before the text is proposed. An error of found is the error of binding that text.
func callAdd(t *testing.T, m *Member, found func(lookup int) error) (replayed bool, err error) {
	lookups := 0
	bind := func(text string) (iter.Seq[record.SQLStatement], error) {
		lookups++
		return slices.Values([]record.SQLStatement{{SQL: []byte(text)}}), found(lookups - 1)
	}
	var w node.Write
	if err := w.SetIdempotencyKey(nil, t.Name()); err != nil {
		return false, err
	}
	_, _, err = m.Node.SQL.ExecCall(requestContext(t), &node.SQLCall{Set: "app", Name: "add", Bind: bind}, &w)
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
	nodes := startWithRuns(t).members
	for refusals := range 5 {
		for i, fate := range []string{"ends", "dies", "is overtaken"} {
			for outdated := range refusals + 2 {
				r := retriedCall{refusals, fate, outdated}
				t.Run(fmt.Sprintf("%+v", r), func(t *testing.T) { r.run(t, nodes[i], nodes[(i+1)%3]) })
			}
		}
	}
}

func (r retriedCall) run(t *testing.T, first, second *Member) {
	retry := func(wantReplayed bool) {
		execScript(t, second.Client, storeVersion(r.outdated))
		replayed, err := callAdd(t, second, func(int) error {
			execScript(t, first.Client, storeVersion(r.refusals))
			return nil
		})
		if err != nil || replayed != wantReplayed {
			t.Fatalf("the retry: replayed %t, %v", replayed, err)
		}
	}
	errDied := errors.New("the node has died")
	execScript(t, first.Client, "DELETE FROM runs;"+storeVersion(0))
	overtaken := false
	replayed, err := callAdd(t, first, func(lookup int) error {
		switch {
		case lookup < r.refusals:
			execScript(t, second.Client, storeVersion(lookup+1))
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
	wantRuns(t, first.Client, fmt.Sprint(r.refusals))
}

// checkRefusedRetries changes and removes the text of a call that has run. The refusals must not count as replayed,
// because a client would conclude that the call has not run.
func (retriedCall) checkRefusedRetries(t *testing.T, m *Member) {
	for change, want := range map[string]fault.Code{
		storeVersion(99): fault.IdempotencyMismatch, "DELETE FROM kissvdb_statements": fault.Forbidden,
	} {
		execScript(t, m.Client, storeVersion(-1))
		replayed, err := callAdd(t, m, func(int) error {
			execScript(t, m.Client, change)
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
	execScript(t, lagging.Client, storeVersion(0))
	c.Partition(lagging)
	execScript(t, leader.Client, storeVersion(1)+"INSERT INTO kissvdb_statements VALUES ('app', 'one', 'SELECT 1')")

	unknown := &node.SQLCall{Set: "app", Name: "one"}
	ctx, sql, errs := c.ctx(), lagging.Node.SQL, make(chan error, 5)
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
	c.must(err)
	wantRuns(t, leader.Client, "1")
}

func TestCallBehindAMigration(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, setsAPIKey, "--sqlite-enabled")
	callBehindMigrations(t, c.Followers()[0])
}

// callUnderLeaderOf runs calls in a cluster whose other nodes, including the leader, have version v.
func callUnderLeaderOf(t *testing.T, v, now tree) {
	c := newProcesses(t, 3, "--sqlite-enabled", "--api-key", setsAPIKey)
	for _, p := range c.nodes {
		p.Key, p.args[0] = setsAPIKey, v.program()
	}
	c.start()
	upgraded := c.Followers()[0]
	c.replace(upgraded, now)
	callBehindMigrations(t, upgraded)
}

// callBehindMigrations sends calls to p while an open transaction changes or removes their text.
func callBehindMigrations(t *testing.T, p *Process) {
	execScript(t, p.Client, createRuns+storeVersion(0))
	user := *p.Client
	user.Key = signSQLClaim(t, access.SQLClaim{Set: "app"})
	callBehind := func(migration string) error {
		var tx map[string]any
		mustDo(t, p.Client, http.MethodPost, "/v1/sql/begin", map[string]any{"timeout_ms": 60_000}, &tx)
		mustDo(t, p.Client, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": migration, "transaction": tx["transaction"]}, nil)
		user.Header = http.Header{"Idempotency-Key": {migration}}
		ctx, done := requestContext(t), make(chan error, 1)
		go func() {
			_, err := user.Do(ctx, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "CALL add"}, nil)
			done <- err
		}()
		clienttest.WaitFor(t, "the call to wait for the lock", func() error {
			if metricValue(t, p, "kissvdb_sql_writes_waiting") == 0 {
				return errors.New("no write waits")
			}
			return nil
		})
		mustDo(t, p.Client, http.MethodPost, "/v1/sql/commit", tx, nil)
		return <-done
	}
	if err := callBehind(storeVersion(":_sub")); err != nil {
		t.Fatal(err)
	}
	err := callBehind("DROP TABLE kissvdb_statements")
	if refused, ok := errors.AsType[*Failure](err); !ok || refused.Status != http.StatusForbidden {
		t.Errorf("a call whose text was removed: %v", err)
	}
	wantRuns(t, p.Client, "ann")
}
