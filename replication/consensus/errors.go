package consensus

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
)

var (
	// ErrNotLeader means that nothing was written, and that another node should be asked.
	ErrNotLeader = fault.New(fault.NoLeader, "this node is not the leader")
	// ErrNotConfirmed is returned by a node that may not vote yet. After each start, a node must wait until a
	// majority of the voters has confirmed that its data directory was not wiped or replaced by an old copy.
	ErrNotConfirmed = errors.New("replication: this start is not confirmed by a majority yet")

	// errVoid means that an entry was committed but skipped, because it contains a duplicate batch.
	errVoid = errors.New("replication: the entry held a batch that was applied before")
	// errDeposed cancels a call to a leader when this node learns of a newer leader.
	errDeposed = errors.New("replication: another node leads now")
)

// Definite reports whether err means that an entry was not written. With raft's other
// errors, such as ErrLeadershipLost and ErrRaftShutdown, the outcome is unknown.
func Definite(err error) bool {
	return errors.Is(err, errVoid) || errors.Is(err, raft.ErrNotLeader) ||
		errors.Is(err, raft.ErrEnqueueTimeout) || errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// NotWritten reports whether err means that a call to the leader had no effect, because the call did not
// arrive or was refused.
func NotWritten(err error) bool {
	return fault.Is(err, fault.NoLeader) || errors.Is(err, peer.ErrNotSent)
}

// ForPeer converts err for a reply to another node. Raft's error values cannot be recognized across the
// network, so errors that are Definite become ErrNotLeader.
func ForPeer(err error) error {
	if Definite(err) {
		return ErrNotLeader
	}
	return err
}
