package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// written is what a store was given: the offset of each key's write.
type written struct {
	mu   sync.Mutex
	keys map[string]uint64
}

// fill writes keys from many goroutines, so that entries hold several records, and
// transactions among them.
func fill(t *testing.T, n *Node) *written {
	t.Helper()
	w := &written{keys: map[string]uint64{}}
	var clients sync.WaitGroup
	for c := range 8 {
		clients.Go(func() {
			for i := range 25 {
				if i%5 == 0 {
					name := fmt.Sprintf("tx-%d-%d", c, i)
					a, b := put(name+"a", "1"), put(name+"b", "1")
					res, err := n.Transact(t.Context(), []Operation{&a, &b})
					w.note(t, res, err, name+"a", name+"b")
					continue
				}
				name := fmt.Sprintf("key-%d-%d", c, i)
				res, err := n.State.Put(t.Context(), put(name, "1"))
				w.note(t, res, err, name)
			}
		})
	}
	clients.Wait()
	return w
}

// note remembers that all keys came with the offset of the result: a transaction is
// there whole or not at all.
func (w *written) note(t *testing.T, res record.Result, err error, keys ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		t.Error(err)
	}
	for _, key := range keys {
		w.keys[key] = res.Offset
	}
}

// same compares the store with what was written up to offset.
func (w *written) same(t *testing.T, n *Node, offset uint64) {
	t.Helper()
	n.fsm.View(func(v *fsm.View) {
		for key, at := range w.keys {
			if _, ok := v.State.Get(key, v.Time); ok != (at <= offset) {
				t.Errorf("restored to %d: %s, written at %d, is there: %v", offset, key, at, ok)
			}
		}
	})
}

// restored starts a node on what a restore has made, under another name.
func restored(t *testing.T, source string, to Moment) (*Node, *Restored) {
	t.Helper()
	dir := t.TempDir()
	r, err := Restore(t.Context(), Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}, archive.Target{Name: source}, to)
	if err != nil {
		t.Fatal(err)
	}
	return open(t, func(cfg *settings) { cfg.ID, cfg.Dir, cfg.SQL.Open = "other", dir, true }), r
}

// replayed returns the checksum that a state machine has at an entry of a node's log.
func replayed(t *testing.T, dir string, index uint64) fsm.Checksum {
	t.Helper()
	store, err := fsm.Open(fsm.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if err := replay.New(store).Folder(filepath.Join(dir, "raft"), t.TempDir(), slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	sum, err := store.WaitChecksum(timeout(t), index)
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// TestRestore goes back to moments of a log and to a backup.
func TestRestore(t *testing.T) {
	dir := t.TempDir()
	n := open(t, func(cfg *settings) { cfg.Dir, cfg.SQL.Open = dir, true })
	if _, err := n.SQL.Exec(t.Context(), record.SQLExec{Statements: []record.SQLStatement{{SQL: []byte("CREATE TABLE t AS SELECT 7 AS x")}}}); err != nil {
		t.Fatal(err)
	}
	w := fill(t, n)
	first := n.Offset()
	backup := filepath.Join(t.TempDir(), "backup")
	write(t, n, backup)
	fill(t, n) // overwrites all of it, after the snapshot
	sum, err := n.Checksum(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	end := n.Offset()
	if _, err := Restore(t.Context(), Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}, archive.Target{Name: dir}, Moment{}); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("from the directory of a running node: %v", err)
	}
	if err := n.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	elsewhere := filepath.Join(t.TempDir(), "raft") // as on a disk of its own
	if err := errors.Join(os.Rename(filepath.Join(dir, "raft"), elsewhere), os.Symlink(elsewhere, filepath.Join(dir, "raft"))); err != nil {
		t.Fatal(err)
	}
	if got := replayed(t, dir, sum.Index); got != sum {
		t.Errorf("what the log makes has checksum %+v, the node had %+v", got, sum)
	}
	for _, to := range []uint64{0, end, 1, 1 + rand.Uint64N(end), 1 + rand.Uint64N(end), 1 + rand.Uint64N(end)} {
		m, r := restored(t, dir, Moment{Offset: to})
		if to == 0 {
			to = end
		}
		w.same(t, m, to)
		if r.Offset > to || to-r.Offset > 1 || m.ClusterID() != r.Cluster || r.Cluster == n.ClusterID() {
			t.Errorf("restored to %d: %+v", to, r)
		}
		res, err := m.State.Put(t.Context(), put("key-0-1", "2"))
		if err != nil || res.Offset != r.Next+1 || res.Revision <= end {
			t.Errorf("the first write: %+v, %v", res, err)
		}
	}

	m, r := restored(t, backup, Moment{})
	w.same(t, m, first)
	if r.Offset != first {
		t.Errorf("%+v", r)
	}
	for _, to := range []Moment{{Offset: 1}, {Offset: first + 1}, {Time: time.UnixMilli(1)}} {
		if _, err := Restore(t.Context(), Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}, archive.Target{Name: backup}, to); err == nil {
			t.Errorf("a backup of offset %d was restored to %+v", first, to)
		}
	}
}

// TestBackupOfMemory: what a node has in memory only can be moved to a data folder.
func TestBackupOfMemory(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	n := open(t, func(cfg *settings) { cfg.Dir, cfg.SQL.Open = "", true })
	backup := filepath.Join(t.TempDir(), "backup")
	write(t, n, backup)
	if _, err := n.SQL.Exec(t.Context(), record.SQLExec{Statements: []record.SQLStatement{{SQL: []byte("CREATE TABLE t AS SELECT 7 AS x")}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Vectors.Create(t.Context(), record.VectorCreate{Collection: []byte("v"), Dim: 1, Metric: record.Dot}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Vectors.Put(t.Context(), record.VectorPut{Collection: []byte("v"), ID: []byte("a"), Vector: make([]byte, 4)}); err != nil {
		t.Fatal(err)
	}
	w := fill(t, n)
	for range 2 { // the second without a write since the first
		write(t, n, backup)
	}
	if left, err := os.ReadDir(os.Getenv("TMPDIR")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	m, _ := restored(t, backup, Moment{})
	w.same(t, m, n.Offset())
	m.fsm.View(func(v *fsm.View) {
		if _, _, found := v.Vectors.Get("v", "a", v.Time); !found {
			t.Error("the vector is missing")
		}
	})
	rows, _, err := m.SQL.Query(t.Context(), record.SQLStatement{SQL: []byte("SELECT x FROM t")}, Read{})
	if err != nil || len(rows.Rows) != 1 {
		t.Errorf("the table: %+v, %v", rows, err)
	}
}

func write(t *testing.T, n *Node, path string) {
	t.Helper()
	b, err := n.Backup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := errors.Join(archive.Write(&file, b.Info, b), b.Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if b, err = archive.OpenFile(archive.Target{Name: path}); err != nil {
		t.Fatal(err)
	}
	if err := b.Verify(); err != nil || b.Offset != n.Offset() || b.TimeMS == 0 || b.Cluster != n.ClusterID() {
		t.Errorf("%+v, %v", b.Info, err)
	}
}

// TestDamagedBackup: whatever is changed or cut off, nothing is restored and nothing
// is left behind.
func TestDamagedBackup(t *testing.T) {
	n := open(t, nil)
	fill(t, n)
	path := filepath.Join(t.TempDir(), "backup")
	write(t, n, path)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for i := range 30 {
		bad := bytes.Clone(good)
		at := rand.IntN(len(bad))
		if i%2 == 0 {
			bad = bad[:at]
		} else {
			bad[at] ^= 1 << rand.IntN(8)
		}
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		if lines := bytes.SplitAfterN(good, []byte("\n"), 3); i%2 == 1 && at >= len(lines[0]) && at < len(lines[0])+len(lines[1]) {
			continue // what only describes it
		}
		if _, err := Restore(t.Context(), Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}, archive.Target{Name: path}, Moment{}); err == nil {
			t.Fatalf("byte %d of %d, cut %v: it was restored", at, len(good), i%2 == 0)
		} else if !strings.Contains(err.Error(), "damaged") && !strings.Contains(err.Error(), "not a backup") {
			t.Errorf("byte %d of %d, cut %v: %v", at, len(good), i%2 == 0, err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Fatalf("left behind: %v, %v", left, err)
		}
	}
}
