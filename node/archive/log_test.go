package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const testCluster = "0123456789abcdef"

// indexRun returns a Run for the log indexes first to last. The content of each entry is its index as text.
func indexRun(first, last uint64) *Run {
	r := &Run{Cluster: testCluster, First: first, Last: last, Offset: 10 * last, TimeMS: int64(last)}
	for i := first; i <= last; i++ {
		r.Entries = fmt.Appendf(r.Entries, "%d,", i)
	}
	return r
}

// replacing is a store that calls change after each listing, to simulate a concurrent writer.
type replacing struct {
	store
	change func()
}

func (s *replacing) list(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	defer s.change()
	return s.store.list(ctx, prefix, fn)
}

// repositoryWithLog returns a repository in dir with a backup at index 4 and the log entries 5 and 6.
func repositoryWithLog(t *testing.T, dir string) *Repository {
	t.Helper()
	to := Target{Name: dir}
	backedUp := backup(1, noise(100))
	backedUp.Index = 4
	add(t, to, backedUp)
	r, err := Create(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	if err := r.AddRun(t.Context(), indexRun(5, 6), nil); err != nil {
		t.Fatal(err)
	}
	return r
}

// TestDanglingLink checks that a log behind a dangling symbolic link is not mistaken for an empty log.
func TestDanglingLink(t *testing.T) {
	t.Parallel()
	for _, name := range []string{logPrefix, logDir(testCluster), indexRun(5, 6).name()} {
		dir := t.TempDir()
		r := repositoryWithLog(t, dir)
		link := filepath.Join(dir, name)
		if err := errors.Join(os.RemoveAll(link), os.Symlink("absent", link)); err != nil {
			t.Fatal(err)
		}
		_, listErr := r.Saved(t.Context(), 1)
		for method, err := range map[string]error{
			"Saved":   listErr,
			"Verify":  r.Verify(t.Context()),
			"ReadLog": r.ReadLog(t.Context(), testCluster, 4, func(*Run) error { return nil }),
		} {
			if err == nil || !strings.Contains(err.Error(), link+" is a symbolic link") {
				t.Errorf("%s returned %v, want an error about the link %s", method, err, name)
			}
		}
	}
}

// TestListingDuringMerge checks that a listing reaches the end of the log while the last run is replaced. The
// directory has too many files to be read in one system call.
func TestListingDuringMerge(t *testing.T) {
	// Package testenv puts t.TempDir on tmpfs, where the race rarely occurs.
	t.Setenv("GOTMPDIR", os.TempDir())
	const files, merges = 600, 100
	dir := directory(t.TempDir())
	r := repositoryWithLog(t, string(dir))
	path := func(first, last uint64) string { return dir.path(indexRun(first, last).name()) }
	for index := uint64(7); index <= files; index++ {
		if err := os.WriteFile(path(index, index), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for end := uint64(files); end < files+merges; end++ {
		merged := make(chan error)
		go func() { merged <- os.Rename(path(files, end), path(files, end+1)) }()
		got, err := r.LogEnd(t.Context(), testCluster, 4)
		if err = errors.Join(err, <-merged); err != nil || got < end {
			t.Fatalf("LogEnd returned %d, %v, want at least %d", got, err, end)
		}
	}
}

// TestLog checks that a replay after a backup reads as few log runs as possible, and that runs are pruned
// with the last backup that needs them.
func TestLog(t *testing.T) {
	t.Parallel()
	inEach(t, testLog)
}

func testLog(t *testing.T, to Target) {
	backedUp := backup(1, noise(100))
	backedUp.Index = 4
	add(t, to, backedUp)
	r, err := Create(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for _, run := range []*Run{indexRun(1, 2), indexRun(2, 5), indexRun(3, 7), indexRun(6, 9), indexRun(8, 8), indexRun(10, 11), indexRun(13, 14)} {
		if err := r.AddRun(t.Context(), run, nil); err != nil {
			t.Fatal(err)
		}
	}
	read := func(after uint64, want error) (got []string) {
		t.Helper()
		err := r.ReadLog(t.Context(), testCluster, after, func(run *Run) error {
			got = append(got, string(run.Entries))
			return nil
		})
		if !errors.Is(err, want) {
			t.Fatalf("after %d: %v, want %v", after, err, want)
		}
		return got
	}
	if got, want := read(4, ErrGap), []string{"3,4,5,6,7,", "6,7,8,9,", "10,11,"}; !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
	if got := read(11, ErrGap); got != nil {
		t.Errorf("read %q over a gap", got)
	}
	if err := r.Verify(t.Context()); !errors.Is(err, ErrGap) {
		t.Errorf("a gap after the newest backup: %v", err)
	}
	if end, err := r.LogEnd(t.Context(), testCluster, 0); err != nil || end != 11 {
		t.Errorf("the log ends at %d, %v", end, err)
	}
	list, err := r.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ends, err := r.logEnds(t.Context(), list)
	if err != nil || len(ends) != 1 || ends[0].Offset != 110 {
		t.Errorf("%+v, %v", ends, err)
	}

	// The last run is replaced by a longer one after it was listed.
	whole := r.objects
	r.objects = &replacing{whole, func() {
		r.objects = whole
		if err := r.AddRun(t.Context(), indexRun(10, 12), indexRun(10, 11)); err != nil {
			t.Error(err)
		}
	}}
	if got, want := read(9, nil), []string{"10,11,12,", "13,14,"}; !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}

	later := backup(2, noise(100))
	later.Index = 8
	add(t, to, later)
	if removed, _, err := Prune(t.Context(), to, Retention{Newest: 1}); err != nil || removed != 1 {
		t.Errorf("%d removed, %v", removed, err)
	}
	left, err := r.runs(t.Context(), testCluster)
	if err != nil || len(left) != 3 || left[0].First != 6 {
		t.Errorf("left %+v, %v", left, err)
	}
	if err := r.Verify(t.Context()); err != nil {
		t.Error(err)
	}
	name := indexRun(13, 14).name()
	if err := r.objects.put(t.Context(), name, []byte("something else")); err != nil {
		t.Fatal(err)
	}
	if err := r.Verify(t.Context()); err == nil {
		t.Error("a damaged run is not found")
	}
}

// TestGapAfterReplacedRun checks that ReadLog confirms a gap even if the listing before it was stale too.
func TestGapAfterReplacedRun(t *testing.T) {
	t.Parallel()
	r, ctx := repositoryWithLog(t, t.TempDir()), t.Context()
	listings := 0
	r.objects = &replacing{r.objects, func() {
		var err error
		switch listings++; listings {
		case 1:
			err = errors.Join(r.objects.remove(ctx, indexRun(5, 6).name()), r.AddRun(ctx, indexRun(8, 9), nil))
		case 2:
			err = r.AddRun(ctx, indexRun(5, 7), nil)
		}
		if err != nil {
			t.Error(err)
		}
	}}
	var end uint64
	err := r.ReadLog(ctx, testCluster, 4, func(run *Run) error {
		end = run.Last
		return nil
	})
	if err != nil || end != 9 {
		t.Errorf("ReadLog ended at index %d with %v, want index 9", end, err)
	}
}
