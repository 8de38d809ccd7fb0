package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// create opens a repository that holds no lock.
func create(t *testing.T, to Target) *Repository {
	t.Helper()
	r, err := Create(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// objects returns the names and sizes of everything in a repository.
func objects(t *testing.T, r *Repository) map[string]int64 {
	t.Helper()
	all := map[string]int64{}
	if err := r.objects.list(t.Context(), "", func(name string, size int64) error { all[name] = size; return nil }); err != nil {
		t.Fatal(err)
	}
	return all
}

func corrupt(t *testing.T, r *Repository, name string) {
	t.Helper()
	if err := r.objects.put(t.Context(), name, noise(50)); err != nil {
		t.Fatal(err)
	}
}

// flaky is a store that corrupts the first read of each object.
type flaky struct {
	store
	read map[string]bool
}

func (f flaky) get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	data, err := f.store.get(ctx, name, buf)
	if err == nil && !f.read[name] {
		f.read[name], data[0] = true, ^data[0]
	}
	return data, err
}

// TestVerifyAndRepair checks that Verify removes nothing, and that Repair removes only damaged objects.
func TestVerifyAndRepair(t *testing.T) {
	t.Parallel()
	inEach(t, testVerifyAndRepair)
}

func testVerifyAndRepair(t *testing.T, to Target) {
	first, second := noise(100), noise(100)
	add(t, to, backup(1, first))
	add(t, to, backup(2, noise(100)))
	add(t, to, backup(3, second))
	r := create(t, to)
	if err := r.AddRun(t.Context(), indexRun(1, 2), nil); err != nil {
		t.Fatal(err)
	}
	whole := r.objects
	r.objects = flaky{whole, map[string]bool{}}
	if err := r.Verify(t.Context()); err != nil {
		t.Errorf("after one bad read of each object: %v", err)
	}
	r.objects = whole

	damaged := []string{(&Entry{Info: backup(2).Info}).name(), chunkName(r.id(sumOf(first)), ""), chunkName(r.id(sumOf(second)), ""), indexRun(1, 2).name()}
	for _, name := range damaged {
		corrupt(t, r, name)
	}
	before := objects(t, r)
	if err := r.Verify(t.Context()); err == nil || !strings.Contains(err.Error(), "--repair") {
		t.Errorf("Verify: %v", err)
	}
	if after := objects(t, r); !maps.Equal(after, before) {
		t.Errorf("Verify has changed %v to %v", before, after)
	}
	if removed, err := Repair(t.Context(), to); err != nil || !slices.Equal(removed, damaged) || len(objects(t, r)) != len(before)-len(damaged) {
		t.Errorf("removed %q, want %q: %v", removed, damaged, err)
	}
	add(t, to, backup(4, first))
	add(t, to, backup(5, second))
	if err := r.Verify(t.Context()); err != nil {
		t.Errorf("after backups of the same data: %v", err)
	}
}

// TestDamagedChunkIsStoredAgain corrupts a chunk that the next backup would reuse, either directly or as the
// base of a delta. That backup must still succeed and be restorable.
func TestDamagedChunkIsStoredAgain(t *testing.T) {
	t.Parallel()
	base := noise(100000)
	similar := bytes.Clone(base)
	copy(similar[5000:], "something else")
	for name, c := range map[string]struct {
		before [][]byte // the earlier backups, of which the first gets damaged
		next   []byte
	}{
		"same":             {[][]byte{base}, base},
		"similar":          {[][]byte{base}, similar},
		"base":             {[][]byte{base, similar}, similar},
		"of an older one":  {[][]byte{base, noise(100)}, base},
		"base stored anew": {[][]byte{base, similar}, base},
	} {
		t.Run(name, func(t *testing.T) {
			to := Target{Name: t.TempDir()}
			for i, content := range c.before {
				add(t, to, backup(uint64(i+1), content))
			}
			r := create(t, to)
			corrupt(t, r, chunkName(sumOf(base), ""))
			add(t, to, backup(9, c.next))
			e, err := r.Newest(t.Context(), testCluster)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(r.Open(t.Context(), e)); err != nil || !bytes.Equal(got, c.next) {
				t.Errorf("the new backup has %d bytes: %v", len(got), err)
			}
			if err := r.Verify(t.Context()); bytes.Equal(c.next, base) && err != nil {
				t.Errorf("the earlier backups are not repaired: %v", err)
			}
		})
	}
}

// TestLogWithoutBackup checks that Verify reports a log whose cluster has no backup, until it is pruned by name.
func TestLogWithoutBackup(t *testing.T) {
	t.Parallel()
	inEach(t, func(t *testing.T, to Target) {
		r := create(t, to)
		if err := r.AddRun(t.Context(), indexRun(5, 6), nil); err != nil {
			t.Fatal(err)
		}
		if err := r.Verify(t.Context()); err == nil || !strings.Contains(err.Error(), logDir(testCluster)) {
			t.Errorf("Verify returned %v, want an error about the log", err)
		}
		if _, freed, err := Prune(t.Context(), to, Retention{}); err != nil || freed != 0 {
			t.Errorf("a prune of all clusters freed %d bytes and returned %v", freed, err)
		}
		_, _, err := Prune(t.Context(), to, Retention{Cluster: testCluster})
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Verify(t.Context()); !errors.Is(err, ErrEmpty) {
			t.Errorf("Verify returned %v after the log was pruned, want ErrEmpty", err)
		}
	})
}

// TestVerifyWithoutBackups checks that Verify fails if only chunks are left, as after an interrupted first backup.
func TestVerifyWithoutBackups(t *testing.T) {
	t.Parallel()
	to := Target{Name: t.TempDir()}
	add(t, to, backup(1, noise(100)))
	if err := os.RemoveAll(directory(to.Name).path(backupsPrefix)); err != nil {
		t.Fatal(err)
	}
	if err := create(t, to).Verify(t.Context()); !errors.Is(err, ErrEmpty) {
		t.Errorf("Verify returned %v, want ErrEmpty", err)
	}
}

// TestVerifyDuringChange makes a change after Verify has listed the backups, the chunks, or the log.
func TestVerifyDuringChange(t *testing.T) {
	t.Parallel()
	verify := func(dir string, listings int, prepare, change func(*Repository)) error {
		r := repositoryWithLog(t, dir)
		prepare(r)
		r.objects = &replacing{r.objects, func() {
			if listings--; listings == 0 {
				change(r)
			}
		}}
		return r.Verify(t.Context())
	}
	addRun := func(run *Run) func(*Repository) {
		return func(r *Repository) {
			if err := r.AddRun(t.Context(), run, nil); err != nil {
				t.Error(err)
			}
		}
	}
	for listings := 1; listings <= 3; listings++ {
		if err := verify(t.TempDir(), listings, addRun(indexRun(9, 9)), addRun(indexRun(7, 8))); err != nil {
			t.Errorf("a run that listing %d has missed: %v", listings, err)
		}

		err := verify(t.TempDir(), listings, addRun(indexRun(7, 8)), func(r *Repository) {
			corrupt(t, r, indexRun(7, 9).name())
			if err := r.objects.remove(t.Context(), indexRun(7, 8).name()); err != nil {
				t.Error(err)
			}
		})
		if !errors.Is(err, errDamaged) {
			t.Errorf("a damaged run that appears after listing %d: %v", listings, err)
		}

		to, content := Target{Name: t.TempDir()}, noise(100000)
		save := func(*Repository) {
			content[5000]++
			b := backup(2, content)
			b.Index = 6
			add(t, to, b)
			if _, _, err := Prune(t.Context(), to, Retention{Newest: 1}); err != nil {
				t.Error(err)
			}
		}
		saveTwice := func(r *Repository) {
			save(r)
			save(r)
		}
		if err := verify(to.Name, listings, saveTwice, save); err != nil {
			t.Errorf("a backup that is replaced after listing %d: %v", listings, err)
		}
	}
}

// TestVerifyRenamedBackup checks that a damaged backup is not taken for a pruned backup because of its name.
func TestVerifyRenamedBackup(t *testing.T) {
	t.Parallel()
	to, content := Target{Name: t.TempDir()}, noise(100)
	add(t, to, backup(1, content))
	add(t, to, backup(3, noise(100)))
	path := func(offset uint64) string { return directory(to.Name).path((&Entry{Info: backup(offset).Info}).name()) }
	r := create(t, to)
	if err := errors.Join(os.Rename(path(1), path(2)), r.objects.remove(t.Context(), chunkName(sumOf(content), ""))); err != nil {
		t.Fatal(err)
	}
	if err := r.Verify(t.Context()); err == nil || !strings.Contains(err.Error(), "offset 1 cannot be restored") {
		t.Errorf("Verify returned %v", err)
	}
}

// TestVerifyEmptyBackup checks that the backup of a new cluster, which has no content, needs the log.
func TestVerifyEmptyBackup(t *testing.T) {
	t.Parallel()
	to := Target{Name: t.TempDir()}
	empty := backup(0)
	empty.Index = 0
	add(t, to, empty)
	r := create(t, to)
	if err := r.Verify(t.Context()); !errors.Is(err, ErrGap) {
		t.Errorf("Verify returned %v without a log, want ErrGap", err)
	}
	if err := errors.Join(r.AddRun(t.Context(), indexRun(1, 2), nil), r.Verify(t.Context())); err != nil {
		t.Error(err)
	}
}
