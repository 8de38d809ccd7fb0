package offline_test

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
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/node/offline"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// replayed returns the checksum of a state machine after replaying a node's log up to an
// entry.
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
	sum, err := store.WaitChecksum(nodetest.Timeout(t), index)
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// TestRestore restores to points in time of a log, and to a backup.
func TestRestore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.Dir, cfg.SQL.Open = dir, true })
	if _, err := n.SQL.Exec(t.Context(), record.NewSQLExec(record.SQLStatement{SQL: []byte("CREATE TABLE t AS SELECT 7 AS x")}), nil); err != nil {
		t.Fatal(err)
	}
	w := nodetest.Fill(t, n)
	first := n.Offset()
	backup := filepath.Join(t.TempDir(), "backup")
	writeBackup(t, n, backup)
	nodetest.Fill(t, n) // Overwrite all keys after the snapshot.
	sum, err := n.Checksum(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	end := n.Offset()
	if _, err := offline.Restore(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: dir}, offline.RestorePoint{}); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("from the directory of a running node: %v", err)
	}
	if err := n.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	elsewhere := filepath.Join(t.TempDir(), "raft") // This simulates a separate mount for the log.
	if err := errors.Join(os.Rename(filepath.Join(dir, "raft"), elsewhere), os.Symlink(elsewhere, filepath.Join(dir, "raft"))); err != nil {
		t.Fatal(err)
	}
	if got := replayed(t, dir, sum.Index); got != sum {
		t.Errorf("what the log makes has checksum %+v, the node had %+v", got, sum)
	}
	for _, to := range []uint64{0, end, 1, 1 + rand.Uint64N(end), 1 + rand.Uint64N(end), 1 + rand.Uint64N(end)} {
		m, r := nodetest.Restore(t, dir, offline.RestorePoint{Offset: to})
		if to == 0 {
			to = end
		}
		w.Verify(t, m, to)
		if r.Offset > to || to-r.Offset > 1 || m.ClusterID() != r.Cluster || r.Cluster == n.ClusterID() {
			t.Errorf("restored to %d: %+v", to, r)
		}
		res, err := m.State.Put(t.Context(), nodetest.Put("key-0-1", "2"), nil)
		if err != nil || res.Offset != r.Next+1 || res.Revision <= end {
			t.Errorf("the first write: %+v, %v", res, err)
		}
	}

	m, r := nodetest.Restore(t, backup, offline.RestorePoint{})
	w.Verify(t, m, first)
	if r.Offset != first {
		t.Errorf("%+v", r)
	}
	for _, to := range []offline.RestorePoint{{Offset: 1}, {Offset: first + 1}, {Time: time.UnixMilli(1)}} {
		if _, err := offline.Restore(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: backup}, to); err == nil {
			t.Errorf("a backup of offset %d was restored to %+v", first, to)
		}
	}
}

// TestBackupOfMemory checks that the data of an in-memory node can be restored to a data directory.
func TestBackupOfMemory(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	n := nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.Dir, cfg.SQL.Open = "", true })
	backup := filepath.Join(t.TempDir(), "backup")
	writeBackup(t, n, backup)
	if _, err := n.SQL.Exec(t.Context(), record.NewSQLExec(record.SQLStatement{SQL: []byte("CREATE TABLE t AS SELECT 7 AS x")}), nil); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Vectors.Create(t.Context(), record.VectorCreate{Collection: []byte("v"), Dim: 1, Metric: record.Dot}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Vectors.Put(t.Context(), record.VectorPut{Collection: []byte("v"), ID: []byte("a"), Vector: make([]byte, 4)}, nil); err != nil {
		t.Fatal(err)
	}
	w := nodetest.Fill(t, n)
	// The second backup follows the first without a write in between.
	for range 2 {
		writeBackup(t, n, backup)
	}
	if left, err := os.ReadDir(os.Getenv("TMPDIR")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	m, _ := nodetest.Restore(t, backup, offline.RestorePoint{})
	w.Verify(t, m, n.Offset())
	if _, _, err := m.Vectors.Get(t.Context(), "v", "a", node.Read{}); err != nil {
		t.Errorf("the vector: %v", err)
	}
	rows, _, err := m.SQL.Query(t.Context(), record.SQLStatement{SQL: []byte("SELECT x FROM t")}, node.Read{})
	if err != nil || len(rows.Rows) != 1 {
		t.Errorf("the table: %+v, %v", rows, err)
	}
}

func writeBackup(t *testing.T, n *node.Node, path string) {
	t.Helper()
	b, err := n.Backups.Full(t.Context())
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

// TestDamagedBackup checks that after any corruption or truncation, nothing is restored and no files
// remain.
func TestDamagedBackup(t *testing.T) {
	t.Parallel()
	n := nodetest.Open(t, nil)
	nodetest.Fill(t, n)
	path := filepath.Join(t.TempDir(), "backup")
	writeBackup(t, n, path)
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
			continue // The flipped bit is in the JSON header, which only describes the backup.
		}
		if _, err := offline.Restore(t.Context(), offline.Config{Dir: dir}, archive.Target{Name: path}, offline.RestorePoint{}); err == nil {
			t.Fatalf("byte %d of %d, cut %v: it was restored", at, len(good), i%2 == 0)
		} else if !strings.Contains(err.Error(), "damaged") && !strings.Contains(err.Error(), "not a backup") {
			t.Errorf("byte %d of %d, cut %v: %v", at, len(good), i%2 == 0, err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Fatalf("left behind: %v, %v", left, err)
		}
	}
}

// TestRestoreWarnsOfOrphanedLog checks that a restore names a cluster whose log it has no backup for.
func TestRestoreWarnsOfOrphanedLog(t *testing.T) {
	t.Parallel()
	_, backups := stampedLog(t)
	target := archive.Target{Name: backups}
	repository, err := archive.Create(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	defer repository.Close()
	const orphan = "0123456789abcdef"
	if err := repository.AddRun(t.Context(), &archive.Run{Cluster: orphan, First: 1, Last: 2}, nil); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cfg := offline.Config{Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	if _, err := offline.Inspect(t.Context(), cfg, target, offline.RestorePoint{}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), orphan) {
		t.Errorf("no warning names the cluster %s:\n%s", orphan, &log)
	}
}

// TestRestoreUpToAGap checks that a restore point after a gap in the log is refused. Without a restore
// point, the restore stops at the gap and reports it.
func TestRestoreUpToAGap(t *testing.T) {
	t.Parallel()
	target := archive.Target{Name: t.TempDir()}
	n := nodetest.Open(t, nil)
	nodetest.Fill(t, n)
	repository, err := archive.Create(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	defer repository.Close()
	// save takes a full backup in the same way as the continuous backup.
	save := func() (index uint64) {
		t.Helper()
		_, _, err := repository.Save(t.Context(), func(stored archive.Stored) (*archive.Backup, error) {
			b, err := n.Backups.Changes(t.Context(), stored)
			if err == nil {
				b.Continuous, index = true, b.Index
			}
			return b, err
		})
		if err != nil {
			t.Fatal(err)
		}
		return index
	}
	index := save()
	gap := &archive.Run{Cluster: n.ClusterID(), First: index + 2, Last: index + 2}
	if err := repository.AddRun(t.Context(), gap, nil); err != nil {
		t.Fatal(err)
	}
	end := n.Offset()
	for to, warns := range map[offline.RestorePoint]bool{{}: true, {Offset: end}: false} {
		var log strings.Builder
		r, err := offline.Restore(t.Context(), offline.Config{Dir: t.TempDir(), Events: event.Config{SegmentBytes: 1 << 20}, Logger: slog.New(slog.NewTextHandler(&log, nil))}, target, to)
		if err != nil || r.Offset != end || r.Complete == warns || strings.Contains(log.String(), "missing") != warns {
			t.Errorf("to %+v: %+v, %v, %s", to, r, err, &log)
		}
	}
	later := time.UnixMilli(lastWrite(t, n) + 1)
	refused := func() {
		t.Helper()
		for _, to := range []offline.RestorePoint{{Offset: end + 1}, {Time: later}} {
			dir := filepath.Join(t.TempDir(), "new")
			_, err := offline.Restore(t.Context(), offline.Config{Dir: dir}, target, to)
			if _, absent := os.Stat(dir); !errors.Is(err, archive.ErrGap) || absent == nil {
				t.Errorf("to %+v: %v, and of the folder: %v", to, err, absent)
			}
		}
	}
	refused()

	// Remove the whole archived log. The gap can then be detected only from the higher offset of the next full
	// backup.
	if err := os.RemoveAll(filepath.Join(target.Name, "log")); err != nil {
		t.Fatal(err)
	}
	for lastWrite(t, n) <= later.UnixMilli() {
		nodetest.PutKeys(t, n, 1)
	}
	nodetest.PutKeys(t, n, 2)
	save()
	refused()
}

// lastWrite returns the store's time at the last change, in Unix ms.
func lastWrite(t *testing.T, n *node.Node) int64 {
	t.Helper()
	b, err := n.Events().Cursor(n.Offset()-1).Next(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	return b.Events[0].Time
}

// TestRestoreAmongWaitingSQL covers SQL writes that waited for an open transaction and then all took effect in a
// single log entry. A restore must be able to stop between two of these writes, and the restored node must not
// run the remaining writes later.
func TestRestoreAmongWaitingSQL(t *testing.T) {
	t.Parallel()
	dir, ctx := t.TempDir(), nodetest.Timeout(t)
	n := nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.Dir, cfg.SQL.Open = dir, true })
	statement := func(sql string) *record.SQLExec {
		return record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
	}
	insert := func(n *node.Node) {
		if _, err := n.SQL.Exec(ctx, statement("INSERT INTO t VALUES (1)"), nil); err != nil {
			t.Error(err)
		}
	}
	_, err := n.SQL.Exec(ctx, statement("CREATE TABLE t(a)"), nil)
	tx, _, beginErr := n.SQL.Begin(ctx, nil, record.SQLImmediate, time.Minute, nil)
	_, execErr := tx.Exec(ctx, statement("INSERT INTO t VALUES (1)"), nil)
	const waiting = 3
	var writers sync.WaitGroup
	for range waiting {
		writers.Go(func() { insert(n) })
	}
	testenv.WaitFor(t, func() error {
		if got := n.SQL.Transactions().Waiting; got < waiting {
			return fmt.Errorf("%d writes wait", got)
		}
		return nil
	})
	_, commitErr := tx.Commit(ctx, nil)
	writers.Wait()
	if err := errors.Join(err, beginErr, execErr, commitErr, n.Close(ctx)); err != nil {
		t.Fatal(err)
	}
	for to := uint64(2); to <= 2+waiting; to++ {
		m, _ := nodetest.Restore(t, dir, offline.RestorePoint{Offset: to})
		insert(m)
		res, _, err := m.SQL.Query(ctx, record.SQLStatement{SQL: []byte("SELECT * FROM t")}, node.Read{})
		if err != nil || uint64(len(res.Rows)) != to {
			t.Errorf("restored to %d, and inserted one row: %d rows, %v", to, len(res.Rows), err)
		}
	}
}
