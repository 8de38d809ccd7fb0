package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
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
// id in the returned value. The functions in changes adjust the hooks further.
func startFaulty(t *testing.T, nodes int, changes ...func(id string, h *node.Hooks)) (*harness.Cluster, *atomic.Value) {
	t.Helper()
	faulty := &atomic.Value{}
	c := harness.Start(t, nodes, harness.Options{
		Node: func(cfg *node.Config) { cfg.SQL.Open = true },
		Hooks: func(id string, h *node.Hooks) {
			h.Machine = func(store *fsm.FSM) replication.StateMachine { return faultyMachine{store, id, faulty} }
			for _, change := range changes {
				change(id, h)
			}
		},
	})
	leader := c.Leader()
	send(leader, http.MethodPost, "/v1/sql/exec", `{"sql":"CREATE TABLE t(a)"}`)
	c.WaitApplied(send(leader, http.MethodPost, "/v1/vector/v", `{"dim":1,"metric":"dot"}`))
	return c, faulty
}

func send(m *harness.Member, method, path, body string) (offset uint64) {
	m.T().Helper()
	offset, err := m.Do(m.Context(), method, path, json.RawMessage(body), nil)
	m.Must(err)
	return offset
}

func insert(m *harness.Member, value string) (offset uint64) {
	m.T().Helper()
	return send(m, http.MethodPost, "/v1/sql/exec", `{"sql":"INSERT INTO t VALUES(?)","params":["`+value+`"]}`)
}

// command runs a kissvdb command against m, and checks its exit status and that its output contains text.
func command(m *harness.Member, succeeds bool, text string, args ...string) {
	m.T().Helper()
	bin := harness.Program(m.T())
	out, err := exec.Command(bin, append(args, "--endpoints", m.URL)...).CombinedOutput()
	if (err == nil) != succeeds || !bytes.Contains(out, []byte(text)) {
		m.T().Fatalf("%s: %v\n%s\nwant %q", args, err, out, text)
	}
}

// expectHalt waits until m has halted at the given offset, and checks that it serves no data.
func expectHalt(m *harness.Member, offset uint64) {
	t := m.T()
	t.Helper()
	m.SetRemoved(true)
	halted := fmt.Sprintf("%s has halted at offset %d ", m.ID, offset)
	m.WaitFor("the halt of "+m.ID, func() error {
		if ready, text := m.Ready(m.Context()); ready || !strings.Contains(text, halted) {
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
		_, err := m.Do(m.Context(), method, path, body, nil)
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "503") || !strings.Contains(text, halted) {
			t.Errorf("%s: got %v, want a 503 that reports the halt", request, err)
		}
	}
}

// expectBackup follows the manual: it restores a cluster from the backup of m, and checks the rows of table t.
func expectBackup(c *harness.Cluster, m *harness.Member, rows string) {
	t := m.T()
	t.Helper()
	file := filepath.Join(t.TempDir(), "node.backup")
	command(m, true, "offset", "backup", file)
	restored := harness.NewProcesses(t, len(c.Members()), "--sqlite-enabled")
	first := restored.Nodes()[0]
	first.Run("restore", file, "--data-dir", first.Dir)
	restored.Start()
	offset, err := first.Exec(t, "CREATE TABLE later(a)")
	m.Must(err)
	for _, p := range restored.Nodes() {
		if got := p.Query(t, "SELECT group_concat(a) a FROM t", offset); got != `[{"a":"`+rows+`"}]` {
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
			stream, err := m.Stream(c.Context(), 0)
			c.Must(err)
			defer stream.Close()
			command(leader, false, "has not halted", "cluster", "rebuild", m.ID)

			faulty.Store(m.ID)
			offset := send(leader, write[0], write[1], write[2])
			expectHalt(m, offset)
			if err := stream.Drain(); os.IsTimeout(err) {
				t.Error("the stream has not ended")
			}
			faulty.Store("")
			m.Kill()
			m.Restart()
			expectHalt(m, offset)

			later := insert(leader, "later")
			command(leader, true, fmt.Sprint("has halted at offset ", offset), "status")
			command(leader, false, "it has halted", "verify")
			rebuildThrough(m, leader)
			c.WaitApplied(later)
			if kept := glob(m, "halted-*", "raft", "snapshots", "*"); len(kept) == 0 {
				t.Error("the old data is gone")
			}
		})
	}
}

// rebuildThrough requests the rebuild of m from another member, and restarts m as the program would.
func rebuildThrough(m *harness.Member, other *harness.Member) {
	m.T().Helper()
	command(other, true, "copying", "cluster", "rebuild", m.ID)
	<-m.Node.Fatal()
	m.Stop()
	m.Restart()
	m.SetRemoved(false)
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
	c, faulty := startFaulty(t, 3, func(_ string, h *node.Hooks) { h.TrailingLogs = trailingLogs })
	leader, followers := c.Roles()
	m := followers[0]
	faulty.Store(m.ID)
	expectHalt(m, insert(leader, "good"))
	for range 5 {
		insert(leader, "missed")
	}
	command(leader, true, "offset", "backup", filepath.Join(t.TempDir(), "node.backup"))
	insert(leader, "good")
	rebuildThrough(m, leader)
	c.WaitApplied(insert(leader, "later"))

	faulty.Store("n4")
	c.WaitApplied(insert(leader, "good"))
	c.Join("n4")
	c.WaitApplied(insert(leader, "last"))
}

// TestStuckFollowerIsRebuilt rebuilds a follower that refuses entries, but only while the other voters are a majority.
func TestStuckFollowerIsRebuilt(t *testing.T) {
	t.Parallel()
	var full atomic.Value
	c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
		h.FreeSpace = func(string) (uint64, error) {
			if full.Load() == id {
				return 1 << 20, nil
			}
			return 1 << 40, nil
		}
	}})
	leader, followers := c.Roles()
	m, other := followers[0], followers[1]
	command(leader, false, "is the leader", "cluster", "rebuild", leader.ID)
	full.Store(m.ID)
	c.WaitFor("the follower to fall behind", func() error {
		leader.MustSet("k", "v")
		// During an election, a node reports unapplied entries before it has noticed that its disk is full.
		_, text := m.Ready(c.Context())
		if !strings.Contains(text, "has not applied") || !strings.Contains(text, "1 MiB free") {
			return harness.ErrNotYet
		}
		return nil
	})
	leader.OutrunFullDisks()
	other.Stop()
	command(leader, false, "keeps its data", "cluster", "rebuild", m.ID)
	other.Restart()
	offset := other.MustSet("k", "last")
	rebuildThrough(m, leader)
	full.Store("")
	c.WaitApplied(offset)
	if len(glob(m, "halted-*", "raft")) != 1 {
		t.Error("the old data is gone")
	}
}

func TestHaltedNodeIsRebuiltByLaterMembers(t *testing.T) {
	t.Parallel()
	c, faulty := startFaulty(t, 3)
	leader, followers := c.Roles()
	m, leaving := followers[0], followers[1]
	faulty.Store(m.ID)
	expectHalt(m, insert(leader, "good"))
	later := c.Join("n4")
	c.WaitFor("the vote of n4", func() error { return leader.Node.Members.Remove(c.Context(), leaving.ID) })
	leaving.Stop()
	command(later, true, "has halted", "status")
	command(later, true, "copying", "cluster", "rebuild", m.ID)
}

// TestDifferingLeaderStopsWrites makes the leader's data diverge from the followers' data. Both versions of
// the data must survive until an operator chooses one. They must even survive a restart of all nodes,
// although replaying the log would no longer produce the leader's version.
func TestDifferingLeaderStopsWrites(t *testing.T) {
	t.Parallel()
	var restarted atomic.Bool
	c, faulty := startFaulty(t, 3, func(_ string, h *node.Hooks) {
		// After its restart, the former leader serves a backup only when it has found no leader for two election
		// timeouts, and a request waits for only five seconds.
		if restarted.Load() {
			h.Heartbeat = time.Second
		}
	})
	leader, followers := c.Roles()
	leader.SetRemoved(true)
	faulty.Store(leader.ID)
	offset := insert(leader, "good")
	for _, m := range followers {
		expectHalt(m, offset)
	}
	c.WaitFor("the leader to step down with a snapshot", func() error {
		if leader.Node.Members.Leads() || len(glob(leader, "raft", "snapshots", "*[0-9]")) == 0 {
			return harness.ErrNotYet
		}
		return nil
	})
	command(leader, false, "keeps its data", "cluster", "rebuild", followers[0].ID)
	faulty.Store("")
	restarted.Store(true)
	for _, m := range c.Members() {
		m.Kill()
		m.Restart()
	}
	expectBackup(c, leader, "evil")
	expectBackup(c, followers[0], "good")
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
				m.MustSet("before", fmt.Sprint(i))
				backup, err := m.Node.Backups.Full(context.Background())
				c.Must(err)
				c.Must(backup.Close())
			}
			insert(m, "first")
			offset := m.MustSet("k", "good")
			insert(m, "last")
			m.Kill()
			before := glob(m, "raft", "snapshots", "*")

			faulty.Store(m.ID)
			m.Restart()
			expectHalt(m, offset)
			m.Stop()
			after := glob(m, "raft", "snapshots", "*")
			final := slices.DeleteFunc(slices.Clone(after), func(name string) bool { return slices.Contains(before, name) })
			if len(final) != 1 || len(after) != len(before)+1 {
				t.Fatalf("the snapshots were %v, and are %v", before, after)
			}
			// Simulate a crash while the node was writing the snapshot.
			c.Must(os.RemoveAll(final[0]))
			m.Restart()
			expectHalt(m, offset)
			expectBackup(c, m, "first,last")
		})
	}
}
