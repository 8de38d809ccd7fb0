package e2e

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/node"
)

// TestOlderMember checks that writes that need a newer record format are refused until every member is
// upgraded, and that afterwards no older node can join.
func TestOlderMember(t *testing.T) {
	t.Parallel()
	var updated atomic.Bool
	c := Start(t, 3, Options{
		Node:  func(cfg *node.Config) { cfg.SQL.Open = true },
		Hooks: func(id string, h *node.Hooks) { h.FirstFormat = id == "n3" && !updated.Load() },
	})
	old := c.members[2]
	set := func(m *Member) error {
		_, err := m.exec(t, "PRAGMA user_version = 7")
		return err
	}
	refused := func(when string) {
		t.Helper()
		for _, m := range c.Running() {
			var f *Failure
			if err := set(m); !errors.As(err, &f) || f.Status != http.StatusServiceUnavailable || !strings.Contains(f.Message, "update n3 ") {
				t.Errorf("%s, %s: got %v, want a 503 that asks to update n3", when, m.ID, err)
			}
		}
	}
	// Writes that do not need the new record format succeed while a member is old. But the event of an SQL
	// statement does not list the changed rows yet.
	count := func(text string) (n int) {
		events, _, err := readStream(c.ctx(), c.Leader().Client, c.Leader().Node.Offset(), eventText)
		c.must(err)
		return strings.Count(events, text)
	}
	_, err := c.Leader().exec(t, "CREATE TABLE t(x)")
	c.must(err)
	if count(`"statements":1`) != 1 || count(`"changes"`) != 0 {
		t.Error("a statement reports its changes before all members support that")
	}
	order := func() error {
		_, err := c.Leader().Do(c.ctx(), http.MethodPost, "/v1/tx", map[string]any{"operations": []map[string]string{
			{"op": "sql.exec", "sql": "INSERT INTO t(rowid) VALUES (7)"},
			{"op": "sql.exec", "sql": "INSERT INTO t(rowid) VALUES (10 * last_insert_rowid())"},
		}}, nil)
		return err
	}
	if err := order(); err == nil || !strings.Contains(err.Error(), "update n3 ") {
		t.Errorf("a transaction that needs last_insert_rowid(): %v", err)
	}
	refused("n3 is older")
	old.Stop()
	refused("n3 is away")
	updated.Store(true)
	old.Restart()
	c.wait("all to know that n3 is updated", func() error { return set(c.Leader()) })
	c.must(set(old))
	_, err = old.exec(t, "INSERT INTO t VALUES (1)")
	c.must(err)
	if count(`"changes":[{"key":{"rowid":1},"op":"insert","rowid":1,"table":"t"}]`) != 1 {
		t.Error("the change of a row is not reported")
	}
	c.must(order())
	if count(`"rowid":70,`) != 1 {
		t.Error("last_insert_rowid() does not carry over")
	}

	// Once a record in the new format has been applied, the leader no longer needs to ask the members which
	// formats they support.
	old.Stop()
	c.must(set(c.Leader()))
	old.Restart()

	cfg, log := old.Config, newTail(t)
	cfg.ID, cfg.Peers, cfg.Join, cfg.Dir = "n4", nil, peerAddresses(c), t.TempDir()
	cfg.PeerAddress, cfg.PeerBind, cfg.Logger = ports.Addresses(t, 1)[0], "", log.logger()
	n, err := node.OpenWithHooks(cfg, node.Hooks{FirstFormat: true})
	c.must(err)
	defer n.Close(c.ctx())
	c.wait("n4 to say why it is not taken in", func() error {
		if !log.contains("update it first") {
			return errors.New("it does not")
		}
		return nil
	})
	v, err := c.Leader().Cluster(c.ctx())
	c.must(err)
	if len(v.Members) != 3 {
		t.Errorf("members: %+v", v.Members)
	}
}

// TestNotReadyBeforeRejoining checks that a wiped voter is not ready while its request to rejoin is
// refused. The node cannot vote, and readiness would signal that it is safe to replace the next node.
func TestNotReadyBeforeRejoining(t *testing.T) {
	t.Parallel()
	var outdated atomic.Bool
	c := Start(t, 3, Options{
		Node:  func(cfg *node.Config) { cfg.SQL.Open = true },
		Hooks: func(id string, h *node.Hooks) { h.FirstFormat = id == "n3" && outdated.Load() },
	})
	c.wait("a record in a later format", func() error {
		_, err := c.Leader().exec(t, "PRAGMA user_version = 7")
		return err
	})
	wiped := c.members[2]
	wiped.Stop()
	c.must(os.RemoveAll(wiped.Config.Dir))
	outdated.Store(true)
	wiped.Restart()
	c.wait("the reason", func() error {
		ready, why := wiped.Ready(c.ctx())
		if ready {
			t.Fatal("a node that has not rejoined is ready")
		}
		if !strings.Contains(why, "update it first") {
			return errors.New(why)
		}
		return nil
	})
	wiped.Stop()
	outdated.Store(false)
	wiped.Restart()
	c.nodes.WaitReady()
}
