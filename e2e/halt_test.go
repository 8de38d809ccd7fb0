package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/replication"
)

// faultyMachine is a state machine that stores "evil" instead of "good" while the test marks its node as
// faulty.
type faultyMachine struct {
	*fsm.FSM
	id     string
	faulty *atomic.Value
}

func (m faultyMachine) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	if m.faulty.Load() == m.id {
		entry = bytes.ReplaceAll(entry, []byte("good"), []byte("evil"))
	}
	return m.FSM.Apply(index, term, entry)
}

// startFaulty starts a cluster with a table t and a vector collection v. To make a node faulty, store its
// id in the returned value.
func startFaulty(t *testing.T, nodes int) (*Cluster, *atomic.Value) {
	t.Helper()
	return startFaultyKeeping(t, nodes, 0)
}

// startFaultyKeeping is like startFaulty, but sets node.Hooks.TrailingLogs.
func startFaultyKeeping(t *testing.T, nodes int, trailingLogs uint64) (*Cluster, *atomic.Value) {
	t.Helper()
	faulty := &atomic.Value{}
	c := Start(t, nodes, Options{
		Node: func(cfg *node.Config) { cfg.SQL.Open = true },
		Hooks: func(id string, h *node.Hooks) {
			h.TrailingLogs = trailingLogs
			h.Machine = func(store *fsm.FSM) replication.StateMachine { return faultyMachine{store, id, faulty} }
		},
	})
	leader := c.Leader()
	leader.send(http.MethodPost, "/v1/sql/exec", `{"sql":"CREATE TABLE t(a)"}`)
	c.WaitApplied(leader.send(http.MethodPost, "/v1/vector/v", `{"dim":1,"metric":"dot"}`))
	return c, faulty
}

func (m *Member) send(method, path, body string) (offset uint64) {
	m.cluster.t.Helper()
	offset, err := m.Do(m.cluster.ctx(), method, path, json.RawMessage(body), nil)
	m.cluster.must(err)
	return offset
}

func (m *Member) insert(value string) (offset uint64) {
	m.cluster.t.Helper()
	return m.send(http.MethodPost, "/v1/sql/exec", `{"sql":"INSERT INTO t VALUES(?)","params":["`+value+`"]}`)
}

// command runs a kissvdb command against m, and checks its exit status and that its output contains text.
func (m *Member) command(succeeds bool, text string, args ...string) {
	m.cluster.t.Helper()
	bin, err := build()
	m.cluster.must(err)
	out, err := exec.Command(bin, append(args, "--endpoints", m.URL)...).CombinedOutput()
	if (err == nil) != succeeds || !bytes.Contains(out, []byte(text)) {
		m.cluster.t.Fatalf("%s: %v\n%s\nwant %q", args, err, out, text)
	}
}

// expectHalt waits until m has halted at the given offset, and checks that it serves no data.
func (m *Member) expectHalt(offset uint64) {
	t := m.cluster.t
	t.Helper()
	m.removed = true
	halted := fmt.Sprintf("%s has halted at offset %d ", m.ID, offset)
	m.cluster.wait("the halt of "+m.ID, func() error {
		if ready, text := m.Ready(m.cluster.ctx()); ready || !strings.Contains(text, halted) {
			return fmt.Errorf("/readyz: %s", text)
		}
		return nil
	})
	for request, body := range map[string]any{
		"GET /v1/state/k": nil, "GET /v1/doc/c/1": nil, "GET /v1/vector/v": nil, "GET /v1/stream": nil,
		"POST /v3/pipeline":  map[string][]any{"requests": {}},
		"PUT /v1/state/k":    map[string]int{"value": 1},
		"POST /v1/sql/query": map[string]string{"sql": "SELECT * FROM t"},
		"POST /v1/sql/exec":  map[string]string{"sql": "DELETE FROM t"},
	} {
		method, path, _ := strings.Cut(request, " ")
		_, err := m.Do(m.cluster.ctx(), method, path, body, nil)
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "503") || !strings.Contains(text, halted) {
			t.Errorf("%s: got %v, want a 503 that reports the halt", request, err)
		}
	}
}

// expectBackup follows the manual: it restores a cluster from the backup of m, and checks the rows of table t.
func (m *Member) expectBackup(rows string) {
	t := m.cluster.t
	t.Helper()
	file := filepath.Join(t.TempDir(), "node.backup")
	m.command(true, "offset", "backup", file)
	restored := newProcesses(t, len(m.cluster.members), "--sqlite-enabled")
	first := restored.nodes[0]
	first.command("restore", file, "--data-dir", first.Dir)
	restored.start()
	offset, err := first.exec(t, "CREATE TABLE later(a)")
	m.cluster.must(err)
	for _, p := range restored.nodes {
		if got := p.query(t, "SELECT group_concat(a) a FROM t", offset); got != `[{"a":"`+rows+`"}]` {
			t.Errorf("the backup of %s gives %s the rows %s, want %s", m.ID, p.ID, got, rows)
		}
	}
}

func TestDifferingFollowerHalts(t *testing.T) {
	t.Parallel()
	for model, write := range map[string][3]string{
		"key":      {http.MethodPut, "/v1/state/k", `{"value":"good"}`},
		"document": {http.MethodPut, "/v1/doc/c/1", `{"a":"good"}`},
		"vector":   {http.MethodPost, "/v1/vector/v/upsert", `{"id":"a","vector":[1],"meta":{"a":"good"}}`},
		"row":      {http.MethodPost, "/v1/sql/exec", `{"sql":"INSERT INTO t VALUES('good')"}`},
	} {
		t.Run(model, func(t *testing.T) {
			t.Parallel()
			c, faulty := startFaulty(t, 3)
			leader, followers := c.Roles()
			m := followers[0]
			stream, err := m.Stream(c.ctx(), 0)
			c.must(err)
			defer stream.Close()
			leader.command(false, "has not halted", "cluster", "rebuild", m.ID)

			faulty.Store(m.ID)
			offset := leader.send(write[0], write[1], write[2])
			m.expectHalt(offset)
			if _, err := io.Copy(io.Discard, stream.body); os.IsTimeout(err) {
				t.Error("the stream has not ended")
			}
			faulty.Store("")
			m.Kill()
			m.Restart()
			m.expectHalt(offset)

			later := leader.insert("later")
			leader.command(true, fmt.Sprint("has halted at offset ", offset), "status")
			leader.command(false, "it has halted", "verify")
			m.rebuildThrough(leader)
			c.WaitApplied(later)
			if kept := m.glob("halted-*", "raft", "snapshots", "*"); len(kept) == 0 {
				t.Error("the old data is gone")
			}
		})
	}
}

// rebuildThrough requests the rebuild of m from another member, and restarts m as the program would.
func (m *Member) rebuildThrough(other *Member) {
	m.cluster.t.Helper()
	other.command(true, "copying", "cluster", "rebuild", m.ID)
	<-m.Node.Fatal()
	m.Stop()
	m.Restart()
	m.removed = false
}

// TestNewcomerSkipsTheLog rebuilds and adds nodes that would halt if they replayed the leader's log. The write that
// they cannot reproduce is newer than the leader's last snapshot.
func TestNewcomerSkipsTheLog(t *testing.T) {
	t.Parallel()
	t.Run("whole log", func(t *testing.T) { newcomerSkipsTheLog(t, 0) })
	t.Run("compacted log", func(t *testing.T) { newcomerSkipsTheLog(t, 1) })
}

func newcomerSkipsTheLog(t *testing.T, trailingLogs uint64) {
	t.Parallel()
	c, faulty := startFaultyKeeping(t, 3, trailingLogs)
	leader, followers := c.Roles()
	m := followers[0]
	faulty.Store(m.ID)
	m.expectHalt(leader.insert("good"))
	for range 5 {
		leader.insert("missed")
	}
	leader.command(true, "offset", "backup", filepath.Join(t.TempDir(), "node.backup"))
	leader.insert("good")
	m.rebuildThrough(leader)
	c.WaitApplied(leader.insert("later"))

	faulty.Store("n4")
	c.WaitApplied(leader.insert("good"))
	c.Join("n4")
	c.WaitApplied(leader.insert("last"))
}

// TestStuckFollowerIsRebuilt rebuilds a follower that refuses entries, but only while the other voters are a majority.
func TestStuckFollowerIsRebuilt(t *testing.T) {
	t.Parallel()
	var full atomic.Value
	c := Start(t, 3, Options{Hooks: func(id string, h *node.Hooks) {
		h.FreeSpace = func(string) (uint64, error) {
			if full.Load() == id {
				return 1 << 20, nil
			}
			return 1 << 40, nil
		}
	}})
	leader, followers := c.Roles()
	m, other := followers[0], followers[1]
	leader.command(false, "is the leader", "cluster", "rebuild", leader.ID)
	full.Store(m.ID)
	c.wait("the follower to fall behind", func() error {
		leader.set("k", "v")
		if ready, text := m.Ready(c.ctx()); ready || !strings.Contains(text, "has not applied") {
			return errNotYet
		}
		return nil
	})
	other.Stop()
	leader.command(false, "keeps its data", "cluster", "rebuild", m.ID)
	other.Restart()
	offset := other.set("k", "last")
	m.rebuildThrough(leader)
	full.Store("")
	c.WaitApplied(offset)
	if len(m.glob("halted-*", "raft")) != 1 {
		t.Error("the old data is gone")
	}
}

func TestHaltedNodeIsRebuiltByLaterMembers(t *testing.T) {
	t.Parallel()
	c, faulty := startFaulty(t, 3)
	leader, followers := c.Roles()
	m, leaving := followers[0], followers[1]
	faulty.Store(m.ID)
	m.expectHalt(leader.insert("good"))
	later := c.Join("n4")
	c.wait("the vote of n4", func() error { return leader.Node.Members.Remove(c.ctx(), leaving.ID) })
	leaving.Stop()
	later.command(true, "has halted", "status")
	later.command(true, "copying", "cluster", "rebuild", m.ID)
}

// TestDifferingLeaderStopsWrites makes the leader's data diverge from the followers' data. Both versions of
// the data must survive until an operator chooses one. They must even survive a restart of all nodes,
// although replaying the log would no longer produce the leader's version.
func TestDifferingLeaderStopsWrites(t *testing.T) {
	t.Parallel()
	c, faulty := startFaulty(t, 3)
	leader, followers := c.Roles()
	leader.removed = true
	faulty.Store(leader.ID)
	offset := leader.insert("good")
	for _, m := range followers {
		m.expectHalt(offset)
	}
	c.wait("the leader to step down with a snapshot", func() error {
		if leader.Node.Members.Leads() || len(leader.glob("raft", "snapshots", "*[0-9]")) == 0 {
			return errNotYet
		}
		return nil
	})
	leader.command(false, "keeps its data", "cluster", "rebuild", followers[0].ID)
	faulty.Store("")
	for _, m := range c.members {
		m.Kill()
		m.Restart()
	}
	leader.expectBackup("evil")
	followers[0].expectBackup("good")
}

// TestDifferingReplayHalts checks that a node halts if replaying its log gives different results, and that
// its backup still contains the writes after the point of divergence.
func TestDifferingReplayHalts(t *testing.T) {
	t.Parallel()
	for _, snapshots := range []int{0, 2} {
		t.Run(fmt.Sprint(snapshots, " snapshots"), func(t *testing.T) {
			t.Parallel()
			c, faulty := startFaulty(t, 1)
			m := c.Leader()
			for i := range snapshots {
				m.set("before", fmt.Sprint(i))
				backup, err := m.Node.Backups.Full(context.Background())
				c.must(err)
				c.must(backup.Close())
			}
			m.insert("first")
			offset := m.set("k", "good")
			m.insert("last")
			m.Kill()
			before := m.glob("raft", "snapshots", "*")

			faulty.Store(m.ID)
			m.Restart()
			m.expectHalt(offset)
			m.Stop()
			after := m.glob("raft", "snapshots", "*")
			final := slices.DeleteFunc(slices.Clone(after), func(name string) bool { return slices.Contains(before, name) })
			if len(final) != 1 || len(after) != len(before)+1 {
				t.Fatalf("the snapshots were %v, and are %v", before, after)
			}
			// Simulate a crash while the node was writing the snapshot.
			c.must(os.RemoveAll(final[0]))
			m.Restart()
			m.expectHalt(offset)
			m.expectBackup("first,last")
		})
	}
}
