package machine

import (
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// Backlog measures what was applied since the last snapshot began.
type Backlog struct {
	grown task.Signal

	mu        sync.Mutex
	size      Growth
	watched   Growth  // the limit of Watch; zero = none
	saving    *Growth // the backlog of the snapshot that is being written; nil = none is
	notBefore time.Time
}

// Growth is a number of entries, and their cost.
type Growth struct {
	Bytes, Entries uint64
	Replay         time.Duration // to apply them
}

// Reaches reports whether g is as large as a limit in bytes or in time.
func (g Growth) Reaches(limit Growth) bool { return g.Bytes >= limit.Bytes || g.Replay >= limit.Replay }

// entryOverhead is about what an entry takes in the log in addition to its data.
const entryOverhead = 64

// costShare is the cooldown after a snapshot, as a multiple of its duration.
const costShare = 3

// add counts an entry that was applied.
func (b *Backlog) add(data int, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size.Bytes += uint64(data) + entryOverhead
	b.size.Entries++
	b.size.Replay += took
	b.notify()
}

// notify is called with mu held.
func (b *Backlog) notify() {
	if b.watched != (Growth{}) && b.size.Reaches(b.watched) {
		b.watched = Growth{}
		b.grown.Notify()
	}
}

// Watch returns a channel that receives once when the backlog reaches limit. It replaces the
// limit of the previous call.
func (b *Backlog) Watch(limit Growth) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.watched = limit
	b.notify()
	return b.grown
}

// Size returns the backlog.
func (b *Backlog) Size() Growth {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// ReplayTime returns how long a start would take to apply the entries after the last complete
// snapshot.
func (b *Backlog) ReplayTime() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.saving != nil {
		return b.size.Replay + b.saving.Replay
	}
	return b.size.Replay
}

// begin is called when a snapshot is frozen, and end when it is written or has failed.
func (b *Backlog) begin() (end func(written bool)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	began, size := time.Now(), b.size
	b.size, b.saving = Growth{}, &size
	return func(written bool) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.saving = nil
		if written {
			b.notBefore = time.Now().Add(costShare * time.Since(began))
			return
		}
		b.size.Bytes += size.Bytes
		b.size.Entries += size.Entries
		b.size.Replay += size.Replay
	}
}

// restored is called when the state was replaced by a snapshot.
func (b *Backlog) restored() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = Growth{}
}

// Writing reports whether a snapshot is being written.
func (b *Backlog) Writing() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.saving != nil
}

// Outruns reports whether so many bytes were applied since the snapshot that is being written began.
func (b *Backlog) Outruns(bytes uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.saving != nil && b.size.Bytes >= bytes
}

// Cooldown returns how long to wait before the next snapshot, given the cost of the last one.
func (b *Backlog) Cooldown() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(0, time.Until(b.notBefore))
}
