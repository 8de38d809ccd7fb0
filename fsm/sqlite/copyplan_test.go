package sqlite_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/space"
)

// crampedReplica is a database of three chunks on a disk whose free space the test sets.
type crampedReplica struct {
	*replica
	free int64
}

func newCrampedReplica(t *testing.T) *crampedReplica {
	r := &crampedReplica{replica: large(t)}
	r.format = 0 // Without change capture, updates do not enlarge the file.
	r.restart(r.snapshot())
	return r
}

func (r *crampedReplica) restart(from snapshot) {
	r.close()
	disk := space.New(func() uint64 { return uint64(r.free) })
	s, err := sqlite.Open(sqlite.Config{Path: r.path, Space: disk})
	if err != nil {
		r.t.Fatal(err)
	}
	disk.SetDebt(s.Usage.Uncopied)
	r.Store, r.Runner = s, s.Runner()
	r.restore(from)
}

func (r *crampedReplica) freeze() *sqlite.Frozen {
	z, err := r.Freeze(true)
	if err != nil {
		r.t.Fatal(err)
	}
	z.CopyPolicy = sqlite.CopyPolicy{Patch: true, Effort: space.Thorough, ManyPatches: true}
	return z
}

// compact takes a snapshot that has room for the given bytes beyond the debt, and returns the number of full chunks
// that it has rewritten.
func (r *crampedReplica) compact(t *testing.T, room int64) (s snapshot, rewritten int) {
	r.free = space.ForEntries + r.Usage.Uncopied() + room
	before := names(t, r.path+".snapshot")
	s = r.persist(r.freeze())
	s.index, s.offset = r.index, r.offset
	for name := range names(t, r.path+".snapshot") {
		if !before[name] && name < "000002" {
			rewritten++
		}
	}
	return s, rewritten
}

// TestCopyIsCompactedInSteps checks that a snapshot without room writes only the changed pages, however many patches
// there are, and that later snapshots remove the patches one chunk at a time.
func TestCopyIsCompactedInSteps(t *testing.T) {
	t.Parallel()
	r := newCrampedReplica(t)
	plain, _ := r.compact(t, 0)
	last := plain
	for range 4 {
		r.must(sql("UPDATE t SET a = randomblob(3000) WHERE id % 3 = 0 AND id <= 4000"))
		owed := r.Usage.Uncopied()
		s, rewritten := r.compact(t, 0)
		if grown := int64(s.size() - last.size()); rewritten > 0 || grown > owed || grown < owed/2 {
			t.Fatalf("for a debt of %d bytes, %d chunks were rewritten and %d bytes added", owed, rewritten, grown)
		}
		last = s
	}
	r.wantCopy(t, last)
	for range 2 {
		var rewritten int
		if last, rewritten = r.compact(t, 9<<20); rewritten != 1 {
			t.Fatalf("%d chunks were rewritten with room for one", rewritten)
		}
	}
	if last.size() != plain.size() || r.Usage.Copy.Waste() != 0 || r.Usage.Uncopied() != 0 {
		t.Errorf("the copy has %d bytes, want %d; waste %d, debt %d", last.size(), plain.size(), r.Usage.Copy.Waste(), r.Usage.Uncopied())
	}
	r.wantCopy(t, last)
}

// TestCopyIsPatchedAfterRestart checks that a restart does not force the chunks to be rewritten, even after a crash in
// the middle of a patch. A chunk with a damaged page must be rewritten.
func TestCopyIsPatchedAfterRestart(t *testing.T) {
	t.Parallel()
	r := newCrampedReplica(t)
	for want, position := range []func(size int64) int64{
		func(size int64) int64 { return size },
		func(int64) int64 { return 100_000 },
	} {
		r.must(sql("UPDATE t SET a = randomblob(3000) WHERE id % 100 = 0"))
		s, _ := r.compact(t, 0)
		paths, _ := filepath.Glob(r.path + ".snapshot/000000-*")
		f, err := os.OpenFile(paths[0], os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt([]byte("some bytes"), position(int64(len(s.attached[0]))))
		if err = errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		r.restart(s)
		r.must(sql("UPDATE t SET a = randomblob(3000) WHERE id % 100 = 1"))
		s, rewritten := r.compact(t, 0)
		if rewritten != want {
			t.Errorf("%d chunks were rewritten, want %d", rewritten, want)
		}
		r.wantCopy(t, s)
	}
}

// TestCopyThatCannotFinishWritesNothing gives a snapshot room for the patches of only one of its chunks.
func TestCopyThatCannotFinishWritesNothing(t *testing.T) {
	t.Parallel()
	r := newCrampedReplica(t)
	before, _ := r.compact(t, 0)
	r.must(sql("UPDATE t SET a = randomblob(3000) WHERE id % 2 = 0"))
	owed := r.Usage.Uncopied()
	r.free = space.Floor + 6<<20
	z := r.freeze()
	if err := errors.Join(z.Encode(func([]byte) error { return nil }), z.Release()); !space.Lacking(err) {
		t.Fatalf("the snapshot returned %v", err)
	}
	r.expectAllocated(".snapshot", int64(before.size())+100_000)
	if got := r.Usage.Uncopied(); got != owed {
		t.Errorf("the debt has changed from %d to %d bytes", owed, got)
	}
}
