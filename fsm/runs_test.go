package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// changes takes an incremental snapshot, and returns its content and the size of the new run files.
func changes(t testing.TB, f *fsm.FSM, dir string) (snap []byte, written int64) {
	t.Helper()
	had := runsIn(t, dir)
	persist, release, err := f.Snapshot(false)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	snap = persisted(t, persist)
	for path, size := range runsIn(t, dir) {
		if _, old := had[path]; !old {
			written += size
		}
	}
	return snap, written
}

// runsIn returns the size of each run file in the data directory dir.
func runsIn(t testing.TB, dir string) map[string]int64 {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "state", "*"))
	if err != nil {
		t.Fatal(err)
	}
	sizes := map[string]int64{}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		sizes[path] = info.Size()
	}
	return sizes
}

// TestIncrementalSnapshots writes, deletes and expires keys between incremental snapshots. Each snapshot
// must restore the whole state, both on the restarted node, which continues from there, and on an empty
// node.
func TestIncrementalSnapshots(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 1))
	dir := t.TempDir()
	f, want := open(t, onDisk(dir)), opened(t, inMemory())
	index := uint64(1)
	for round := range 250 {
		for range rng.IntN(max(60-round, 3)) {
			now := storeTime + int64(index)
			temporary := put(fmt.Sprintf("key%d", rng.IntN(300)), "true")
			temporary.TTL = record.Some(uint64(rng.IntN(40)))
			e := entry(now, put(fmt.Sprintf("key%d", rng.IntN(300)), fmt.Sprint(index)), temporary,
				del(fmt.Sprintf("key%d", rng.IntN(300))), &record.StateExpire{Max: 2})
			apply(t, f, index, e)
			apply(t, want, index, e)
			index++
		}
		snap, _ := changes(t, f, dir)
		if round%7 == 0 {
			other := opened(t, inMemory())
			restore(t, other, snap)
			sameFSM(t, other, want, index)
		}
		if len(runsIn(t, dir)) > 128+1 {
			t.Fatal("too many files")
		}
		// Later rounds have no restarts, so that run files accumulate up to their maximum number.
		if round%5 == 0 && round < 50 {
			closeFSM(t, f)
			f = open(t, onDisk(dir))
			restore(t, f, snap)
			sameFSM(t, f, want, index)
		}
	}
	sameFSM(t, f, want, index)
	restore(t, f, snapshot(t, want))
	apply(t, f, index, entry(storeTime, del("key1")))
	apply(t, want, index, entry(storeTime, del("key1")))
	// This snapshot must not reuse the files of earlier snapshots, because the restore has replaced the
	// state that they describe.
	snap, _ := changes(t, f, dir)
	closeFSM(t, f)
	f = opened(t, onDisk(dir))
	restore(t, f, snap)
	sameFSM(t, f, want, index+1)
}

// TestRunsCostWhatChanged checks that each snapshot of a large store writes only the changes since the
// previous snapshot, and that all snapshots together write at most four times as much as the clients did.
func TestRunsCostWhatChanged(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("needs many keys")
	}
	const keys, share = 40 * entryPuts, 10
	dir := t.TempDir()
	cfg := onDisk(dir)
	cfg.IncrementalBytes = 1
	f, l := opened(t, cfg), newLoader()
	l.fill(t, f, keys)
	_, all := changes(t, f, dir)
	var total int64
	for range 3 * share {
		for range keys / share / entryPuts {
			l.apply(t, f, l.entry(func(int) int { return int(l.rng.Uint64() % keys) }))
		}
		expected, whole := f.SnapshotCost()
		if whole {
			t.Fatal("all keys are written again")
		}
		_, written := changes(t, f, dir)
		if written < all/2 && (written > 2*all/share || expected > all/4) {
			t.Errorf("%d bytes, %d were expected, all keys have %d", written, expected, all)
		}
		total += written
	}
	if clients := 3 * all; total > 2*clients {
		t.Errorf("snapshots have written %d bytes, clients %d", total, clients)
	}
	size := int64(0)
	for _, n := range runsIn(t, dir) {
		size += n
	}
	if size > 7*all/2 {
		t.Errorf("the runs have %d bytes, the keys %d", size, all)
	}
	if snap := snapshot(t, f); bytes.Contains(snap[:5], []byte{4}) {
		t.Error("a whole snapshot has runs")
	}
}

// TestCostDuringSnapshot checks that SnapshotCost does not wait for a snapshot that is being written, which
// would block all writes.
func TestCostDuringSnapshot(t *testing.T) {
	t.Parallel()
	cfg := onDisk(t.TempDir())
	cfg.IncrementalBytes = 1
	var f *fsm.FSM
	asked := 0
	cfg.Space = space.New(func() uint64 { // This runs while the snapshot is being written.
		f.SnapshotCost()
		asked++
		return 1 << 40
	})
	f = opened(t, cfg)
	apply(t, f, 1, entry(storeTime, put("key", "1")))
	changes(t, f, cfg.Dir)
	snapshot(t, f)
	if asked < 2 {
		t.Errorf("asked %d times", asked)
	}
}

// TestSnapshotOfVersion4 checks that a stored incremental snapshot of version 4 still restores the expected
// state. The snapshot has three run files and some later deletions. testdata/runs.snapshot must never be
// regenerated.
func TestSnapshotOfVersion4(t *testing.T) {
	t.Parallel()
	snap, err := os.ReadFile("testdata/runs.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	f, want := opened(t, inMemory()), opened(t, inMemory())
	restore(t, f, snap)
	applyAll(t, want, 1, versionedEntries())
	sameFSM(t, f, want, 100)
}

func versionedEntries() [][]byte {
	var all []interface{ Append([]byte) []byte }
	for i := range 50 {
		all = append(all, put(fmt.Sprintf("key%d", i), "0"))
	}
	entries := [][]byte{entry(storeTime, all...)}
	for i := range 8 {
		entries = append(entries, entry(storeTime+int64(i), put(fmt.Sprintf("key%d", 3*i), fmt.Sprint(i)), del(fmt.Sprintf("key%d", 2*i))))
	}
	return entries
}

// TestRunsOfABackupAreKept checks that a store that is restored from an incremental snapshot reuses its run
// files instead of writing the keys again.
func TestRunsOfABackupAreKept(t *testing.T) {
	t.Parallel()
	from, to := t.TempDir(), t.TempDir()
	f := opened(t, onDisk(from))
	newLoader().fill(t, f, 4*entryPuts)
	backup, all := changes(t, f, from)
	restored := opened(t, onDisk(to))
	restore(t, restored, backup)
	snap, written := changes(t, restored, to)
	if written > all/100 {
		t.Errorf("%d of %d bytes were written again", written, all)
	}
	other := opened(t, inMemory())
	restore(t, other, snap)
	if listing(other) != listing(f) {
		t.Error("the keys differ")
	}
}

// TestPatchesStayOnTheNode checks that the snapshots for other members and for backups do not store changed
// SQL pages as appended patches, which older versions cannot read.
func TestPatchesStayOnTheNode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := onDisk(dir)
	cfg.IncrementalBytes = 1 << 20
	f := opened(t, cfg)
	exec := func(index uint64, sql string) {
		apply(t, f, index, entry(storeTime, record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})))
	}
	exec(1, "CREATE TABLE t AS SELECT randomblob(3000) AS a FROM generate_series(1, 2500)")
	snapshot(t, f)
	exec(2, "UPDATE t SET a = 1 WHERE rowid % 100 = 0")
	if _, whole := f.SnapshotCost(); whole {
		t.Error("a large database is copied in whole chunks")
	}
	own, _ := changes(t, f, dir)
	end := f.BeginBackup()
	backup, _ := changes(t, f, dir)
	end()
	if got := []byte{own[4], backup[4], snapshot(t, f)[4]}; !bytes.Equal(got, []byte{5, 4, 1}) {
		t.Errorf("versions %d", got)
	}
	other := opened(t, onDisk(t.TempDir()))
	restore(t, other, own)
	sameFSM(t, other, f, 3)
}

// TestDamagedRunsAreRefused checks that Restore rejects an incremental snapshot that is truncated or has a
// flipped bit, at any position.
func TestDamagedRunsAreRefused(t *testing.T) {
	t.Parallel()
	snap, err := os.ReadFile("testdata/runs.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	want := opened(t, inMemory())
	applyAll(t, want, 1, versionedEntries())
	for _, cfg := range []fsm.Config{inMemory(), onDisk(t.TempDir())} {
		f := opened(t, cfg)
		for at := range snap {
			if testenv.Short() && at%13 != 0 {
				continue
			}
			refuse(t, f, snap[:at], fmt.Sprintf("cut at %d of %d", at, len(snap)))
			flipped := bytes.Clone(snap)
			flipped[at] ^= 0x10
			refuse(t, f, flipped, fmt.Sprintf("bit flipped at %d of %d", at, len(snap)))
		}
		restore(t, f, snap)
		sameFSM(t, f, want, 100)
	}
}
