package sqlite_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// patched takes a snapshot in which changed pages are allowed to be stored as patches.
func (r *replica) patched() snapshot {
	r.t.Helper()
	z, err := r.Freeze(true)
	if err != nil {
		r.t.Fatal(err)
	}
	z.Patch = true
	s := r.persist(z)
	s.index, s.offset = r.index, r.offset
	return s
}

// wantCopy restores a snapshot elsewhere, and compares it with the database.
func (r *replica) wantCopy(t *testing.T, s snapshot) {
	t.Helper()
	copied := newReplica(t, t.TempDir())
	copied.restore(s)
	if copied.digest() != r.digest() {
		t.Fatal("the copy differs")
	}
	checkIntegrity(t, copied.path)
}

// TestPatchesCostWhatChanged checks that scattered updates write pages, not chunks.
func TestPatchesCostWhatChanged(t *testing.T) {
	t.Parallel()
	r := large(t)
	size, before := r.patched().size(), names(t, r.path+".snapshot")
	// Turn off change capture, because the list of changed rows would grow the replay log and thus the
	// file.
	r.format = 0
	r.must(sql("UPDATE t SET a = randomblob(3000) WHERE id % 50 = 0 AND id <= 4000"))
	s := r.patched()
	if pages := (s.size() - size) / 4096; pages < 80 || pages > 90 {
		t.Errorf("%d pages were added for 80 rows", pages)
	}
	for name := range names(t, r.path+".snapshot") {
		if !before[name] {
			t.Errorf("%s was written again", name)
		}
	}
	r.wantCopy(t, s)
	if plain := r.snapshot(); plain.size() != size {
		t.Errorf("without patches there are %d bytes, want %d", plain.size(), size)
	} else {
		r.wantCopy(t, plain)
	}
}

// TestPatchesAccumulate takes a series of snapshots with many changes in between. It checks that they
// restore correctly, and that the accumulated patches never make a snapshot much more than twice its
// original size.
func TestPatchesAccumulate(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("rewrites a large database several times")
	}
	r, rng := large(t), rand.New(rand.NewPCG(1, 1))
	size := r.patched().size()
	for round := range 6 {
		r.must(sql(fmt.Sprintf("UPDATE t SET a = randomblob(%d) WHERE id %% 3 = %d", 2500+rng.IntN(1000), rng.IntN(3))))
		r.must(sql(fmt.Sprintf("DELETE FROM t WHERE id %% 97 = %d", rng.IntN(97))))
		r.must(sql("INSERT INTO t(a) SELECT randomblob(6000) FROM generate_series(1, 40)"))
		s := r.patched()
		if s.size() > 2*size+size/4 {
			t.Fatalf("the copy of %d bytes has %d", size, s.size())
		}
		if round%2 == 1 {
			r.wantCopy(t, s)
		}
	}
}

// TestTornPatches truncates the chunk files of the snapshot copy, as a crash might, and checks that the
// next snapshot still restores the correct database.
func TestTornPatches(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("copies a large database several times")
	}
	r := large(t)
	r.patched()
	for _, restart := range []bool{false, true} {
		r.must(sql("UPDATE t SET a = randomblob(3000) WHERE id % 100 = 0"))
		s := r.patched()
		for name := range names(t, r.path+".snapshot") {
			if err := os.Truncate(filepath.Join(r.path+".snapshot", name), 8<<20+4100); err != nil {
				t.Fatal(err)
			}
		}
		if restart {
			r.close()
			r.open()
			if !r.restore(s) {
				t.Error("the node's own database was not used")
			}
		}
		r.must(sql("UPDATE t SET a = randomblob(3000) WHERE id % 100 = 1"))
		r.wantCopy(t, r.patched())
	}
}

// TestPatchFormat checks the encoding of patches with a handmade snapshot. A page with wrong content is
// patched twice, and the restore must end up with the second patch, which has the right content. A patch
// for a page outside its chunk must be rejected.
func TestPatchFormat(t *testing.T) {
	t.Parallel()
	r := large(t)
	s := r.snapshot()
	const end = 8 << 20
	page, wrong := []byte{0xff, 0x07, 0, 0}, make([]byte, 4096)
	chunk := s.attached[0]
	s.attached[0] = slices.Concat(chunk[:end-4096], wrong, page, wrong, page, chunk[end-4096:])
	s.blocks[0][10] = 2 // Set the source byte, which follows kind, entry and chain, to sourcePatched.
	s.blocks[0] = append(s.blocks[0], 2, 0, 0)
	r.wantCopy(t, s)

	s.attached[0][end+1] = 0x08
	x := newReplica(t, t.TempDir()).NewRestore()
	if err := x.Add(s.blocks[0]); err != nil {
		t.Fatal(err)
	}
	if x.Read(s.reader()) == nil {
		t.Error("a patch past the end of its chunk was accepted")
	}
}
