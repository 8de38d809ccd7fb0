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
	snapshotBackoff      = 100 * time.Millisecond // after a snapshot has failed
	snapshotRetryTimeout = 5 * time.Second        // how long a deferred snapshot is retried
)

// Snapshot takes a snapshot of at least everything that was applied before the call, and returns
// when it is durable. If nothing was applied since the start, it does nothing. If ctx ends first,
// the snapshot continues in the background.
func (r *Raft) Snapshot(ctx context.Context) error {
	take := func() error { return r.core.Snapshot().Error() } // waits for one that is being taken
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

// WholeSnapshot is like Snapshot, but takes one that other nodes can restore.
func (r *Raft) WholeSnapshot(ctx context.Context) error {
	release := r.cfg.Machine.RequireWhole()
	defer release()
	return r.Snapshot(ctx)
}

// ensureWhole takes a whole snapshot if the newest one is private. While raft starts, it lists
// snapshots to restore its own state, and any will do.
func (r *Raft) ensureWhole() error {
	if r.Started() && r.cfg.Storage.NewestIsPrivate() {
		return r.WholeSnapshot(r.cfg.Tasks)
	}
	return nil
}

// wholeSnapshots are the snapshots as raft sees them. raft lists them to send the newest to
// another member, which may run an older version, so that one must be whole.
type wholeSnapshots struct {
	raft.SnapshotStore
	ctx         context.Context // ends the backoff
	ensureWhole func() error
}

// List implements raft.SnapshotStore. It delays an error, since raft retries at once.
func (s wholeSnapshots) List() ([]*raft.SnapshotMeta, error) {
	if err := s.ensureWhole(); err != nil {
		task.Sleep(s.ctx, snapshotBackoff)
		return nil, err
	}
	return s.SnapshotStore.List()
}
