package storage

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Limits of the cache.
const (
	recentEntries = 16
	recentBytes   = 8 << 20
)

// recent caches the newest entries of the log with their checksums. Every entry is read soon after it was written:
// to send it to each follower, to apply it, and for the consistency check when the next entry is appended.
type recent struct {
	mu      sync.RWMutex
	entries [recentEntries]raft.Log // a ring buffer addressed by log index; an empty slot has Index 0
}

// add caches entries that are on the disk. They must not be changed afterwards.
func (r *recent) add(logs []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs[max(0, len(logs)-recentEntries):] {
		r.entries[l.Index%recentEntries] = *l
	}
	if len(logs) > 0 {
		r.trim(logs[len(logs)-1].Index)
	}
}

// trim evicts entries so that the remaining entries fit in recentBytes, and prefers to keep newer entries. One larger
// entry may stay until two entries follow it, because raft reads it repeatedly until then, and each read from the disk
// allocates twice its size. newest is the index of the last entry. The caller must hold mu.
func (r *recent) trim(newest uint64) {
	room, hasLarge := recentBytes, false
	for age := range uint64(recentEntries) {
		slot := &r.entries[(newest+recentEntries-age)%recentEntries]
		if len(slot.Data) > recentBytes && age < 2 && !hasLarge {
			hasLarge = true
			continue
		}
		if len(slot.Data) > room {
			*slot = raft.Log{}
		}
		room -= len(slot.Data)
	}
}

// get copies the cached entry at index to l. It returns false if that entry is not cached.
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
