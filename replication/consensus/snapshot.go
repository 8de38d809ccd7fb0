package consensus

import (
	"context"
	"errors"
	"math"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	snapshotBackoff      = 100 * time.Millisecond // the pause after a failed snapshot
	snapshotRetryTimeout = 5 * time.Second        // how long Snapshot retries while raft refuses temporarily
)

// Snapshot takes a snapshot of at least everything that was applied before the call, and returns
// when it is durable. If nothing was applied since the start, it does nothing. If ctx ends first,
// the snapshot continues in the background.
func (r *Raft) Snapshot(ctx context.Context) error {
	// If another snapshot is in progress, take waits for it first.
	take := func() error { return r.core.Snapshot().Error() }
	deadline := time.Now().Add(snapshotRetryTimeout)
	for {
		err := r.core.await(ctx, take)
		if err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		if !snapshotDeferred(err) || time.Now().After(deadline) {
			return explainNoRoom(err)
		}
		if !task.Sleep(ctx, snapshotBackoff) {
			return context.Cause(ctx)
		}
	}
}

// explainNoRoom turns the error of a snapshot into a *fault.Error if the cause is a lack of disk space. Raft passes on
// only the text of that cause.
func explainNoRoom(err error) error {
	text := err.Error()
	if _, cause, found := strings.Cut(text, fault.InsufficientStorage.String()+": "); found {
		return fault.New(fault.InsufficientStorage, "cannot take a snapshot: %s", cause)
	}
	if strings.Contains(text, syscall.ENOSPC.Error()) || strings.Contains(text, syscall.EDQUOT.Error()) {
		return fault.New(fault.InsufficientStorage, "cannot take a snapshot: the disk is full: delete data or use a larger disk")
	}
	return err
}

// snapshotDeferred reports whether raft has refused a snapshot for the moment: during a leadership
// transfer, or while a configuration is committed but not applied, as after every election.
func snapshotDeferred(err error) bool {
	return errors.Is(err, raft.ErrLeadershipTransferInProgress) ||
		strings.HasPrefix(err.Error(), "cannot take snapshot now")
}

// WholeSnapshot is like Snapshot, but takes a snapshot that other nodes can restore too.
func (r *Raft) WholeSnapshot(ctx context.Context) error {
	release := r.cfg.Machine.RequireWhole()
	defer release()
	return r.Snapshot(ctx)
}

// CompactSnapshot is like WholeSnapshot, but continues if the disk had no room to rewrite all files at once. It then
// removes the older snapshot and takes another, for as long as that reduces the waste.
func (r *Raft) CompactSnapshot(ctx context.Context) error {
	for previous := int64(math.MaxInt64); ; {
		if err := r.WholeSnapshot(ctx); err != nil {
			return err
		}
		waste := r.cfg.Waste()
		if waste == 0 || waste >= previous {
			return nil
		}
		previous = waste
		if err := r.cfg.Storage.Trim(ctx); err != nil {
			return err
		}
	}
}

// ensureWhole takes a snapshot for other nodes if the newest snapshot is private, which means that it must not be
// sent to them, or is larger than it has to be. It does nothing while raft is starting, because raft then lists
// snapshots only to restore its own state.
func (r *Raft) ensureWhole() error {
	if !r.Started() || !r.cfg.Storage.NewestIsPrivate() && r.cfg.Waste() == 0 {
		return nil
	}
	if err := r.CompactSnapshot(r.cfg.Tasks); err != nil && r.cfg.Storage.NewestIsPrivate() {
		return err
	}
	return nil
}

// wholeSnapshots wraps the snapshot store for raft. Raft lists snapshots in order to send the newest to
// another member, so List first ensures that the newest snapshot is whole.
type wholeSnapshots struct {
	raft.SnapshotStore
	ctx         context.Context // interrupts the backoff in List
	ensureWhole func() error
}

// List implements raft.SnapshotStore. It backs off if it cannot take a whole snapshot, because raft retries
// immediately.
func (s wholeSnapshots) List() ([]*raft.SnapshotMeta, error) {
	if err := s.ensureWhole(); err != nil {
		task.Sleep(s.ctx, snapshotBackoff)
		return nil, err
	}
	return s.SnapshotStore.List()
}
