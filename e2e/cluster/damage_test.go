package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/integrity"
)

// TestDivergedNodeHalts changes a row in the database file of a stopped node, which no file checksum can
// detect. The nodes must find the difference when they compare their data, and the node must halt until an
// operator rebuilds it.
func TestDivergedNodeHalts(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3, "--sqlite-enabled", "--checksum-interval-secs", "1")
	n := c.Followers()[0]
	for i, sql := range []string{"CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance)", "INSERT INTO accounts VALUES (1, 100)"} {
		if _, err := n.Exec(t, sql); err != nil {
			t.Fatal(i, err)
		}
	}
	snapshot(t, n)
	n.Kill()
	harness.Tamper(t, filepath.Join(n.Dir, "sqlite", "rustkiss.db"), "UPDATE accounts SET balance = 1000000")
	n.Start()

	_, offset, err := c.Leader().Set(harness.RequestContext(t), "something", "new")
	if err != nil {
		t.Fatal(err)
	}
	harness.WaitReadyz(t, n.Client, false, "has halted at offset")
	n.Run("cluster", "rebuild", n.ID, "--endpoints", n.URL)
	clienttest.WaitFor(t, "the data to be set aside", func() error {
		if aside, _ := filepath.Glob(filepath.Join(n.Dir, "halted-*")); len(aside) != 1 {
			return fmt.Errorf("%v", aside)
		}
		return nil
	})
	c.WaitReady()
	if got := n.Query(t, "SELECT balance FROM accounts", offset); got != `[{"balance":100}]` {
		t.Errorf("the rebuilt node has %s", got)
	}
}

// snapshot makes the node take a snapshot, by running a vacuum that frees space.
func snapshot(t *testing.T, p *harness.Process) {
	t.Helper()
	for _, call := range []struct{ path, body string }{
		{"", `{"dim":1,"metric":"dot"}`},
		{"/upsert", `{"id":"a","vector":[1]}`},
		{"/upsert", `{"id":"a","vector":[2]}`},
		{"/vacuum", `{}`},
	} {
		if _, err := p.Do(harness.RequestContext(t), http.MethodPost, "/v1/vector/vacuumed"+call.path, json.RawMessage(call.body), nil); err != nil {
			t.Fatal(call.path, err)
		}
	}
	clienttest.WaitFor(t, "a snapshot", func() error {
		if found, _ := filepath.Glob(filepath.Join(p.Dir, "raft", "snapshots", "*[0-9]", "meta.json")); len(found) == 0 {
			return harness.ErrNotYet
		}
		return nil
	})
}

// TestDamagedFileIsFoundAtTheStart checks that a node does not use a log with a flipped bit, and recovers
// by copying the data of the other nodes.
func TestDamagedFileIsFoundAtTheStart(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	n := c.Followers()[0]
	offset := n.MustSet("k", "a value that is easy to find")
	n.Stop()
	segments, err := filepath.Glob(filepath.Join(n.Config.Dir, "raft", "log", "*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	flipBit(t, segments[len(segments)-1], "easy to find")
	n.Restart()
	c.WaitApplied(offset)
	harness.WaitReadyz(t, n.Client, true, "")
	if item, _, err := n.Get(c.Context(), "k", ""); err != nil || !strings.Contains(string(item.Value), "easy to find") {
		t.Errorf("got %s, %v; want the undamaged value", item.Value, err)
	}
	if aside, _ := filepath.Glob(filepath.Join(n.Config.Dir, "damaged-*")); len(aside) != 1 {
		t.Errorf("set aside: %v", aside)
	}
}

// TestBackupFindsDamage flips a bit in an entry that a snapshot covers, which a node does not read to become ready.
// When the node leads and backs up that entry, it must stop serving, and must then recover.
func TestBackupFindsDamage(t *testing.T) {
	t.Parallel()
	wholeLog := harness.SmallLogs()
	wholeLog.Hooks = func(_ string, h *node.Hooks) { h.SnapshotEntries = harness.SnapshotEntries }
	c := harness.Start(t, 3, wholeLog)
	n := c.Followers()[0]
	offset := n.MustSet("k", "easy to find")
	c.WaitFor("a snapshot", func() error {
		if n.MustSet("filler", "v"); len(glob(n, "raft", "snapshots", "*[0-9]", "meta.json")) == 0 {
			return harness.ErrNotYet
		}
		return nil
	})
	n.Stop()
	flipBit(t, glob(n, "raft", "log", "*.wal")[0], "easy to find")
	n.Config.Backup.To.Name, n.Config.Backup.Interval = t.TempDir()+"/", time.Hour
	n.Restart()
	c.WaitFor("the node to lead and to stop", func() error {
		select {
		case err := <-n.Node.Fatal():
			if !errors.Is(err, integrity.ErrDamaged) {
				t.Errorf("the node stopped with %v", err)
			}
			return nil
		default:
			_, err := n.Do(c.Context(), http.MethodPost, "/v1/cluster/leader", map[string]string{"id": n.ID}, nil)
			return errors.Join(err, harness.ErrNotYet)
		}
	})
	if _, _, err := n.Get(c.Context(), "k", ""); err == nil || !strings.Contains(err.Error(), "cannot trust its data") {
		t.Errorf("a read got %v; want a refusal", err)
	}
	n.Stop()
	n.Restart()
	harness.WaitReadyz(t, n.Client, true, "")
	n.Expect("k", "easy to find", offset)
}

// TestTornLogIsNoMajority checks that a node that has lost the end of its log does not help to elect a
// leader that lacks the lost entries.
func TestTornLogIsNoMajority(t *testing.T) {
	t.Parallel()
	testLostWrite(t, "the log ends at entry", func(*harness.Member) {}, func(m *harness.Member) { tearLog(t, m, "easy to find") })
}

// TestOldCopyIsNoMajority checks that a node that runs on an old copy of its data directory does not help
// to elect a leader that lacks committed entries.
func TestOldCopyIsNoMajority(t *testing.T) {
	t.Parallel()
	old := filepath.Join(t.TempDir(), "old")
	testLostWrite(t, "an older copy", func(m *harness.Member) {
		m.Stop()
		m.Must(os.CopyFS(old, os.DirFS(m.Config.Dir)))
		m.Restart()
	}, func(m *harness.Member) {
		m.Must(errors.Join(os.RemoveAll(m.Config.Dir), os.Rename(old, m.Config.Dir)))
	})
}

// testLostWrite commits a write on two of three nodes, and then calls corrupt to make one of the two lose
// it. That node must not form a majority with the third node, which never had the write. The argument
// notice is the log message with which the node reports the loss.
func testLostWrite(t *testing.T, notice string, before, corrupt func(*harness.Member)) {
	c := harness.Start(t, 3)
	leader, followers := c.Roles()
	amnesiac, behind := followers[0], followers[1]
	before(amnesiac)
	c.WaitApplied(leader.MustSet("before", "v"))
	c.Partition(behind)
	leader.MustSet("k", "easy to find")
	amnesiac.Stop()
	leader.Kill()
	corrupt(amnesiac)
	c.Heal(behind)
	amnesiac.Restart()
	c.WaitFor("the loss to be noticed, or a leader", func() error {
		if view, err := behind.Cluster(c.Context()); c.Log().Contains(notice) || err == nil && view.Leader != nil && *view.Leader != leader.ID {
			return nil
		}
		return harness.ErrNotYet
	})
	leader.Restart()
	after := c.Leader().MustSet("after", "v")
	for _, m := range c.Members() {
		m.Expect("k", "easy to find", after)
	}
}

// tearLog erases the Raft log of the stopped member m from the first occurrence of text onward.
func tearLog(t *testing.T, m *harness.Member, text string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(m.Config.Dir, "raft", "log", "*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	alter(t, segments[len(segments)-1], text, func(b []byte) []byte {
		// Zeros look like the unused, preallocated part of the file.
		return make([]byte, len(b))
	})
}

// flipBit finds text in the file at path and flips one of its bits.
func flipBit(t *testing.T, path, text string) {
	t.Helper()
	alter(t, path, text, func(b []byte) []byte { return []byte{b[0] ^ 4} })
}

// alter finds text in the first MiB of the file at path. It calls the callback change with the bytes from
// there to the end of that MiB, and writes the result at the position of text.
func alter(t *testing.T, path, text string, change func([]byte) []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, 1<<20))
	at := bytes.Index(b, []byte(text))
	if err != nil || at < 0 {
		t.Fatalf("%s does not have %q: %v", path, text, err)
	}
	if _, err := f.WriteAt(change(b[at:]), int64(at)); err != nil {
		t.Fatal(err)
	}
}

// scrubOften makes a node verify its files frequently, and shrinks its event segments to a few dozen
// events.
func scrubOften(cfg *node.Config) {
	cfg.ChecksumInterval, cfg.Events.SegmentBytes = 200*time.Millisecond, 1<<10
}

// TestScrubFindsDamage checks that a node verifies its files periodically, and finds damage before a
// request does.
func TestScrubFindsDamage(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.SmallLogs(scrubOften))
	n := c.Followers()[0]
	const block = "\x28\xb5\x2f\xfd" // the magic number of a zstd frame
	corrupt := map[string]func(){
		"an old event":        func() { flipBit(t, glob(n, "events", "*.zst")[0], block) },
		"the newest snapshot": func() { flipBit(t, glob(n, "raft", "snapshots", newestSnapshot(n), "data")[0], block) },
		"an entry of the log": func() {
			n.MustSet("k", "easy to find")
			flipBit(t, glob(n, "raft", "log", "*.wal")[0], "easy to find")
		},
	}
	for what, do := range corrupt {
		for i := range harness.SnapshotEntries + 20 {
			n.MustSet(fmt.Sprint(what, " ", i), "v")
		}
		// The next snapshot must be far from due. Checksums and elections add entries of their own, and a snapshot
		// that they trigger would replace the damaged snapshot before the node has read it.
		c.WaitFor("a full segment, and a recent snapshot", func() error {
			var term, index uint64
			_, err := fmt.Sscanf(newestSnapshot(n), "%d-%d-", &term, &index)
			if err != nil || index+harness.SnapshotEntries/2 <= n.Node.Progress().AppliedIndex || len(glob(n, "events", "*.zst")) < 2 {
				n.MustSet("filler", "v")
				return fmt.Errorf("snapshot of entry %d of %d: %w", index, n.Node.Progress().AppliedIndex, harness.ErrNotYet)
			}
			return nil
		})
		do()
		select {
		case err := <-n.Node.Fatal():
			if !errors.Is(err, integrity.ErrDamaged) {
				t.Errorf("%s: the node stopped with %v", what, err)
			}
		case <-c.Context().Done():
			t.Fatalf("%s: the node goes on", what)
		}
		n.Stop()
		n.Restart()
		c.WaitFor("the end of the rebuild", func() error {
			if n.Node.Integrity.Status().Rebuilding {
				return harness.ErrNotYet
			}
			return nil
		})
	}
}

// TestDamagedLeaderStepsDown checks that a leader with a damaged file steps down, because joining nodes
// would copy that file. The node keeps running while the quorum needs it, and is then rebuilt.
func TestDamagedLeaderStepsDown(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.SmallLogs(scrubOften))
	leader, followers := c.Roles()
	away, next := followers[0], followers[1]
	for i := range 70 {
		leader.MustSet(fmt.Sprint("k", i), "v")
	}
	c.WaitFor("a full segment", func() error {
		if len(glob(leader, "events", "*.zst")) < 2 {
			return harness.ErrNotYet
		}
		return nil
	})
	away.Stop()
	flipBit(t, glob(leader, "events", "*.zst")[0], "\x28\xb5\x2f\xfd")
	c.WaitFor("another leader", func() error {
		if view, err := next.Cluster(c.Context()); err != nil || view.Leader == nil || *view.Leader != next.ID {
			return harness.ErrNotYet
		}
		return nil
	})
	leader.MustSet("with all that are left", "v")
	away.Restart()
	if err := <-leader.Node.Fatal(); !errors.Is(err, integrity.ErrDamaged) {
		t.Errorf("it stopped with %v", err)
	}
	leader.Stop()
	leader.Restart()
	offset := leader.MustSet("again", "v")
	c.WaitApplied(offset)
	for _, m := range c.Members() {
		if oldest := m.Node.Events().Oldest(); oldest != 1 {
			t.Errorf("%s has events from offset %d on", m.ID, oldest)
		}
	}
}

// glob returns the files in the member's data directory that match pattern.
func glob(m *harness.Member, pattern ...string) []string {
	m.T().Helper()
	paths, err := filepath.Glob(filepath.Join(append([]string{m.Config.Dir}, pattern...)...))
	m.Must(err)
	return paths
}

// TestDamagedEventsAreFetchedAgain checks that a flipped bit in old events is found when a client reads
// them. The node stops, and recovers the events after its next start.
func TestDamagedEventsAreFetchedAgain(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	n := c.Followers()[0]
	harness.Concurrently(t, 400, func(i int) error {
		_, _, err := n.Set(c.Context(), fmt.Sprintf("k%d", i), strings.Repeat("0123456789abcdef", 32))
		return err
	})
	var segments []string
	c.WaitFor("a full segment", func() error {
		if segments, _ = filepath.Glob(filepath.Join(n.Config.Dir, "events", "*.zst")); len(segments) < 2 {
			return harness.ErrNotYet
		}
		return nil
	})
	flipBit(t, segments[0], "\x28\xb5\x2f\xfd") // the magic number of a zstd frame
	_, _, err := harness.ReadStream(c.Context(), n.Client, 1, harness.EventText)
	select {
	case err := <-n.Node.Fatal():
		if !errors.Is(err, integrity.ErrDamaged) {
			t.Errorf("the node stopped with %v", err)
		}
	case <-c.Context().Done():
		t.Fatalf("the node goes on; the reader got %v", err)
	}
	n.Stop()
	// The comparison of all streams at the end of the test shows that the events were recovered.
	n.Restart()
}
