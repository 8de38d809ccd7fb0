package node

import (
	"time"

	"github.com/kissvdb/kissvdb/replication"
)

// maxLogBytes is the default size limit of the Raft log on a large disk. It is enough
// for a member that was down to catch up from the log.
const maxLogBytes = 4 << 30

// Log describes the Raft log on disk.
type Log struct {
	Bytes uint64
	Syncs replication.SyncTimes // how long writes take
	// Replay is the estimated time that a restart needs to apply the entries after the last snapshot.
	Replay           time.Duration
	SnapshotFailures uint64
}

// Log describes this node's Raft log.
func (n *Node) Log() Log {
	l := Log{Bytes: n.replica.Disk.LogBytes(), Syncs: n.replica.Disk.SyncTimes()}
	l.Replay, l.SnapshotFailures = n.replica.Snapshots.Replay()
	return l
}

// Progress is this node's position in the Raft log.
type Progress struct {
	Term                                 uint64
	AppliedIndex, CommitIndex, LastIndex uint64
}

// Progress returns this node's position in the Raft log, without contacting other members.
func (n *Node) Progress() Progress {
	s := n.replica.Status()
	return Progress{Term: s.Term, AppliedIndex: s.AppliedIndex, CommitIndex: s.CommitIndex, LastIndex: s.LastIndex}
}
