package cluster

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/node"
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
		insert(m, "1")
	}
	last.Kill()
	last.Resume()
	format.Store(record.Format)
	last.Restart()
	c.WaitFor("the last member to be ready", func() error {
		if ready, why := last.Ready(c.Context()); !ready {
			return errors.New(why)
		}
		return nil
	})
	// Only record.FormatLargeResults lets a write return this many rows.
	const large = "INSERT INTO t SELECT value FROM generate_series(1, 20000) RETURNING a"
	for _, m := range []*harness.Member{others[1], others[0]} {
		if _, err := m.Exec(t, large); err != nil {
			t.Errorf("%s: %v", m.ID, err)
		}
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
