package consensus

import "github.com/hashicorp/raft"

// A member without data starts from a current snapshot, even if the leader still has the whole log. Replaying the
// log would repeat every write of the cluster's history. If one of those writes cannot be reproduced, the member
// would halt, and would halt again after each rebuild.

// prepareSnapshot is called when a member has reported that its log is empty. It takes a snapshot unless the newest
// snapshot includes all writes. After a failure, the member gets an older snapshot or the log.
func (r *Raft) prepareSnapshot(member raft.ServerID) {
	if !r.cfg.Machine.Backlog.HasRecords() {
		return
	}
	if err := r.WholeSnapshot(r.cfg.Tasks); err != nil && r.cfg.Tasks.Err() == nil {
		r.cfg.Logger.Warn("cannot take a current snapshot for a member without data", "member", member, "error", err)
	}
}

// canSendSnapshot reports whether this node is the leader and has a snapshot.
func (r *Raft) canSendSnapshot() bool {
	if !r.Started() || r.State() != raft.Leader {
		return false
	}
	snapshots, err := r.cfg.Storage.Snapshots.List()
	return err == nil && len(snapshots) > 0
}

// GetLog implements raft.LogStore. Raft sends a snapshot only to a member whose next entry is missing from the log,
// so GetLog hides the first entry while there is a snapshot to send.
func (l raftLog) GetLog(index uint64, entry *raft.Log) error {
	if index == 1 && l.canSendSnapshot() {
		return raft.ErrLogNotFound
	}
	return l.Log.GetLog(index, entry)
}
