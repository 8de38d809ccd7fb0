package node

import (
	"fmt"
	"time"

	"github.com/kissvdb/kissvdb/replication"
)

// maxLogBytes is the default size limit of the Raft log on a large disk. It is enough
// for a member that was down to catch up from the log.
const maxLogBytes = 4 << 30

// Log describes the Raft log on disk.
type Log struct {
	Bytes            uint64
	Syncs            replication.SyncTimes // how long writes take
	Replay           time.Duration         // to apply what follows the last snapshot, after a restart
	SnapshotFailures uint64
}

// Log describes this node's Raft log.
func (n *Node) Log() Log {
	l := Log{Bytes: n.replica.Disk.LogBytes(), Syncs: n.replica.Disk.SyncTimes()}
	l.Replay, l.SnapshotFailures = n.replica.Snapshots.Replay()
	return l
}

// A log is slow if a typical write takes slowSync. This needs at least minSyncs writes.
const (
	slowSync = 100 * time.Millisecond
	minSyncs = 5
)

// checkLog warns about a slow disk, which delays every write.
func (n *Node) checkLog() Check {
	c := Check{Name: "log"}
	s := n.replica.Disk.SyncTimes()
	if s.Recent < minSyncs {
		return c
	}
	typical, worst := s.Typical.Round(100*time.Microsecond), s.Worst.Round(100*time.Microsecond)
	c.Detail = fmt.Sprintf("a write to the log takes %v, at most %v", typical, worst)
	if s.Typical >= slowSync {
		c.Warning = fmt.Sprintf("the disk is slow: a write to the log typically takes %v, at most %v, which delays every client; use a faster disk, or share it with fewer programs",
			typical, worst)
	}
	return c
}
