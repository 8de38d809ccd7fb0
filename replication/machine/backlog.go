package machine

import (
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// Backlog measures the log entries that were applied since the last snapshot began.
type Backlog struct {
	grown task.Signal

	mu        sync.Mutex
	size      Growth
	watched   Growth  // the limit that was passed to Watch; zero if none is pending
	saving    *Growth // the backlog that the snapshot in progress covers; nil if there is no such snapshot
	notBefore time.Time
}

// Growth measures a range of log entries by size, count and replay time.
type Growth struct {
	Bytes, Entries, Records uint64
	Replay                  time.Duration // the time that it took to apply the entries
}

// Reaches reports whether g has reached limit in either Bytes or Replay.
func (g Growth) Reaches(limit Growth) bool { return g.Bytes >= limit.Bytes || g.Replay >= limit.Replay }

// entryOverhead is the approximate number of bytes that an entry occupies in the log in addition to its data.
const entryOverhead = 64

// cooldownFactor is the pause after a snapshot, as a multiple of the time that the snapshot took.
const cooldownFactor = 3

// add adds an applied entry to the backlog. data is the size of the entry's data in bytes, records is the number
// of its records, and took is the time that applying the entry took.
func (b *Backlog) add(data, records int, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size.Bytes += uint64(data) + entryOverhead
	b.size.Entries++
	b.size.Records += uint64(records)
	b.size.Replay += took
	b.notify()
}

// notify signals the channel of Watch if the backlog has reached the watched limit. The caller must hold
// mu.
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

// HasRecords reports whether any record was applied after the last complete snapshot.
func (b *Backlog) HasRecords() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size.Records > 0 || b.saving != nil && b.saving.Records > 0
}

// ReplayTime estimates how long a restart would take to replay the entries after the last complete
// snapshot.
func (b *Backlog) ReplayTime() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.saving != nil {
		return b.size.Replay + b.saving.Replay
	}
	return b.size.Replay
}

// begin resets the backlog when a snapshot starts. The caller must call end when the snapshot is written or
// has failed. After a failure, end adds the old backlog back.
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
			b.notBefore = time.Now().Add(cooldownFactor * time.Since(began))
			return
		}
		b.size.Bytes += size.Bytes
		b.size.Entries += size.Entries
		b.size.Records += size.Records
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

// Outruns reports whether a snapshot is being written, and at least the given number of bytes have been
// applied since it began.
func (b *Backlog) Outruns(bytes uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.saving != nil && b.size.Bytes >= bytes
}

// Cooldown returns how long to wait before the next snapshot, based on how long the last snapshot took.
func (b *Backlog) Cooldown() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(0, time.Until(b.notBefore))
}
