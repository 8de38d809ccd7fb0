package replication

import (
	"context"

	"github.com/hashicorp/raft"
)

// wholeSnapshots are the snapshots as raft sees them. raft lists them to send the newest to
// another member, which may run an older version. So if that one is not whole, List first
// takes one that is.
type wholeSnapshots struct {
	raft.SnapshotStore
	r *Replica
}

// List implements raft.SnapshotStore.
func (s wholeSnapshots) List() ([]*raft.SnapshotMeta, error) {
	select {
	case <-s.r.started:
		if s.r.storage.NewestIsPrivate() {
			if err := s.r.wholeSnapshot(s.r.ctx); err != nil {
				return nil, err
			}
		}
	default: // raft looks for its own state
	}
	return s.SnapshotStore.List()
}

// wholeSnapshot is like Snapshot, but takes one that other members can restore.
func (r *Replica) wholeSnapshot(ctx context.Context) error {
	r.machine.wholes.Add(1)
	defer r.machine.wholes.Add(-1)
	return r.Take(ctx)
}
