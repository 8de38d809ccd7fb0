package consensus

import (
	"errors"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// TestSnapshotWithoutRoom checks that a lack of space is recognized after raft has reduced the error to its text.
func TestSnapshotWithoutRoom(t *testing.T) {
	for cause, want := range map[error]bool{
		fault.New(fault.InsufficientStorage, "full"): true, syscall.ENOSPC: true, syscall.EIO: false,
	} {
		err := explainNoRoom(errors.New("failed to persist snapshot: " + cause.Error()))
		if fault.Is(err, fault.InsufficientStorage) != want {
			t.Errorf("the cause %q is reported as %q", cause, err)
		}
	}
}
