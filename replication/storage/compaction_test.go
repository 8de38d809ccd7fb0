package storage

import (
	"math"
	"testing"

	"github.com/hashicorp/raft"
)

// TestCompactionKeepsLastEntryOfSnapshot checks that compaction keeps the snapshot's last entry even if a
// segment ends with that entry.
func TestCompactionKeepsLastEntryOfSnapshot(t *testing.T) {
	const logBytes, entries = 1 << 20, 12
	cfg := testConfig(t.TempDir(), func(err error) { t.Error(err) })
	cfg.LogBytes = logBytes
	s, err := Open(cfg)
	must(t, err)
	defer s.Close()
	for i := range uint64(entries) { // Each entry fills a segment.
		must(t, s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, segmentBytes(logBytes))}))
	}
	const last = 3
	takeSnapshot(t, s.disk, last, 1, "data")
	must(t, s.CompactLog(logBytes, math.MaxUint64, math.MaxUint64))
	if first, err := s.Log.FirstIndex(); err != nil || first != last {
		t.Errorf("the log begins at %d, %v; want %d", first, err, last)
	}
}
