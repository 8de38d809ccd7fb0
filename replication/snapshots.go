package replication

import (
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/replication/storage"
)

// When a snapshot is taken. Snapshots let the log shrink and make starts short, but each
// writes what has changed in the data, or even all of it. So one is due when the log since
// the last one has grown by as much as it would write, when applying that log has taken so
// long that a start would, or before the log exceeds its bound.

const (
	// maxReplay is how long a start may take to apply the log after the snapshot.
	maxReplay = 5 * time.Second
	// quietPeriod is after how much time without entries a snapshot costs nobody anything,
	// and quietReplay what it must at least save.
	quietPeriod = 10 * time.Second
	quietReplay = 250 * time.Millisecond
	// costShare is how many times as long as a snapshot took to wait for the next one, unless
	// there are enough bytes for it: applying them takes long on a busy machine, which more
	// snapshots would not help.
	costShare = 3
)

// backlog is what was applied since the last snapshot began, and what that has cost.
type backlog struct {
	grown chan struct{} // signalled, never blocking, when a snapshot may be due

	mu        sync.Mutex
	size      growth
	watched   growth  // what is signalled; zero = nothing
	saving    *growth // what was applied before, while the snapshot is being written; nil = none is
	notBefore time.Time
}

// growth is a number of entries, and what they cost.
type growth struct {
	bytes, entries uint64
	replay         time.Duration // to apply them
}

// reaches reports whether g is as large as a limit in bytes or in time.
func (g growth) reaches(limit growth) bool { return g.bytes >= limit.bytes || g.replay >= limit.replay }

// entryOverhead is about what an entry takes in the log beside its data.
const entryOverhead = 64

// add counts an entry that was applied.
func (b *backlog) add(data int, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size.bytes += uint64(data) + entryOverhead
	b.size.entries++
	b.size.replay += took
	b.signal()
}

// signal is called with mu held.
func (b *backlog) signal() {
	if b.watched == (growth{}) || !b.size.reaches(b.watched) {
		return
	}
	b.watched = growth{}
	signal(b.grown)
}

// watch makes grown be signalled once, when a limit is reached.
func (b *backlog) watch(limit growth) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.watched = limit
	b.signal()
}

func (b *backlog) get() growth {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// replay returns how long a start would take to apply what no finished snapshot has.
func (b *backlog) replay() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.saving != nil {
		return b.size.replay + b.saving.replay
	}
	return b.size.replay
}

// begin is called when a snapshot has everything that was applied, and end when it was
// written, or has failed.
func (b *backlog) begin() (end func(written bool)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	began, size := time.Now(), b.size
	b.size, b.saving = growth{}, &size
	return func(written bool) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.saving = nil
		if written {
			b.notBefore = time.Now().Add(costShare * time.Since(began))
			return
		}
		b.size.bytes += size.bytes
		b.size.entries += size.entries
		b.size.replay += size.replay
	}
}

// restored is called when the state was replaced by a snapshot.
func (b *backlog) restored() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = growth{}
}

// writing reports whether a snapshot is being written.
func (b *backlog) writing() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.saving != nil
}

// outruns reports whether that many bytes were applied since a snapshot began, which is not finished.
func (b *backlog) outruns(bytes uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.saving != nil && b.size.bytes >= bytes
}

// rest returns how long to wait, because of what the last snapshot has cost.
func (b *backlog) rest() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(0, time.Until(b.notBefore))
}

// threshold says when a snapshot that writes cost bytes is due, and when it cannot wait for
// those of other members. The log has room for two snapshots, and for what comes while the
// third is written.
func (c Config) threshold(cost int64) (soon, must growth) {
	must = growth{bytes: c.Retention.LogBytes / 4, replay: maxReplay}
	soon = growth{bytes: must.bytes / 3 * 2, replay: must.replay / 3 * 2}
	soon.bytes = min(soon.bytes, max(uint64(cost), storage.SmallLog(c.Retention.LogBytes)/6))
	return soon, must
}

// snapshotRetry is the least time between two snapshots that fail.
const snapshotRetry = time.Second

// takeSnapshots takes a snapshot when one is due. raft itself takes none.
func (r *Replica) takeSnapshots() {
	clock, quiet := time.NewTimer(r.cfg.nextSnapshotCheck()), time.NewTicker(quietPeriod)
	defer clock.Stop()
	defer quiet.Stop()
	var last growth // at the last tick of quiet
	for b := &r.machine.backlog; ; {
		cost, _ := r.cfg.Machine.SnapshotCost()
		soon, must := r.cfg.threshold(cost)
		var rested <-chan time.Time
		if rest := b.rest(); rest > 0 {
			soon.replay, rested = never, time.After(rest)
		}
		b.watch(soon)
		due := false
		select {
		case <-r.ctx.Done():
			return
		case <-rested:
		case <-b.grown:
			cost, _ := r.cfg.Machine.SnapshotCost() // it has grown, too
			now, _ := r.cfg.threshold(cost)
			due = b.get().reaches(growth{bytes: now.bytes, replay: soon.replay})
		case <-clock.C:
			clock.Reset(r.cfg.nextSnapshotCheck())
			due = b.get().entries >= r.cfg.Retention.SnapshotEntries && rested == nil
		case <-quiet.C:
			now := b.get()
			due = now == last && now.entries > 0 && (now.replay >= quietReplay || r.oversized())
			last = now
		}
		if !due {
			continue
		}
		take := r.Take
		if r.cfg.Disk.NearlyFull() {
			take = r.Trim
		} else {
			r.awaitTurn(must)
		}
		err := take(r.ctx)
		r.turn.Store(turnNone)
		if err != nil && r.ctx.Err() == nil {
			r.snapshotFailures.Add(1)
			r.log.Warn("snapshot failed", "error", err)
			select {
			case <-r.ctx.Done():
			case <-time.After(snapshotRetry):
			}
		}
	}
}

// Replay returns how long a start would take to apply the log since the last snapshot, and how
// many snapshots have failed.
func (r *Replica) Replay() (took time.Duration, failures uint64) {
	return r.machine.backlog.replay(), r.snapshotFailures.Load()
}

// oversized reports whether the log could shrink after another snapshot.
func (r *Replica) oversized() bool {
	return r.LogBytes() > 2*storage.SmallLog(r.cfg.Retention.LogBytes) && r.wanted.Load() > r.machine.applied.position().Index
}

const (
	// never is longer than any replay.
	never = math.MaxInt64
	// century is an interval that never ends.
	century = 100 * 365 * 24 * time.Hour
)

// nextSnapshotCheck returns when to count entries again: after one to two intervals.
func (c Config) nextSnapshotCheck() time.Duration {
	if c.Retention.SnapshotInterval <= 0 {
		return century
	}
	return c.Retention.SnapshotInterval + rand.N(c.Retention.SnapshotInterval)
}

// throttlePause is how long an entry waits while the log outruns a snapshot, and
// longestThrottle how long at most where the disk is nearly full.
const (
	throttlePause   = 50 * time.Millisecond
	longestThrottle = time.Second
)

// throttle slows writes down while a snapshot takes so long that the log would
// outgrow its bound, or fill the disk, before there is one that lets it shrink.
func (r *Replica) throttle() {
	bytes, most := r.cfg.Retention.LogBytes/2, throttlePause
	if r.cfg.Disk.NearlyFull() {
		bytes, most = storage.SmallLog(r.cfg.Retention.LogBytes)/8, longestThrottle
	}
	for began := time.Now(); r.machine.backlog.outruns(bytes) && time.Since(began) < most; {
		select {
		case <-r.ctx.Done():
			return
		case <-time.After(throttlePause):
		}
	}
}
