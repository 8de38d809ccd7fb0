package snapshot

import (
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// TestSnapshotIsDue checks that a snapshot is due when the log has grown by the snapshot's cost, or earlier
// if a restart would be slow or the log would exceed its limit.
func TestSnapshotIsDue(t *testing.T) {
	const mib = 1 << 20
	cfg := Retention{LogBytes: 4 << 30}
	for _, tc := range []struct {
		name   string
		cost   int64
		size   machine.Growth
		due    bool
		urgent bool
	}{
		{"little was written", 0, machine.Growth{Bytes: 80 * mib}, false, false},
		{"a small state", 0, machine.Growth{Bytes: 90 * mib}, true, false},
		{"a state larger than the log", 500 * mib, machine.Growth{Bytes: 400 * mib}, false, false},
		{"a log as large as the state", 500 * mib, machine.Growth{Bytes: 500 * mib}, true, false},
		{"a long replay", 500 * mib, machine.Growth{Bytes: mib, Replay: 4 * time.Second}, true, false},
		{"a longer one", 500 * mib, machine.Growth{Bytes: mib, Replay: 5 * time.Second}, true, true},
		{"a state larger than the log may be", 50 << 30, machine.Growth{Bytes: 700 * mib}, true, false},
		{"a log near its limit", 50 << 30, machine.Growth{Bytes: 1 << 30}, true, true},
	} {
		due, urgent := cfg.threshold(tc.cost)
		if tc.size.Reaches(due) != tc.due || tc.size.Reaches(urgent) != tc.urgent {
			t.Errorf("%s: due = %v, urgent = %v", tc.name, tc.size.Reaches(due), tc.size.Reaches(urgent))
		}
	}
	due, urgent := Retention{LogBytes: storage.SmallLogBytes / 64}.threshold(0)
	if due.Bytes > urgent.Bytes {
		t.Errorf("with a small log: due from %d bytes on, at most at %d", due.Bytes, urgent.Bytes)
	}
}
