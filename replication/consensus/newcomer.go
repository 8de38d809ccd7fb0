package consensus

import (
	"errors"

	"github.com/hashicorp/raft"
)

// A member without data starts from a current snapshot, even if the leader still has the whole log. Replaying the
// log would repeat every write of the cluster's history. If one of those writes cannot be reproduced, the member
// would halt, and would halt again after each rebuild.
//
// A member that has data gets entries for as long as the log has them, however long they take to apply. It counts
// towards a majority as soon as it has stored them, whereas a snapshot must first be copied and restored.

// hides reports whether a member that needs the entry at index gets a snapshot instead.
func (r *Raft) hides(index uint64) bool { return index == 1 && r.canSendSnapshot() }

// errSuperseded makes raft send the newest snapshot instead of the snapshot that it has chosen.
var errSuperseded = errors.New("replication: a member without data gets a current snapshot instead")

// prepareIfEmpty calls prepareSnapshot and returns true if resp is the first sign that the member has no data.
func (t *transport) prepareIfEmpty(id raft.ServerID, term uint64, resp *raft.AppendEntriesResponse) bool {
	if resp.LastLog != 0 || resp.Term != term || !t.followers.markEmpty(id, term) {
		return false
	}
	t.prepareSnapshot(id)
	return true
}

// probeForEmpty asks the member with a heartbeat whether it has data, and returns errSuperseded if prepareIfEmpty has
// acted on the answer. If a member lost its data after the log had been compacted past it, raft sends the snapshot in
// args without having heard from the member.
//
// It returns nil only if that snapshot may be sent. A member that has not answered may be restarting without its data.
func (t *transport) probeForEmpty(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest) error {
	var resp raft.AppendEntriesResponse
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: args.RPCHeader, Term: args.Term}
	if err := t.NetworkTransport.AppendEntries(id, to, heartbeat, &resp); err != nil {
		return err
	}
	if t.prepareIfEmpty(id, args.Term, &resp) {
		return errSuperseded
	}
	return nil
}

// markEmpty records that the member with the given id has no data. It returns false if that is known already.
func (f *followers) markEmpty(id raft.ServerID, term uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	known := m.empty
	m.empty = true
	return !known
}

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
// so GetLog pretends that the entries which Raft.hides are missing.
func (l raftLog) GetLog(index uint64, entry *raft.Log) error {
	if l.hides(index) {
		return raft.ErrLogNotFound
	}
	return l.Log.GetLog(index, entry)
}
