package archive

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// putEntry stores a backup without content. It uses offset as the backup's log index too.
func putEntry(t *testing.T, r *Repository, cluster string, offset uint64, created time.Time) {
	t.Helper()
	e := Entry{Info: Info{Cluster: cluster, Index: offset, Offset: offset, TimeMS: created.UnixMilli()}, Created: created}
	text, err := json.Marshal(e)
	if err == nil {
		err = r.objects.put(t.Context(), e.name(), text)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestRetention(t *testing.T) {
	t.Parallel()
	const day, other = 24 * time.Hour, "fedcba9876543210"
	now := time.Date(2026, 6, 30, 12, 0, 0, 0, time.UTC)
	month := Retention{Newest: 1, Since: now.Add(-30 * day), Daily: now.Add(-2 * day)}
	type ages []time.Duration // the ages of the backups at offsets 10, 20, ...
	for name, c := range map[string]struct {
		keep Retention
		ages ages
		log  []*Run
		// want lists the offsets of the remaining backups. Offsets 1 and 2 belong to another cluster.
		want    []uint64
		wantLog int
	}{
		"each cluster counts": {Retention{Newest: 1}, ages{3 * day, 2 * day, day}, nil, []uint64{2, 30}, 0},
		"one cluster":         {Retention{Newest: 1, Cluster: "01"}, ages{2 * day, day}, nil, []uint64{1, 2, 20}, 0},
		"a whole cluster":     {Retention{Cluster: "01"}, ages{2 * day, day}, []*Run{indexRun(11, 25)}, []uint64{1, 2}, 0},
		"the last run stays":  {Retention{Newest: 1}, ages{0}, []*Run{indexRun(1, 4), indexRun(5, 8)}, []uint64{2, 10}, 1},
		"after a quiet spell": {month, ages{60 * day, 50 * day, 0}, []*Run{indexRun(11, 20), indexRun(21, 30)}, []uint64{2, 20, 30}, 1},
		"one per day":         {month, ages{5 * day, 5*day - time.Hour, 4 * day, time.Hour, 0}, []*Run{indexRun(11, 50)}, []uint64{2, 10, 30, 40, 50}, 1},
		"after a gap":         {month, ages{5 * day, 5*day - time.Hour, 0}, []*Run{indexRun(11, 15), indexRun(21, 30)}, []uint64{2, 10, 20, 30}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			to := Target{Name: t.TempDir()}
			r := create(t, to)
			putEntry(t, r, other, 1, now.Add(-90*day))
			putEntry(t, r, other, 2, now.Add(-80*day))
			for i, age := range c.ages {
				putEntry(t, r, testCluster, uint64(10*i+10), now.Add(-age))
			}
			for _, run := range c.log {
				if err := r.AddRun(t.Context(), run, nil); err != nil {
					t.Fatal(err)
				}
			}
			if _, _, err := Prune(t.Context(), to, c.keep); err != nil {
				t.Fatal(err)
			}
			list, err := r.List(t.Context())
			var got []uint64
			for _, e := range list {
				got = append(got, e.Offset)
			}
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("kept %d, want %d: %v", got, c.want, err)
			}
			if runs, err := r.runs(t.Context(), testCluster); err != nil || len(runs) != c.wantLog {
				t.Errorf("kept the runs %+v: %v", runs, err)
			}
		})
	}
}

// TestReplacedBackupKeepsItsTime checks that all restore points stay reachable after a second backup at the
// same offset.
func TestReplacedBackupKeepsItsTime(t *testing.T) {
	t.Parallel()
	to := Target{Name: t.TempDir()}
	for _, ms := range []int64{1000, 2000} {
		b := backup(1, noise(10))
		b.TimeMS = ms
		add(t, to, b)
	}
	if e, err := create(t, to).Newest(t.Context(), testCluster); err != nil || e.TimeMS != 1000 {
		t.Errorf("%+v, %v", e, err)
	}
}

// TestReadDuringPrune checks that a reader without a lock finds the newest backup if the backup that it has
// listed is superseded and pruned.
func TestReadDuringPrune(t *testing.T) {
	t.Parallel()
	inEach(t, func(t *testing.T, to Target) {
		add(t, to, backup(1, noise(100)))
		r, err := open(t.Context(), to, lockNone)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		whole := r.objects
		supersedeAfterListing := func(offset uint64) {
			r.objects = &replacing{whole, func() {
				r.objects = whole
				add(t, to, backup(offset, noise(100)))
				if _, _, err := Prune(t.Context(), to, Retention{Newest: 1}); err != nil {
					t.Error(err)
				}
			}}
		}
		supersedeAfterListing(2)
		if list, err := r.List(t.Context()); err != nil || len(list) != 1 || list[0].Offset != 2 {
			t.Errorf("List returned %+v, %v, want only the backup of offset 2", list, err)
		}
		supersedeAfterListing(3)
		if newest, err := r.Newest(t.Context(), testCluster); err != nil || newest == nil || newest.Offset != 3 {
			t.Errorf("Newest returned %+v, %v, want the backup of offset 3", newest, err)
		}
		supersedeAfterListing(4)
		if err := r.Verify(t.Context()); err != nil {
			t.Errorf("Verify reported a pruned backup: %v", err)
		}
	})
}

// TestReadDuringLongPrune checks that readers finish although every listing is outdated by a prune in progress.
func TestReadDuringLongPrune(t *testing.T) {
	t.Parallel()
	to := Target{Name: t.TempDir()}
	left := 4 * maxRelistings
	for i := range left {
		add(t, to, backup(uint64(i+1), noise(100)))
	}
	r := create(t, to)
	r.objects = &replacing{r.objects, func() {
		left--
		if _, _, err := Prune(t.Context(), to, Retention{Newest: left}); err != nil {
			t.Error(err)
		}
	}}
	if list, err := r.List(t.Context()); err != nil || len(list) != left {
		t.Errorf("List returned %d backups and %v, want %d", len(list), err, left)
	}
	if err := r.Verify(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestPruneOnAnotherVolume checks that Prune frees space if the directories of the chunks and the log are links.
func TestPruneOnAnotherVolume(t *testing.T) {
	t.Parallel()
	to, volume := Target{Name: t.TempDir()}, t.TempDir()
	repositoryWithLog(t, to.Name)
	for _, prefix := range []string{chunksPrefix, logPrefix} {
		link, moved := filepath.Join(to.Name, prefix), filepath.Join(volume, prefix)
		if err := errors.Join(os.Rename(link, moved), os.Symlink(moved, link)); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := Prune(t.Context(), to, Retention{Cluster: testCluster}); err != nil {
		t.Fatal(err)
	}
	if left, err := filepath.Glob(filepath.Join(volume, "*", "*", "*")); err != nil || len(left) > 0 {
		t.Errorf("these files are left: %v, %v", left, err)
	}
}
