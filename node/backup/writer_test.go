package backup

import (
	"testing"
	"time"
)

// TestRetriedFullBackup checks that the writer records the snapshot that a full backup used in its last attempt.
// With the index of the first attempt, the writer would back up unchanged data again.
func TestRetriedFullBackup(t *testing.T) {
	t.Parallel()
	full := &fullBackup{cancel: func() {}, started: make(chan uint64, 2), done: make(chan error, 1)}
	full.started <- 7
	full.started <- 9
	full.done <- nil
	w := &writer{progress: &tracker{}, full: full}
	w.progress.Store(&Progress{})
	w.pollFull()
	if w.fullAt != 9 || !w.restorable {
		t.Errorf("the backup is at index %d and restorable is %t, want 9 and true", w.fullAt, w.restorable)
	}
}

// TestInheritedAttempts checks the pause that a new leader makes after the attempts of earlier leaders.
func TestInheritedAttempts(t *testing.T) {
	t.Parallel()
	began := time.Now().Add(-2 * time.Minute)
	for name, c := range map[string]struct {
		count       int
		pause, want time.Duration
		saved       time.Time
	}{
		"none":             {},
		"first":            {count: 1, want: time.Minute},
		"fourth":           {count: 4, want: 8 * time.Minute},
		"hundredth":        {count: 100, want: time.Hour},
		"during the pause": {count: 4, pause: 5 * time.Minute, want: 5 * time.Minute},
		"saved unnoticed":  {count: 4, saved: began.Add(time.Second)},
	} {
		w := &writer{cfg: Config{Interval: time.Hour}, progress: &tracker{}, nextFull: c.saved.Add(time.Hour)}
		w.progress.Store(&Progress{})
		w.inherit(Attempts{Count: c.count, Changed: began, Pause: c.pause})
		if p := w.progress.Load(); p.Attempts.Pause != c.want || (p.FullError != "") != (c.want > 0) {
			t.Errorf("%s: got %+v, want a pause of %v", name, p, c.want)
		}
	}
}

// TestInheritedFailure checks that a new leader repeats a full backup that has failed under the last leader, even if the
// target has a recent backup. Nothing else would end the warning.
func TestInheritedFailure(t *testing.T) {
	t.Parallel()
	w := &writer{cfg: Config{Interval: time.Hour}, progress: &tracker{}, fullAt: 7, nextFull: time.Now().Add(time.Hour)}
	w.progress.Store(&Progress{FullError: "the target is down"})
	w.inherit(Attempts{Changed: time.Now()})
	if w.fullAt != 0 || w.nextFull.After(time.Now()) {
		t.Errorf("the next full backup is due at %v, and only if the log grows beyond entry %d", w.nextFull, w.fullAt)
	}
}
