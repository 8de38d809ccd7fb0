package storage

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Limits of the cache: at most 8 MiB.
const (
	recentEntries    = 16
	recentEntryBytes = 512 << 10 // longer entries are read from the disk
)

// recent caches the newest entries of the log with their checksums. Every entry is read soon after
// it was written: to send it to each follower, to apply it, and to compare it with the next.
type recent struct {
	mu      sync.RWMutex
	entries [recentEntries]raft.Log // an entry's slot follows from its index; Index 0 = none
}

// add caches entries that are on the disk. They must not be changed afterwards.
func (r *recent) add(logs []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs[max(0, len(logs)-recentEntries):] {
		slot := &r.entries[l.Index%recentEntries]
		*slot = raft.Log{}
		if len(l.Data) <= recentEntryBytes {
			*slot = *l
		}
	}
}

// get copies an entry to l, and reports whether it is cached.
func (r *recent) get(index uint64, l *raft.Log) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	kept := &r.entries[index%recentEntries]
	if index == 0 || kept.Index != index {
		return false
	}
	*l = *kept
	return true
}

// remove removes the entries from first to last.
func (r *recent) remove(first, last uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.entries {
		if at := r.entries[i].Index; first <= at && at <= last {
			r.entries[i] = raft.Log{}
		}
	}
}
