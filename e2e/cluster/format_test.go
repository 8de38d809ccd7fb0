package cluster

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/replication"
)

// TestOlderMember checks that writes are refused until every member has reached record.FormatFloor, and that
// afterwards no older node can join.
func TestOlderMember(t *testing.T) {
	t.Parallel()
	var format atomic.Uint64
	format.Store(record.FormatFloor - 1)
	c := harness.StartWithFormat(t, &format)
	old := c.Members()[2]
	set := func(m *harness.Member) error {
		_, err := m.Exec(t, "PRAGMA user_version = 7")
		return err
	}
	refused := func(when string) {
		t.Helper()
		for _, m := range c.Running() {
			var f *harness.Failure
			if err := set(m); !errors.As(err, &f) || f.Status != http.StatusServiceUnavailable || !strings.Contains(f.Message, "update n3 ") {
				t.Errorf("%s, %s: got %v, want a 503 that asks to update n3", when, m.ID, err)
			}
		}
	}
	count := func(text string) (n int) {
		events, _, err := harness.ReadStream(c.Context(), c.Leader().Client, c.Leader().Node.Offset(), harness.EventText)
		c.Must(err)
		return strings.Count(events, text)
	}
	order := func() error {
		_, err := c.Leader().Do(c.Context(), http.MethodPost, "/v1/tx", map[string]any{"operations": []map[string]string{
			{"op": "sql.exec", "sql": "INSERT INTO t(rowid) VALUES (7)"},
			{"op": "sql.exec", "sql": "INSERT INTO t(rowid) VALUES (10 * last_insert_rowid())"},
		}}, nil)
		return err
	}
	refused("n3 is older")
	old.Stop()
	refused("n3 is away")
	format.Store(record.FormatFloor)
	old.Restart()
	c.WaitFor("all to know that n3 is updated", func() error { return set(c.Leader()) })
	_, err := old.Exec(t, "CREATE TABLE t(x)")
	c.Must(err)
	_, err = old.Exec(t, "INSERT INTO t VALUES (1)")
	c.Must(err)
	if count(`"changes":[{"key":{"rowid":1},"op":"insert","rowid":1,"table":"t"}]`) != 1 {
		t.Error("the change of a row is not reported")
	}
	c.Must(order())
	if count(`"rowid":70,`) != 1 {
		t.Error("last_insert_rowid() does not carry over")
	}

	// Once a record in the new format has been applied, the leader no longer needs to ask the members which
	// formats they support.
	old.Stop()
	c.Must(set(c.Leader()))
	old.Restart()

	cfg, log := old.Config, harness.NewLog(t)
	cfg.ID, cfg.Peers, cfg.Join, cfg.Dir = "n4", nil, peerAddresses(c), t.TempDir()
	cfg.PeerAddress, cfg.PeerBind, cfg.Logger = ports.Addresses(t, 1)[0], "", log.Logger()
	n, err := node.OpenWithHooks(cfg, node.Hooks{Format: record.FormatFloor - 1})
	c.Must(err)
	defer n.Close(c.Context())
	c.WaitFor("n4 to say why it is not taken in", func() error {
		if !log.Contains("update it first") {
			return errors.New("it does not")
		}
		return nil
	})
	v, err := c.Leader().Cluster(c.Context())
	c.Must(err)
	if len(v.Members) != 3 {
		t.Errorf("members: %+v", v.Members)
	}
}

// TestTitlesNeedTheirFormat checks that no collection is embedded with titles while a member would ignore them.
func TestTitlesNeedTheirFormat(t *testing.T) {
	t.Parallel()
	var format atomic.Uint64
	format.Store(record.FormatTitles - 1)
	_, url := harness.ServeProvider(t, 4)
	c := harness.Start(t, 3, harness.Options{
		Hooks: harness.ClaimFormat(&format),
		API:   func(cfg *api.Config) { cfg.EmbedURL = url },
	})
	embed := func() error {
		setting := map[string]any{"model": "m", "fields": []string{"text"}, "title_field": "title"}
		_, err := c.Members()[0].Do(c.Context(), http.MethodPut, "/v1/embed/notes", setting, nil)
		return err
	}
	if err := embed(); err == nil || !strings.Contains(err.Error(), "update n3") {
		t.Errorf("beside an older member: %v", err)
	}
	c.Members()[2].Stop()
	upgrade(c, c.Members()[2], &format)
	c.WaitFor("the setting after the upgrade", embed)
}

// TestReadinessEndsUpgrade checks that all nodes write the newest format once the last member is upgraded and ready,
// although their last attempts to ask that member have timed out.
func TestReadinessEndsUpgrade(t *testing.T) {
	t.Parallel()
	var format atomic.Uint64
	format.Store(record.FormatVersioned - 1)
	c := harness.StartWithFormat(t, &format)
	last, others := c.Members()[2], c.Members()[:2]
	transferLeadership(c, others[0].ID)
	others[0].CallSQL(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	last.Pause()
	for _, m := range others {
		// Retry, because on a busy machine an election may interrupt the write.
		c.WaitFor("a write on "+m.ID, func() error {
			_, err := m.Exec(t, "INSERT INTO t VALUES (1)")
			return err
		})
	}
	last.Kill()
	last.Resume()
	upgrade(c, last, &format)
	expectNewestFormat(others[1])
	expectNewestFormat(others[0])
}

// TestSilentUpgradedMember checks that writes stop waiting for a silent member that is known to be upgraded, while
// an outdated member answers.
func TestSilentUpgradedMember(t *testing.T) {
	t.Parallel()
	var format atomic.Uint64
	format.Store(record.FormatVersioned - 1)
	c := harness.StartWithFormat(t, &format)
	leader, upgraded := c.Members()[0], c.Members()[1]
	transferLeadership(c, leader.ID)
	leader.CallSQL(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	// Each attempt pauses the member anew, because polls fail at once after some seconds of silence.
	c.WaitFor("a write that does not wait for a poll", func() error {
		// The leader asks all members. It must know that only n3 is outdated.
		err := leader.Node.UseFormat(c.Context(), record.FormatVersioned)
		if err == nil {
			t.Fatal("the leader uses a format that n3 lacks")
		}
		if !strings.Contains(err.Error(), "update n3 (version") {
			return err
		}
		upgraded.Pause()
		defer upgraded.Resume()
		// A poll of a silent member takes a second. Only the first write may wait for one.
		var took time.Duration
		for range 2 {
			start := time.Now()
			if _, err := leader.Exec(t, "INSERT INTO t VALUES (1)"); err != nil {
				return err
			}
			took = time.Since(start)
		}
		if took > 500*time.Millisecond {
			return errors.New("the second write took " + took.String())
		}
		return nil
	})
}

// TestRefusedPollEndsUpgrade checks that a follower writes the newest format once the last member is upgraded and
// ready, although it cannot connect to that member, and has not applied the entry that has raised the format.
func TestRefusedPollEndsUpgrade(t *testing.T) {
	t.Parallel()
	var (
		format  atomic.Uint64
		refused atomic.Value // the address to which n2 cannot connect
		slow    atomic.Bool
	)
	format.Store(record.FormatVersioned - 1)
	c := harness.Start(t, 3, harness.Options{
		Node: func(cfg *node.Config) { cfg.SQL.Open = true },
		Hooks: func(id string, h *node.Hooks) {
			switch dial := h.Dial; id {
			case "n2":
				h.Machine = func(store *fsm.FSM) replication.StateMachine { return slowMachine{store, &slow} }
				h.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
					if address == refused.Load() {
						return nil, syscall.ECONNREFUSED
					}
					return dial(ctx, network, address)
				}
			case "n3":
				h.Format = format.Load()
			}
		},
	})
	follower, last := c.Members()[1], c.Members()[2]
	transferLeadership(c, "n1")
	follower.CallSQL(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	refused.Store(last.Config.PeerAddress)
	last.Kill()
	slow.Store(true)
	upgrade(c, last, &format)
	expectNewestFormat(follower)
	slow.Store(false)
}

// TestLargeValuesAwaitUpgrade checks that the refusal of a large value names its cause until the last member is upgraded.
func TestLargeValuesAwaitUpgrade(t *testing.T) {
	t.Parallel()
	var format atomic.Uint64
	format.Store(record.FormatLargeValues - 1)
	c := harness.Start(t, 3, harness.Options{
		Node: func(cfg *node.Config) { cfg.SQL.Open = true },
		Hooks: func(id string, h *node.Hooks) {
			if id == "n3" {
				h.Format = format.Load()
			}
		},
	})
	first, last := c.Members()[0], c.Members()[2]
	first.CallSQL(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	const insert, advice = "INSERT INTO t VALUES (randomblob(8000000))", "until all members are upgraded"
	if _, err := first.Exec(t, insert); err == nil || !strings.Contains(err.Error(), advice) {
		t.Errorf("before the upgrade, a write has ended with %v", err)
	}
	tx, _, err := first.Node.SQL.Begin(c.Context(), nil, record.SQLImmediate, node.MaxSQLTimeout, &node.Write{})
	c.Must(err)
	x := record.NewSQLExec(record.SQLStatement{SQL: []byte(insert)})
	if _, err := tx.Exec(c.Context(), x, &node.Write{}); err == nil || !strings.Contains(err.Error(), advice) {
		t.Errorf("before the upgrade, a write in a transaction has ended with %v", err)
	}

	last.Kill()
	upgrade(c, last, &format)
	_, err = first.Exec(t, insert)
	c.Must(err)
	_, err = first.Exec(t, "INSERT INTO t VALUES (randomblob(9000000))")
	if err == nil || strings.Contains(err.Error(), advice) || !strings.Contains(err.Error(), "may have 8 MiB") {
		t.Errorf("after the upgrade, a write of 9 MB has ended with %v", err)
	}
}

// TestOlderWritesKeepTheirLimit checks that a refusal names the limit of the write's own format, although the node has
// learned of the newer format in the meantime.
func TestOlderWritesKeepTheirLimit(t *testing.T) {
	t.Parallel()
	var format atomic.Uint64
	format.Store(record.FormatLargeValues - 1)
	c := harness.StartWithFormat(t, &format)
	first, last := c.Members()[0], c.Members()[2]
	transferLeadership(c, first.ID)
	first.CallSQL(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	db := first.Node.SQL
	insert := func() *record.SQLExec {
		return record.NewSQLExec(record.SQLStatement{SQL: []byte("INSERT INTO t VALUES (randomblob(3000000))")})
	}
	exec := func(key string) error {
		w := &node.Write{}
		if err := w.SetIdempotencyKey(nil, key); err != nil {
			return err
		}
		_, err := db.Exec(c.Context(), insert(), w)
		return err
	}
	expectOldLimit := func(write string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "may have 2 MiB until all members are upgraded") {
			t.Errorf("%s has ended with %v", write, err)
		}
	}
	expectOldLimit("a write before the upgrade", exec("retried"))

	// The transaction holds the write lock, so that the queued write runs only after the upgrade.
	tx, _, err := db.Begin(c.Context(), nil, record.SQLImmediate, node.MaxSQLTimeout, &node.Write{})
	c.Must(err)
	queued := make(chan error, 1)
	go func() { queued <- exec("queued") }()
	c.WaitFor("the write to wait for the lock", func() error {
		if db.Transactions().Waiting == 0 {
			return errors.New("it does not")
		}
		return nil
	})
	last.Kill()
	upgrade(c, last, &format)
	c.Must(first.Node.UseFormat(c.Context(), record.FormatLargeValues))

	_, err = tx.Exec(c.Context(), insert(), &node.Write{}) // The refusal ends the transaction.
	expectOldLimit("a step of a transaction that began before the upgrade", err)
	expectOldLimit("a write that has waited during the upgrade", <-queued)
	expectOldLimit("a retry after the upgrade", exec("retried"))
	c.Must(exec("new"))
}

// slowMachine applies each entry late while slow is true.
type slowMachine struct {
	*fsm.FSM
	slow *atomic.Bool
}

func (m slowMachine) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	if m.slow.Load() {
		time.Sleep(300 * time.Millisecond)
	}
	return m.FSM.Apply(index, term, entry)
}

// upgrade starts a stopped member with the newest format, and waits until it is ready.
func upgrade(c *harness.Cluster, m *harness.Member, format *atomic.Uint64) {
	format.Store(record.Format)
	m.Restart()
	c.WaitFor(m.ID+" to be ready", func() error {
		if ready, why := m.Ready(c.Context()); !ready {
			return errors.New(why)
		}
		return nil
	})
}

// expectNewestFormat sends a write that returns so many rows that it needs record.FormatLargeResults.
func expectNewestFormat(m *harness.Member) {
	t := m.T()
	t.Helper()
	if _, err := m.Exec(t, "INSERT INTO t SELECT value FROM generate_series(1, 20000) RETURNING a"); err != nil {
		t.Errorf("%s: %v", m.ID, err)
	}
}

// TestNotReadyBeforeRejoining checks that a wiped voter is not ready while its request to rejoin is
// refused. The node cannot vote, and readiness would signal that it is safe to replace the next node.
func TestNotReadyBeforeRejoining(t *testing.T) {
	t.Parallel()
	var format atomic.Uint64
	c := harness.StartWithFormat(t, &format)
	c.WaitFor("a record in a later format", func() error {
		_, err := c.Leader().Exec(t, "PRAGMA user_version = 7")
		return err
	})
	wiped := c.Members()[2]
	wiped.Stop()
	c.Must(os.RemoveAll(wiped.Config.Dir))
	format.Store(record.FormatVersioned - 1)
	wiped.Restart()
	c.WaitFor("the reason", func() error {
		ready, why := wiped.Ready(c.Context())
		if ready {
			t.Fatal("a node that has not rejoined is ready")
		}
		if !strings.Contains(why, "update it first") {
			return errors.New(why)
		}
		return nil
	})
	wiped.Stop()
	format.Store(record.Format)
	wiped.Restart()
	c.WaitReady()
}
