package consensus

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/hashicorp/raft"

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
			return err
		}
		if !task.Sleep(ctx, snapshotBackoff) {
			return context.Cause(ctx)
		}
	}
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

// ensureWhole takes a snapshot that other nodes can restore if the newest snapshot is private, which means that it
// must not be sent to them. It does nothing while raft is starting, because raft then lists snapshots only to
// restore its own state.
func (r *Raft) ensureWhole() error {
	if r.Started() && r.cfg.Storage.NewestIsPrivate() {
		return r.WholeSnapshot(r.cfg.Tasks)
	}
	return nil
}

// wholeSnapshots wraps the snapshot store for raft. Raft lists snapshots in order to send the newest to
// another member, which may run an older version. List therefore first ensures that the newest snapshot is
// whole, which means that every version can restore it.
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
