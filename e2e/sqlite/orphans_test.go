package sqlite

import (
	"crypto/rand"
	"flag"
	"fmt"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node"
)

var orphanPauses = flag.Bool("orphan-pauses", false, "run TestPauseAfterOrphans, which takes minutes")

// sqlAttempt is one attempt at a request that waits for the SQL write lock. It is never retried.
type sqlAttempt struct {
	done chan struct{} // closed when the fields below are set
	out  struct{ Transaction string }
	err  error
}

// attemptSQL posts body in the background, with the given idempotency key unless that is empty.
func attemptSQL(t *testing.T, c *harness.Client, path, key string, body any) *sqlAttempt {
	a, keyed := &sqlAttempt{done: make(chan struct{})}, *c
	if key != "" {
		keyed.Header = http.Header{"Idempotency-Key": {key}}
	}
	go func() {
		defer close(a.done)
		_, a.err = keyed.Do(t.Context(), http.MethodPost, path, body, &a.out)
	}()
	t.Cleanup(func() { <-a.done })
	return a
}

// succeeds waits for the response, and returns the transaction that it names, if any.
func (a *sqlAttempt) succeeds(t *testing.T) openTx {
	t.Helper()
	if <-a.done; a.err != nil {
		t.Fatalf("a request that has waited for the write lock fails: %v", a.err)
	}
	return openTx{t, a.out.Transaction}
}

// attemptBegin begins an immediate transaction whose idle timeout outlasts the test.
func attemptBegin(t *testing.T, c *harness.Client, key string) *sqlAttempt {
	return attemptSQL(t, c, "/v1/sql/begin", key, map[string]any{"timeout_ms": 60_000})
}

// awaitQueue waits until m knows of n requests that wait for the write lock.
func awaitQueue(m *harness.Member, n int) {
	m.T().Helper()
	m.WaitFor("the queue for the write lock", func() error {
		if got := m.Node.SQL.Transactions().Waiting; got != n {
			return fmt.Errorf("%d requests wait instead of %d", got, n)
		}
		return nil
	})
}

// startPatient starts three nodes whose leader does not take a member for dead just because the machine is busy.
func startPatient(t *testing.T) *harness.Cluster {
	return harness.Start(t, 3, harness.Options{
		Node:  func(cfg *node.Config) { cfg.SQL.Open = true },
		Hooks: func(_ string, h *node.Hooks) { h.ClaimTimeout = 2 * time.Second },
	})
}

// TestOrphansAreWithdrawn checks that the transactions that wait on a frozen node leave the queue, and that their
// clients lose nothing. Some of them retry on another node, and the others are served when the node returns.
func TestOrphansAreWithdrawn(t *testing.T) {
	t.Parallel()
	c := startPatient(t)
	leader, followers := c.Roles()
	victim, other := followers[0], followers[1]
	leader.CallSQL(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	holder, deferred := beginSQL(t, victim.Client, "immediate"), beginSQL(t, victim.Client, "deferred")
	insert := map[string]any{"transaction": deferred.id, "sql": "INSERT INTO t VALUES (3)"}
	early, late := rand.Text(), rand.Text()

	patient := attemptBegin(t, victim.Client, "")
	awaitQueue(leader, 1)
	firstWrite := attemptSQL(t, victim.Client, "/v1/sql/exec", "", insert)
	attemptBegin(t, victim.Client, late)
	attemptBegin(t, victim.Client, early)
	awaitQueue(leader, 4)
	earlyRetry := attemptBegin(t, other.Client, early)
	victim.Pause()
	awaitQueue(leader, 1)
	lateRetry := attemptBegin(t, other.Client, late)
	awaitQueue(leader, 2)

	holder.want(other.Client, "commit", "", "200")
	for i, retry := range []*sqlAttempt{earlyRetry, lateRetry} {
		tx := retry.succeeds(t)
		tx.want(leader.Client, "exec", fmt.Sprintf("INSERT INTO t VALUES (%d)", i+1), "200")
		tx.want(leader.Client, "commit", "", "200")
	}

	// The two remaining requests return in any order, and each waits until the other's transaction ends.
	victim.Resume()
	select {
	case <-patient.done:
		patient.succeeds(t).want(leader.Client, "rollback", "", "200")
		firstWrite.succeeds(t)
		deferred.want(leader.Client, "commit", "", "200")
	case <-firstWrite.done:
		firstWrite.succeeds(t)
		deferred.want(leader.Client, "commit", "", "200")
		patient.succeeds(t).want(leader.Client, "rollback", "", "200")
	}
	if got := leader.Query(t, listRows, 0); got != `[{"l":"1,2,3"}]` {
		t.Errorf("the table has %s", got)
	}
}

// TestClaimedRequestsKeepTheirPlace checks that a new leader withdraws the orphans of its predecessor, although that
// node is back, and leaves the requests of the other nodes in their order.
func TestClaimedRequestsKeepTheirPlace(t *testing.T) {
	t.Parallel()
	c := startPatient(t)
	leader, followers := c.Roles()
	holder := beginSQL(t, leader.Client, "immediate")
	var claimed []*sqlAttempt
	for i := range 6 {
		attemptBegin(t, leader.Client, "")
		claimed = append(claimed, attemptBegin(t, followers[i%2].Client, ""))
		awaitQueue(followers[0], 2*len(claimed))
	}
	leader.Kill()
	leader.Restart()
	awaitQueue(followers[0], len(claimed))
	holder.want(followers[0].Client, "commit", "", "200")
	for _, a := range claimed {
		a.succeeds(t).want(followers[0].Client, "commit", "", "200")
	}
}

// TestSilentMemberKeepsItsPlace checks that the requests of a frozen member stay in the queue while the transaction of
// another member uses up its timeout, and that they leave when one of the frozen member's own transactions does so.
func TestSilentMemberKeepsItsPlace(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{
		Node:  func(cfg *node.Config) { cfg.SQL.Open = true },
		Hooks: func(_ string, h *node.Hooks) { h.MaxSilence, h.StaleAfter = time.Hour, time.Hour },
	})
	leader, followers := c.Roles()
	pausing := followers[0]
	brief := map[string]any{"timeout_ms": 2000}
	holder := beginSQL(t, leader.Client, "immediate")
	attemptSQL(t, leader.Client, "/v1/sql/begin", "", brief)
	awaitQueue(leader, 1)
	first := attemptBegin(t, pausing.Client, "")
	awaitQueue(leader, 2)
	second := attemptBegin(t, leader.Client, "")
	awaitQueue(leader, 3)
	pausing.Pause()
	holder.want(leader.Client, "commit", "", "200")
	awaitQueue(leader, 1)
	pausing.Resume()
	select {
	case <-first.done:
	case <-second.done:
		t.Fatal("a later request has overtaken the request of the member that paused")
	}
	first.succeeds(t).want(leader.Client, "commit", "", "200")

	holder = second.succeeds(t)
	for i := range 10 {
		attemptSQL(t, pausing.Client, "/v1/sql/begin", "", brief)
		awaitQueue(leader, i+1)
	}
	last := attemptBegin(t, leader.Client, "")
	awaitQueue(leader, 11)
	pausing.Pause()
	holder.want(leader.Client, "commit", "", "200")
	began := time.Now()
	last.succeeds(t).want(leader.Client, "commit", "", "200")
	if waited := time.Since(began); waited > 15*time.Second {
		t.Errorf("a request has waited for %v behind the transactions of a frozen member", waited)
	}
	pausing.Resume()
}

// TestOlderMemberKeepsItsRequests checks that the leader withdraws nothing while a member may be unable to claim its
// requests. The request of a frozen member leaves the queue only after the transaction before it has timed out.
func TestOlderMemberKeepsItsRequests(t *testing.T) {
	t.Parallel()
	var format atomic.Uint64
	format.Store(record.FormatClaims - 1)
	c := harness.StartWithFormat(t, &format)
	leader, followers := c.Roles()
	holder := beginSQL(t, leader.Client, "immediate")
	brief := attemptSQL(t, leader.Client, "/v1/sql/begin", "", map[string]any{"timeout_ms": 2000})
	awaitQueue(leader, 1)
	waiting := attemptBegin(t, followers[0].Client, "")
	awaitQueue(leader, 2)
	followers[0].Pause()
	holder.want(leader.Client, "commit", "", "200")
	awaitQueue(leader, 0)
	brief.succeeds(t).want(leader.Client, "commit", "", "transaction_ended")
	followers[0].Resume()
	waiting.succeeds(t).want(leader.Client, "commit", "", "200")
}

// An orphanage is a way to leave transactions waiting on a node that fails.
type orphanage struct {
	name    string
	count   int
	timeout time.Duration // the idle timeout of the transactions
	victim  string        // "follower", "leader" or "non-voter"
	send    func(t *testing.T, p *harness.Process, timeout time.Duration)
	fail    func(*harness.Process)
}

// sendPipeline begins a transaction over libSQL, whose idle timeout is always the default.
func sendPipeline(t *testing.T, p *harness.Process, _ time.Duration) {
	begin := map[string]any{"type": "execute", "stmt": map[string]any{"sql": "BEGIN IMMEDIATE"}}
	attemptSQL(t, p.Client, "/v2/pipeline", "", map[string]any{"requests": []any{begin}})
}

func sendBegin(t *testing.T, p *harness.Process, timeout time.Duration) {
	attemptSQL(t, p.Client, "/v1/sql/begin", "", map[string]any{"timeout_ms": timeout.Milliseconds()})
}

func sendFirstWrite(t *testing.T, p *harness.Process, timeout time.Duration) {
	body := map[string]any{"mode": "deferred", "timeout_ms": timeout.Milliseconds()}
	tx := attemptSQL(t, p.Client, "/v1/sql/begin", "", body).succeeds(t)
	attemptSQL(t, p.Client, "/v1/sql/exec", "", map[string]any{"transaction": tx.id, "sql": "INSERT INTO t VALUES (0)"})
}

// TestPauseAfterOrphans checks that the transactions of a dead process delay a write by at most one idle timeout and
// two seconds. The write lock becomes free just after the death, so that one of them usually gets it.
func TestPauseAfterOrphans(t *testing.T) {
	if !*orphanPauses {
		t.Skip("needs -orphan-pauses")
	}
	const usual = node.DefaultSQLTimeout
	kill := (*harness.Process).Kill
	freeze := func(p *harness.Process) { p.Signal(syscall.SIGSTOP) }
	restart := func(p *harness.Process) { p.Kill(); p.Start() }
	for _, o := range []orphanage{
		{"libSQL on a killed follower", 12, usual, "follower", sendPipeline, kill},
		{"libSQL on a killed follower", 200, usual, "follower", sendPipeline, kill},
		{"libSQL on a killed leader", 12, usual, "leader", sendPipeline, kill},
		{"libSQL on a killed leader", 200, usual, "leader", sendPipeline, kill},
		{"libSQL on a frozen follower", 200, usual, "follower", sendPipeline, freeze},
		{"libSQL on a frozen leader", 200, usual, "leader", sendPipeline, freeze},
		{"begins on a restarted follower", 200, usual, "follower", sendBegin, restart},
		{"begins on a restarted leader", 200, usual, "leader", sendBegin, restart},
		{"begins on a killed non-voter", 12, usual, "non-voter", sendBegin, kill},
		{"brief begins on a frozen leader", 200, 200 * time.Millisecond, "leader", sendBegin, freeze},
		{"begins of 600 ms on a frozen follower", 12, 600 * time.Millisecond, "follower", sendBegin, freeze},
		{"begins of 2 s on a frozen follower", 12, 2 * time.Second, "follower", sendBegin, freeze},
		{"begins of 3 s on a frozen leader", 12, 3 * time.Second, "leader", sendBegin, freeze},
		{"long begins on a frozen leader", 12, 10 * time.Second, "leader", sendBegin, freeze},
		{"first writes on a frozen follower", 200, usual, "follower", sendFirstWrite, freeze},
	} {
		t.Run(fmt.Sprintf("%d %s", o.count, o.name), o.measure)
	}
}

func (o orphanage) measure(t *testing.T) {
	c := harness.StartProcesses(t, 3, "--sqlite-enabled")
	leader, followers := c.Roles()
	victim, writer := followers[0], leader
	switch o.victim {
	case "leader":
		victim, writer = leader, followers[0]
		// Followers need a second longer to suspect a leader that has not yet answered their first ping. That ping is due
		// 50 ms after the election, and no metric or log message reports it.
		time.Sleep(500 * time.Millisecond)
	case "non-voter":
		leader.Run("cluster", "add", victim.ID, victim.Peer(), "--non-voter", "--endpoints", leader.URL)
	}
	writer.CallSQL(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	holder := beginSQL(t, victim.Client, "immediate")
	for range o.count {
		o.send(t, victim, o.timeout)
	}
	clienttest.WaitFor(t, "the transactions to wait", func() error {
		if harness.MetricValue(t, writer, "kissvdb_sql_writes_waiting") < float64(o.count) {
			return harness.ErrNotYet
		}
		return nil
	})
	died := time.Now()
	o.fail(victim)
	holder.want(writer.Client, "commit", "", "200")
	_, err := writer.Exec(t, "INSERT INTO t VALUES (1)")
	pause := time.Since(died).Round(10 * time.Millisecond)
	t.Logf("SQL writes have paused for %v", pause)
	if limit := o.timeout + 2*time.Second; err != nil || pause > limit {
		t.Errorf("the pause may take %v; the write has the error %v", limit, err)
	}
	if victim.Up() {
		victim.Kill()
	}
}
