package replication

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// outcome is err, or one result per record and the position of their entry.
type outcome struct {
	results [][]byte
	at      session.Position
	leading uint64 // the term of the leader that answered
	err     error
}

// errNotLeader means that nothing was written, and that another node should be asked.
var errNotLeader = fault.New(fault.NoLeader, "this node is not the leader")

// errUnknown is the answer if the time is up, or the node stops, during a write.
var errUnknown = fault.New(fault.Timeout, "the write was not confirmed in time: its outcome is unknown")

// errVoid means that an entry was committed, but is never applied.
var errVoid = errors.New("replication: the entry held a batch that was applied before")

// errDeposed ends a call to a leader when this node knows a newer one.
var errDeposed = errors.New("replication: another node leads now")

var errStopping = fault.New(fault.NoLeader, "this node is stopping")

// definite reports whether err means that an entry was not written. With raft's other
// errors, such as ErrLeadershipLost and ErrRaftShutdown, the outcome is unknown.
func definite(err error) bool {
	return errors.Is(err, errVoid) || errors.Is(err, raft.ErrNotLeader) ||
		errors.Is(err, raft.ErrEnqueueTimeout) || errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// notWritten reports whether a call to the leader had no effect: it did not arrive, or was
// refused.
func notWritten(err error) bool {
	return fault.Is(err, fault.NoLeader) || errors.Is(err, peer.ErrNotSent)
}

// asFault returns the error for a client, which says whether nothing was written or the
// outcome is unknown.
func asFault(err error) *fault.Error {
	var f *fault.Error
	if errors.As(err, &f) {
		switch f.Code {
		case fault.NoLeader, fault.Overloaded, fault.InsufficientStorage:
			return f
		}
	}
	if definite(err) {
		return noLeader("there is no leader")
	}
	return errUnknown
}

func noLeader(message string) *fault.Error {
	return fault.New(fault.NoLeader, "%s", message)
}

// resolveAll gives each proposal its own part of the results.
func resolveAll(all []*proposal, o outcome) {
	next := 0
	for _, p := range all {
		own := o
		if o.err == nil {
			own.results = o.results[next : next+len(p.records)]
			next += len(p.records)
		}
		p.resolve(own)
	}
}

// finishAll is resolveAll, and answers the clients.
func finishAll(all []*proposal, o outcome) {
	resolveAll(all, o)
	for _, p := range all {
		close(p.done)
	}
}
