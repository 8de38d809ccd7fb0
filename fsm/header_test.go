package fsm

import (
	"errors"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestSnapshotOfNewerFormat checks that a snapshot with a newer record format is refused, but not reported
// as corrupt, which would quarantine the data.
func TestSnapshotOfNewerFormat(t *testing.T) {
	t.Parallel()
	var s restored
	if err := s.parseHeader([]byte{1, 1, 1, 0, record.Format}, versionFormat); err != nil {
		t.Error(err)
	}
	if err := s.parseHeader([]byte{1, 1, 1, 0, record.Format + 1}, versionFormat); err == nil || errors.Is(err, record.ErrCorrupt) {
		t.Errorf("a newer format: %v", err)
	}
}
