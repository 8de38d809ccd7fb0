package backup

import "testing"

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
