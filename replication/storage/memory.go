package storage

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// memoryLog is raft's in-memory log store. It is used only by a node without peers, which never installs a
// snapshot.
type memoryLog struct {
	*raft.InmemStore
	bytes atomic.Int64 // the size of the data of all entries
}

// IsMonotonic implements raft.MonotonicLogStore.
func (*memoryLog) IsMonotonic() bool { return true }

// StoreLogs implements raft.LogStore.
func (l *memoryLog) StoreLogs(entries []*raft.Log) error {
	for _, entry := range entries {
		l.bytes.Add(int64(cap(entry.Data)))
	}
	return l.InmemStore.StoreLogs(entries)
}

// DeleteRange implements raft.LogStore.
func (l *memoryLog) DeleteRange(first, last uint64) error {
	var entry raft.Log
	for index := first; index <= last; index++ {
		if l.GetLog(index, &entry) == nil {
			l.bytes.Add(-int64(cap(entry.Data)))
		}
	}
	return l.InmemStore.DeleteRange(first, last)
}

// Memory returns the size of the cached entries, or of all entries if the log is in memory.
func (s *Log) Memory() (bytes int64) {
	if all, ok := s.monotonicLog.(*memoryLog); ok {
		return all.bytes.Load()
	}
	s.recent.mu.RLock()
	defer s.recent.mu.RUnlock()
	for i := range s.recent.entries {
		bytes += int64(cap(s.recent.entries[i].Data))
	}
	return bytes
}
