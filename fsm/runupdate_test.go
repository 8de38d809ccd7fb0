package fsm_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// crampedStore is a store with small runs on a disk whose free space the test sets, and a twin in memory.
type crampedStore struct {
	t       *testing.T
	cfg     fsm.Config
	f, twin *fsm.FSM
	free    atomic.Int64
	rng     *rand.Rand
	index   uint64
}

const crampedKeys = 1000

// newCrampedStore returns a store in the given record format, with 400 KB of keys and room for a few tombstones.
func newCrampedStore(t *testing.T, format uint64) *crampedStore {
	s := &crampedStore{t: t, cfg: onDisk(t.TempDir()), twin: opened(t, inMemory()), rng: rand.New(rand.NewPCG(format, 1))}
	s.cfg.IncrementalBytes, s.cfg.Events.SegmentBytes = 1, 1<<20
	s.cfg.Space = space.New(func() uint64 { return uint64(s.free.Load()) })
	s.f = open(t, s.cfg)
	t.Cleanup(func() { closeFSM(t, s.f) })
	s.free.Store(1 << 40)
	s.apply(&record.Versioned{Format: format, Record: record.Encode(put("format", "1"))})
	s.apply(&record.Bounds{Keys: 1 << 20, Answers: 1 << 20, Tombstones: 4000})
	for key := range crampedKeys {
		s.put(key)
	}
	return s
}

func (s *crampedStore) apply(rec interface{ Append([]byte) []byte }) {
	s.index++
	apply(s.t, s.f, s.index, entry(storeTime, rec))
	apply(s.t, s.twin, s.index, entry(storeTime, rec))
}

func (s *crampedStore) put(key int) {
	value := make([]byte, 400)
	for i := range value {
		value[i] = 'a' + byte(s.rng.IntN(26))
	}
	s.apply(put(fmt.Sprint(key), fmt.Sprintf("%q", value)))
}

// leaveRoom makes the disk so full that a snapshot can write only the given bytes beyond the debt.
func (s *crampedStore) leaveRoom(bytes int64) {
	s.cfg.Space.Measure()
	s.free.Store(space.ForEntries + s.cfg.Space.Owed() + bytes)
}

// compact asks for a whole snapshot, and returns it with the size of its new runs and of all its runs.
func (s *crampedStore) compact() (snap []byte, written, total int64) {
	had := runsIn(s.t, s.cfg.Dir)
	snap = snapshot(s.t, s.f)
	for path, size := range runsIn(s.t, s.cfg.Dir) {
		total += size
		written += size - had[path]
	}
	return snap, written, total
}

// expectRestores checks that snap gives an empty node the state of the twin.
func (s *crampedStore) expectRestores(snap []byte) {
	s.t.Helper()
	other := open(s.t, inMemory())
	defer closeFSM(s.t, other)
	restore(s.t, other, snap)
	if got, want := checksum(s.t, other, s.index+1), checksum(s.t, s.twin, s.index+1); got != want {
		s.t.Fatalf("the restored store has the checksum %+v, want %+v", got, want)
	}
	s.index++
	checksum(s.t, s.f, s.index)
}

// TestCrampedSnapshots mixes writes, deletes that evict tombstones, restarts, and snapshots with all amounts of room.
func TestCrampedSnapshots(t *testing.T) {
	t.Parallel()
	for _, format := range []uint64{record.FormatKeptFiles - 2, record.FormatKeptFiles} {
		s := newCrampedStore(t, format)
		for range testenv.Sample(15, 60) {
			first, width := s.rng.IntN(crampedKeys), 1+s.rng.IntN(crampedKeys)>>s.rng.IntN(5)
			for range s.rng.IntN(80) {
				if key := (first + s.rng.IntN(width)) % crampedKeys; s.rng.IntN(3) == 0 {
					s.apply(del(fmt.Sprint(key)))
				} else {
					s.put(key)
				}
			}
			s.leaveRoom([]int64{0, 0, 20_000, 20_000, 100_000, 1 << 40}[s.rng.IntN(6)])
			var snap []byte
			if s.rng.IntN(2) == 0 {
				snap, _ = changes(t, s.f, s.cfg.Dir)
			} else {
				snap = snapshot(t, s.f)
			}
			if s.rng.IntN(6) == 0 {
				closeFSM(t, s.f)
				s.f = open(t, s.cfg)
				restore(t, s.f, snap)
			}
			s.expectRestores(snap)
		}
	}
}

// TestDeletedKeysLeaveInSteps deletes a quarter of the keys, far more than there are tombstones. A series of snapshots
// must free their space although none of them has room for more than a sixth of the keys.
func TestDeletedKeysLeaveInSteps(t *testing.T) {
	t.Parallel()
	s := newCrampedStore(t, record.FormatKeptFiles)
	_, before := changes(t, s.f, s.cfg.Dir)
	for key := 0; key < crampedKeys; key += 4 {
		s.apply(del(fmt.Sprint(key)))
	}
	after := before
	for range 8 {
		s.leaveRoom(before / 6)
		snap, written, total := s.compact()
		if written > before/5 {
			t.Fatalf("a snapshot has written %d of %d bytes", written, before)
		}
		s.expectRestores(snap)
		after = total
	}
	if after > before*78/100 {
		t.Errorf("the runs have shrunk from %d to only %d bytes", before, after)
	}
}

// TestDebtOfKeys checks that the debt covers what the next snapshot writes, and that the snapshot pays it.
func TestDebtOfKeys(t *testing.T) {
	t.Parallel()
	s := newCrampedStore(t, record.FormatKeptFiles)
	for range 2 {
		s.leaveRoom(0)
		owed := s.cfg.Space.Owed()
		if _, written, _ := s.compact(); written > owed || written < owed/2 {
			t.Errorf("a debt of %d bytes was paid with %d bytes", owed, written)
		}
		s.cfg.Space.Measure()
		if owed := s.cfg.Space.Owed(); owed != 0 {
			t.Errorf("%d bytes are owed after a snapshot", owed)
		}
		for key := range 100 {
			s.put(key * 7)
		}
	}
}

// TestDamagedRunIsReplaced checks that a run which cannot be compacted fails only one snapshot.
func TestDamagedRunIsReplaced(t *testing.T) {
	t.Parallel()
	s := newCrampedStore(t, record.FormatKeptFiles)
	changes(t, s.f, s.cfg.Dir)
	for path, size := range runsIn(t, s.cfg.Dir) {
		if err := os.Truncate(path, size/2); err != nil {
			t.Fatal(err)
		}
	}
	for key := range 200 {
		s.put(key * 5)
	}
	s.leaveRoom(1 << 20)
	persist, release, err := s.f.Snapshot(true)
	if err != nil {
		t.Fatal(err)
	}
	err = persist(io.Discard, func(*os.File, int64) error { return nil })
	release()
	if !errors.Is(err, record.ErrCorrupt) {
		t.Fatalf("compacting damaged runs returned %v", err)
	}
	s.expectRestores(snapshot(t, s.f))
}
