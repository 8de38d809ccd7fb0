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
	// ErrNotConfirmed is the answer of a node that may not vote yet.
	ErrNotConfirmed = errors.New("replication: this start is not confirmed by a majority yet")

	// errVoid means that an entry was committed, but is never applied.
	errVoid = errors.New("replication: the entry held a batch that was applied before")
	// errDeposed ends a call to a leader when this node has learned of a newer one.
	errDeposed = errors.New("replication: another node leads now")
)

// Definite reports whether err means that an entry was not written. With raft's other
// errors, such as ErrLeadershipLost and ErrRaftShutdown, the outcome is unknown.
func Definite(err error) bool {
	return errors.Is(err, errVoid) || errors.Is(err, raft.ErrNotLeader) ||
		errors.Is(err, raft.ErrEnqueueTimeout) || errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// NotWritten reports whether a call to the leader had no effect: it did not arrive, or was
// refused.
func NotWritten(err error) bool {
	return fault.Is(err, fault.NoLeader) || errors.Is(err, peer.ErrNotSent)
}

// ForPeer returns the error to send to another node, which cannot recognize those of raft.
func ForPeer(err error) error {
	if Definite(err) {
		return ErrNotLeader
	}
	return err
}
