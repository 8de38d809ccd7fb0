package crash

import (
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/simnet"
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	victim   = "victim"
	logBytes = 4 << 20

	// These are amounts of free disk space.
	ampleSpace = 10 << 30
	tightSpace = 300 << 20 // The node accepts writes, and its cleaner takes thorough snapshots.
	lowSpace   = 200 << 20 // The node has no room for a second SQL database.

	// These paths are relative to a data directory.
	database  = "sqlite/rustkiss.db"
	chunkDir  = database + ".snapshot"
	snapshots = "raft/snapshots/*"
)

// setup holds the settings in which scenarios differ.
type setup struct {
	others     []string // the members besides the victim
	runBytes   int64    // the size of the items in a run file
	valueBytes int      // the size of each key's value
	memory     uint64   // the memory limit, or zero
	heartbeat  time.Duration
}

// member is a running node.
type member struct {
	*node.Node
	store   *fsm.FSM
	dir     string
	logFile string
	free    atomic.Int64 // the free disk space that the node sees while it has an SQL database
}

// start opens a node, which is closed when the test ends.
func (s setup) start(t *testing.T, network *simnet.Network, id, dir string, free int64) *member {
	t.Helper()
	m := &member{dir: dir, logFile: filepath.Join(t.TempDir(), "log")}
	m.free.Store(free)
	log, err := os.Create(m.logFile)
	must(t, err)
	t.Cleanup(func() {
		if log.Close(); t.Failed() {
			t.Logf("the log of %s:\n%s", id, m.log(t))
		}
	})
	cfg := s.config(id, dir)
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	host := network.NewHost()
	m.Node, err = node.OpenWithHooks(cfg, node.Hooks{
		Heartbeat: s.heartbeat, TrailingLogs: 1, ManyKeys: 16 * s.runBytes, Dial: host.Dial, Listen: host.Listen,
		Machine: func(store *fsm.FSM) replication.StateMachine {
			m.store = store
			return store
		},
		Memory: func() (live, limit uint64) { return 0, s.memory },
		FreeSpace: func(string) (uint64, error) {
			free := m.free.Load()
			if fileSize(filepath.Join(dir, database)) < rows*rowBytes/2 {
				free += rows * rowBytes
			}
			return uint64(free), nil
		},
	})
	if err != nil {
		t.Fatalf("%s does not start: %v", id, err)
	}
	t.Cleanup(func() {
		m.stop(t)
		m.Node, m.store = nil, nil // The parent test keeps this function, and would keep the memory of every node.
	})
	return m
}

func (s setup) config(id, dir string) node.Config {
	cfg := node.Config{
		ID: id, Dir: dir, Version: "test", LogBytes: logBytes,
		Events: event.Config{SegmentBytes: 1 << 20, Retention: 2, Ring: 64, BufferSize: 64},
	}
	cfg.SQL.Open = true
	ids := slices.Concat(s.others, []string{victim})
	for i, one := range ids {
		cfg.Peers = append(cfg.Peers, node.Peer{ID: one, Address: fmt.Sprint("127.0.0.1:", 10_000+i)})
	}
	cfg.PeerAddress = cfg.Peers[slices.Index(ids, id)].Address
	return cfg
}

// fileSize returns 0 for a missing file.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (m *member) stop(t *testing.T) {
	t.Helper()
	must(t, m.Close(nodetest.Timeout(t)))
}

func (m *member) log(t *testing.T) string {
	text, err := os.ReadFile(m.logFile)
	must(t, err)
	return strings.TrimSpace(string(text))
}

// glob returns the paths in the data directory that match pattern.
func (m *member) glob(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(m.dir, pattern)) // The patterns are valid.
	return paths
}

func (m *member) rebuilding() bool { return len(m.glob("REBUILD")) > 0 }

// await waits until check succeeds, and fails the test at once if the node stops.
func (m *member) await(t *testing.T, check func() error) {
	t.Helper()
	testenv.WaitFor(t, func() error {
		select {
		case err := <-m.Fatal():
			t.Fatalf("%s has stopped: %v", m.ID(), err)
		default:
		}
		return check()
	})
}

// awaitRead waits until the node can serve r.
func (m *member) awaitRead(t *testing.T, r node.Read) {
	t.Helper()
	r.Wait = 50 * time.Millisecond
	m.await(t, func() error { return m.Await(nodetest.Timeout(t), r) })
}

// awaitVote waits until the node is a voter that has caught up.
func (m *member) awaitVote(t *testing.T) {
	t.Helper()
	m.awaitRead(t, node.Read{Linearizable: true})
	testenv.Eventually(t, "the rebuild to end", func() bool { return !m.rebuilding() })
}

// snapshot makes a snapshot due on all nodes, with a large log entry that changes nothing. It waits for the snapshot
// of m, and returns a log index that the snapshot includes.
func (m *member) snapshot(t *testing.T) (index uint64) {
	t.Helper()
	index = m.Progress().AppliedIndex
	absent := &record.StateDelete{Key: []byte(strings.Repeat("-", record.MaxKeyLen))}
	_, err := m.Transact(nodetest.Timeout(t), slices.Repeat([]node.Operation{absent}, logBytes/4/record.MaxKeyLen), nil)
	must(t, err)
	m.awaitSnapshot(t, index)
	return index
}

// awaitSnapshot waits for a complete snapshot that includes the given log index.
func (m *member) awaitSnapshot(t *testing.T, index uint64) {
	t.Helper()
	m.await(t, func() error {
		for _, path := range m.glob(snapshots) {
			var term, last uint64
			_, err := fmt.Sscanf(filepath.Base(path), "%d-%d", &term, &last)
			if err == nil && last >= index && filepath.Ext(path) == "" {
				return nil
			}
		}
		return fmt.Errorf("%s has no snapshot that includes entry %d", m.ID(), index)
	})
}

// digest reads all keys, rows and vectors. No write may be in progress.
func (m *member) digest(t *testing.T) string {
	t.Helper()
	digest, _ := m.digestWithOffset(t)
	return digest
}

// digestWithOffset is like digest, but an SQL write may be in progress. It also returns the offset at which it has read
// the rows.
func (m *member) digestWithOffset(t *testing.T) (digest string, offset uint64) {
	t.Helper()
	ctx, keys, vectors := nodetest.Timeout(t), sha256.New(), sha256.New()
	items, _, err := m.State.List(ctx, "", "", 1000, state.AllKeys, node.Read{})
	must(t, err)
	for _, item := range items {
		fmt.Fprintln(keys, item.Key(), crc32.ChecksumIEEE([]byte(item.Value())))
	}
	// Each row has a page of its own, whose checksum covers the rest of the value.
	const query = "SELECT id, hex(substr(v, 1, 4)) FROM t ORDER BY id"
	table, offset, err := m.SQL.Query(ctx, record.SQLStatement{SQL: []byte(query)}, node.Read{})
	must(t, err)
	ids, _, err := m.Vectors.IDs(ctx, collection, node.Read{})
	must(t, err)
	slices.Sort(ids)
	for _, id := range ids {
		point, _, err := m.Vectors.Get(ctx, collection, id, node.Read{})
		must(t, err)
		vectors.Write(record.AppendVector([]byte(id), point.Vector))
	}
	digest = fmt.Sprintf("%d keys (%.6x), %d rows (%.6x), %d vectors (%.6x)", len(items), keys.Sum(nil),
		len(table.Rows), sha256.Sum256(fmt.Append(nil, table.Rows)), len(ids), vectors.Sum(nil))
	return digest, offset
}
