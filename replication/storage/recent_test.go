package storage

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
)

// countedLog is an in-memory log that counts the calls of GetLog.
type countedLog struct {
	memoryLog
	reads int
}

func (c *countedLog) GetLog(index uint64, l *raft.Log) error {
	c.reads++
	return c.memoryLog.GetLog(index, l)
}

// TestRecentEntries checks that the newest entries are read from the cache, and that they always match what
// was stored.
func TestRecentEntries(t *testing.T) {
	disk := &countedLog{memoryLog: memoryLog{InmemStore: raft.NewInmemStore()}}
	s := newLog(disk, func(err error) { t.Error(err) })
	read := func(index, term uint64, reads int) {
		t.Helper()
		var l raft.Log
		disk.reads = 0
		err := s.GetLog(index, &l)
		if want := fmt.Sprint(index, term); err != nil || string(l.Data) != want || l.Term != term || l.Extensions != nil {
			t.Errorf("entry %d: %+v, %v", index, l, err)
		}
		if disk.reads != reads {
			t.Errorf("entry %d was read %d times from the disk, not %d", index, disk.reads, reads)
		}
	}
	entry := func(index, term uint64) *raft.Log {
		return &raft.Log{Index: index, Term: term, Data: fmt.Append(nil, index, term)}
	}
	const last = recentEntries + 2
	var first []*raft.Log
	for i := range uint64(last) {
		first = append(first, entry(i+1, 1))
	}
	must(t, s.StoreLogs(first))
	for i := range uint64(last) {
		reads := 0
		if i < 2 {
			reads = 1
		}
		read(i+1, 1, reads)
	}

	must(t, s.DeleteRange(last-1, last))
	if err := s.GetLog(last, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a deleted entry: %v", err)
	}
	must(t, s.StoreLog(entry(last-1, 2)))
	read(last-1, 2, 0)
	read(last-2, 1, 0)

	for following, reads := range []int{0, 0, 1} {
		next := entry(last+uint64(following), 2)
		if following == 0 {
			next.Data = make([]byte, recentBytes+1)
		}
		must(t, s.StoreLog(next))
		disk.reads = 0
		must(t, s.GetLog(last, new(raft.Log)))
		if disk.reads != reads {
			t.Errorf("a long entry that %d entries follow was read %d times from the disk", following, disk.reads)
		}
	}
}

// TestChangedEntry checks that readers still get the stored content after another reader has wrongly
// modified a cached entry.
func TestChangedEntry(t *testing.T) {
	s := openTestStorage(t, t.TempDir())
	defer s.Close()
	must(t, s.Log.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte("right")}))
	var l raft.Log
	must(t, s.Log.GetLog(1, &l))
	l.Data[0]++
	if err := s.Log.GetLog(1, &l); err != nil || string(l.Data) != "right" {
		t.Errorf("got %q, %v", l.Data, err)
	}
}
