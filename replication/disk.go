package replication

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/storage"
)

// Take takes a snapshot and returns when it is durable. It has at least everything
// that was applied before the call. If nothing was applied since the start, it does
// nothing. If ctx ends first, the snapshot continues in the background.
func (r *Replica) Take(ctx context.Context) error {
	err := r.await(ctx, func() error { return r.raft.Snapshot().Error() }) // waits for one that is being taken
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	return err
}

// Trim takes a snapshot and removes the older ones, which can hold files that the state
// machine has deleted. It verifies the new snapshot before it removes any. A snapshot
// that is being sent to a follower is removed afterwards.
func (r *Replica) Trim(ctx context.Context) error {
	take := r.Take
	if r.cfg.Disk.NearlyFull() {
		take = r.wholeSnapshot // it has nothing that was deleted
	}
	if err := take(ctx); err != nil {
		return err
	}
	return r.keepNewest(ctx)
}

// MakeRoom frees space on a disk that is nearly full: it removes all snapshots but the
// newest, and part of the log.
func (r *Replica) MakeRoom(ctx context.Context) error {
	if err := r.keepNewest(ctx); err != nil {
		return err
	}
	return r.compactLog(storage.SmallLog(r.cfg.Retention.LogBytes) / 2)
}

// keepNewest verifies the newest snapshot, and removes all others.
func (r *Replica) keepNewest(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.ctx, func() { cancel(raft.ErrRaftShutdown) })()
	return r.storage.Trim(ctx)
}

// boundPeriod is how often the size of the log is checked if no segment is added.
const boundPeriod = time.Second

// boundLog keeps the log within its bound.
func (r *Replica) boundLog() {
	tick := time.NewTicker(boundPeriod)
	defer tick.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-tick.C:
		case <-r.storage.SegmentsChanged():
		}
		if err := r.compactLog(r.cfg.Retention.LogBytes); err != nil && r.ctx.Err() == nil {
			r.log.Warn("the log could not be compacted", "error", err)
		}
	}
}

// compactLog removes entries that no member needs until the log is within a bound.
func (r *Replica) compactLog(bound uint64) error {
	needed := r.transport.followers.needed(r.raft.CurrentTerm(), r.LogBytes(), r.cfg.Retention.LogBytes)
	needed = min(needed, r.machine.applied.position().Index+1) // the newest snapshot may not have been restored
	return r.storage.CompactLog(bound, needed, r.wanted.Load())
}

// KeepLog says that entries from this one on are still wanted. They are kept as long as the
// log is within Config.Retention.LogBytes.
func (r *Replica) KeepLog(from uint64) { r.wanted.Store(max(from, 1)) }

// LogBytes is what the log takes on the disk; 0 in memory.
func (r *Replica) LogBytes() uint64 { return r.storage.LogBytes() }

// Check verifies the checksums of the newest snapshot and of the whole log. If they are
// wrong, the error wraps ErrDamaged. It calls rest after every few 100 KiB, which can
// slow it down, or end it with an error.
func (r *Replica) Check(rest func() error) error { return r.storage.Check(rest) }

// SyncTimes returns how long this node's log takes to write.
func (r *Replica) SyncTimes() storage.SyncTimes { return r.storage.Log.Times.Get() }
