package write

import (
	"errors"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/session"
)

// outcome is the result of writing a batch: either an error, or one result per record and the position of
// their log entry.
type outcome struct {
	results    [][]byte
	at         session.Position
	leaderTerm uint64 // the term of the leader that answered
	err        error
}

// errUnknown is returned to a client if the timeout expires or the node stops while its write is in flight.
var errUnknown = fault.New(fault.Timeout, "the write was not confirmed in time: its outcome is unknown")

var errStopping = fault.New(fault.NoLeader, "this node is stopping")

// asFault converts err to an error for the client, which says either that nothing was written or that the
// outcome is unknown.
func asFault(err error) *fault.Error {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		switch f.Code {
		case fault.NoLeader, fault.Overloaded, fault.InsufficientStorage:
			return f
		}
	}
	if consensus.Definite(err) {
		return fault.New(fault.NoLeader, "there is no leader")
	}
	return errUnknown
}

// resolveAll sets the outcome of each of the given proposals. Each proposal gets either o.err, or the part of
// o.results that belongs to its own records.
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

// finishAll calls resolveAll and then wakes the waiting clients.
func finishAll(all []*proposal, o outcome) {
	resolveAll(all, o)
	for _, p := range all {
		close(p.done)
	}
}
