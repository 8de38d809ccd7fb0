package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"runtime"
	"testing"
	"weak"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

func restore(t testing.TB, f *fsm.FSM, snap []byte) {
	t.Helper()
	if err := f.Restore(bytes.NewReader(snap)); err != nil {
		t.Fatal(err)
	}
}

// sampleEntries returns n entries that together touch everything that a snapshot holds.
func sampleEntries(n int) [][]byte {
	entries := make([][]byte, n)
	for i := range entries {
		ttl := put(fmt.Sprintf("ttl%d", i%13), "true")
		ttl.TTL = record.Some(uint64(i % 40))
		entries[i] = entry(storeTime+int64(i),
			put(fmt.Sprintf("key%d", i%70), fmt.Sprintf(`{"n":%d}`, i)), ttl,
			del(fmt.Sprintf("key%d", i%31)), &record.StateExpire{Max: 2})
	}
	return entries
}

func applyAll(t testing.TB, f *fsm.FSM, first uint64, entries [][]byte) {
	t.Helper()
	for i, e := range entries {
		apply(t, f, first+uint64(i), e)
	}
}

// sameFSM compares everything that two nodes must have in common.
func sameFSM(t testing.TB, got, want *fsm.FSM, index uint64) {
	t.Helper()
	if g, w := listing(got), listing(want); g != w {
		t.Fatalf("state\n%s\nwant\n%s", g, w)
	}
	if g, w := checksum(t, got, index), checksum(t, want, index); g != w {
		t.Fatalf("checksum %+v, want %+v", g, w)
	}
	if g, w := stream(t, got), stream(t, want); !maps.Equal(g, w) {
		t.Fatalf("%d events, want %d", len(g), len(w))
	}
	g, gok := got.NextExpiry()
	if w, wok := want.NextExpiry(); g != w || gok != wok {
		t.Fatalf("NextExpiry %d %v, want %d %v", g, gok, w, wok)
	}
}

// TestSnapshotBetweenAnyTwo checks that in-memory and on-disk nodes can restore each other's snapshots, and
// still have equal state after applying more entries.
func TestSnapshotBetweenAnyTwo(t *testing.T) {
	t.Parallel()
	entries := sampleEntries(300)
	for _, tc := range []struct {
		name     string
		from, to func(t *testing.T) fsm.Config
	}{
		{"memory to memory", memoryConfig, memoryConfig},
		{"memory to disk", memoryConfig, diskConfig},
		{"disk to memory", diskConfig, memoryConfig},
		{"disk to disk", diskConfig, diskConfig},
	} {
		t.Run(tc.name, func(t *testing.T) {
			from, to := opened(t, tc.from(t)), opened(t, tc.to(t))
			applyAll(t, from, 1, entries[:200])
			applyAll(t, to, 1, entries[:50]) // Simulate a follower that has fallen behind.
			restore(t, to, snapshot(t, from))
			applyAll(t, from, 201, entries[200:])
			applyAll(t, to, 201, entries[200:])
			sameFSM(t, to, from, 1000)
		})
	}
}

func memoryConfig(*testing.T) fsm.Config { return inMemory() }
func diskConfig(t *testing.T) fsm.Config { return onDisk(t.TempDir()) }

// TestEmptySnapshot checks that a snapshot taken before the first entry can be restored.
func TestEmptySnapshot(t *testing.T) {
	t.Parallel()
	from, to := opened(t, diskConfig(t)), opened(t, diskConfig(t))
	applyAll(t, to, 1, sampleEntries(3))
	restore(t, to, snapshot(t, from))
	sameFSM(t, to, from, 1)
}

// TestSnapshotIsolation checks that a snapshot excludes the entries that are applied after the call of
// Snapshot, whether before or during persist.
func TestSnapshotIsolation(t *testing.T) {
	t.Parallel()
	entries := sampleEntries(400)
	f, want, got := opened(t, diskConfig(t)), opened(t, diskConfig(t)), opened(t, diskConfig(t))
	applyAll(t, f, 1, entries[:200])
	applyAll(t, want, 1, entries[:200])
	persist, release, err := f.Snapshot(true)
	if err != nil {
		t.Fatal(err)
	}
	applyAll(t, f, 201, entries[200:300])
	done := make(chan []byte)
	go func() { done <- persisted(t, persist) }()
	applyAll(t, f, 301, entries[300:])
	snap := <-done
	release()
	restore(t, got, snap)
	sameFSM(t, got, want, 1000)
}

// TestRestart restarts a node from a snapshot that is older than its event log, and without any snapshot.
// The event log must be truncated and then rewritten with the same bytes.
func TestRestart(t *testing.T) {
	t.Parallel()
	entries := sampleEntries(300)
	want := opened(t, inMemory())
	applyAll(t, want, 1, entries)
	for _, tc := range []struct {
		name string
		from int // the log index of the snapshot, or 0 for no snapshot
	}{
		{"without a snapshot", 0},
		{"from a snapshot", 120},
		{"from the newest snapshot", 300},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			f := open(t, onDisk(dir))
			applyAll(t, f, 1, entries[:tc.from])
			snap := snapshot(t, f)
			applyAll(t, f, uint64(tc.from+1), entries[tc.from:])
			closeFSM(t, f)

			f = opened(t, onDisk(dir))
			if tc.from > 0 {
				restore(t, f, withoutEvents(t, snap))
			}
			applyAll(t, f, uint64(tc.from+1), entries[tc.from:])
			sameFSM(t, f, want, 1000)
		})
	}
}

// withoutEvents cuts snap off in the middle of its events. A node that already has these events in its own
// event log must still be able to restore it, because such a node does not read them.
func withoutEvents(t testing.TB, snap []byte) []byte {
	t.Helper()
	cut := snap[:len(snap)-100]
	if err := opened(t, inMemory()).Restore(bytes.NewReader(cut)); err == nil {
		t.Fatal("a snapshot without all its events is complete")
	}
	return cut
}

// TestDamagedSnapshotIsRefused truncates a snapshot, or flips one of its bits, at many positions. Restore
// must refuse each damaged snapshot, and must leave the node's event log unchanged. Restore drops the node's
// in-memory data once it has accepted a snapshot's header, so View.Dropped must be set after these failures.
// Finally, restoring the intact snapshot must succeed.
func TestDamagedSnapshotIsRefused(t *testing.T) {
	t.Parallel()
	from := opened(t, onDisk(t.TempDir()))
	applyAll(t, from, 1, sampleEntries(100))
	snap := snapshot(t, from)
	for name, cfg := range map[string]fsm.Config{"memory": inMemory(), "disk": onDisk(t.TempDir())} {
		t.Run(name, func(t *testing.T) {
			f := opened(t, cfg)
			applyAll(t, f, 1, sampleEntries(20))
			before := stream(t, f)
			text := listing(f)
			refuse(t, f, snap[:10], "cut in the header")
			if listing(f) != text || dropped(f) != nil {
				t.Fatal("a refused header changed something")
			}
			rng := rand.New(rand.NewPCG(1, 2))
			for range 150 {
				at := rng.IntN(len(snap))
				refuse(t, f, snap[:at], fmt.Sprintf("cut at %d of %d", at, len(snap)))
				flipped := bytes.Clone(snap)
				flipped[at] ^= 1 << rng.IntN(8)
				refuse(t, f, flipped, fmt.Sprintf("bit flipped at %d of %d", at, len(snap)))
			}
			installed := dropped(f)
			if installed == nil || !maps.Equal(stream(t, f), before) {
				t.Fatal("the data is not dropped, or the events have changed")
			}
			if _, _, err := f.Snapshot(true); err == nil {
				t.Fatal("a snapshot of dropped data")
			}
			restore(t, f, snap)
			<-installed
			sameFSM(t, f, from, 1000)
		})
	}
}

func dropped(f *fsm.FSM) (installed chan struct{}) {
	f.View(func(v *fsm.View) { installed = v.Dropped })
	return installed
}

// TestFailedInstall checks that no entry is applied after a failed restore has dropped the data, and that a
// restart recovers the old state.
func TestFailedInstall(t *testing.T) {
	t.Parallel()
	dir, entries := t.TempDir(), sampleEntries(100)
	f, want, newer := open(t, onDisk(dir)), opened(t, inMemory()), opened(t, diskConfig(t))
	applyAll(t, f, 1, entries[:50])
	applyAll(t, want, 1, entries[:50])
	applyAll(t, newer, 1, entries)
	old, snap := snapshot(t, f), snapshot(t, newer)
	refuse(t, f, snap[:len(snap)/2], "half of it")
	if _, err := f.Apply(51, 1, entries[50]); err == nil {
		t.Fatal("an entry was applied to dropped data")
	}
	closeFSM(t, f)
	f = opened(t, onDisk(dir))
	restore(t, f, old)
	sameFSM(t, f, want, 1000)
}

// TestInstallFreesOldData checks that the old data can be garbage collected while a snapshot is restored,
// even if Raft still holds an unwritten snapshot of that data.
func TestInstallFreesOldData(t *testing.T) {
	t.Parallel()
	f := opened(t, diskConfig(t))
	apply(t, f, 1, entry(storeTime, put("doc:c:1", "{}")))
	var old weak.Pointer[state.Item]
	f.View(func(v *fsm.View) {
		item, _ := v.State.Get("doc:c:1", v.Time)
		old = weak.Make(item)
	})
	snap := snapshot(t, f)
	persist, release, err := f.Snapshot(true)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	refuse(t, f, snap[:60], "little more than the header")
	if runtime.GC(); old.Value() != nil {
		t.Error("the old data is still in memory")
	}
	if err := persist(io.Discard, nil); err == nil {
		t.Error("the dropped data was written")
	}
}

func refuse(t *testing.T, f *fsm.FSM, snap []byte, what string) {
	t.Helper()
	if err := f.Restore(bytes.NewReader(snap)); err == nil {
		t.Fatalf("%s: restored", what)
	}
}

// TestPersistFails checks that persist returns the error of its io.Writer.
func TestPersistFails(t *testing.T) {
	t.Parallel()
	f := opened(t, inMemory())
	applyAll(t, f, 1, sampleEntries(50))
	size := len(snapshot(t, f))
	for _, room := range []int{0, 3, 50, size - 1} {
		persist, release, err := f.Snapshot(true)
		if err != nil {
			t.Fatal(err)
		}
		if err := persist(&fullWriter{room: room}, nil); !errors.Is(err, errFull) {
			t.Errorf("room for %d of %d: %v", room, size, err)
		}
		release()
	}
	apply(t, f, 51, entry(storeTime, put("still", "1")))
}

var errFull = errors.New("no space left")

// fullWriter fails after a number of bytes, like a full disk.
type fullWriter struct{ room int }

func (w *fullWriter) Write(b []byte) (int, error) {
	if len(b) > w.room {
		return 0, errFull
	}
	w.room -= len(b)
	return len(b), nil
}
