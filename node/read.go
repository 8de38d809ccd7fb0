package node

import (
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// DefaultWait is how long a read waits for MinOffset when Read.Wait is 0.
const DefaultWait = 5 * time.Second

// Read specifies how recent the data of a read must be. The zero value is a local read: it
// returns what this node has applied, without waiting, except after a start, when the
// node first reapplies what it had. If it finds no leader for several seconds, it answers
// with what it knows to be committed. Both conditions can be combined.
type Read struct {
	Linearizable bool          // reflect every write that any node has confirmed before this call
	MinOffset    uint64        // reflect at least this offset
	Wait         time.Duration // time limit for MinOffset and after a start; 0 = DefaultWait

	Scope *filter.Scope // the documents and vectors that exist for the reader
}

// Await waits until this node may answer a read with the conditions of r. The caller
// then reads data and offset in the same fsm.View.
func (n *Node) Await(ctx context.Context, r Read) error {
	if n.failure.err() != nil {
		return fault.New(fault.StaleRead, "this node has failed and cannot trust its data")
	}
	if err := n.replica.Self.Removed(); err != nil {
		return err
	}
	if r.Linearizable {
		if err := n.replica.ReadIndex(ctx); err != nil {
			return n.readFault(err)
		}
	}
	if n.caughtUp() && r.MinOffset <= n.fsm.Offset() {
		return nil
	}
	if r.Wait == 0 {
		r.Wait = DefaultWait
	}
	ctx, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	select {
	case <-n.replica.Recovered():
	case <-ctx.Done():
		if !n.caughtUp() {
			return fault.New(fault.StaleRead, "this node has just started, and does not know yet which entries it lacks").At(n.fsm.Offset())
		}
	}
	if err := n.fsm.WaitOffset(ctx, r.MinOffset); err != nil {
		now := n.fsm.Offset()
		return fault.New(fault.StaleRead, "this node has applied offset %d, asked for %d", now, r.MinOffset).At(now)
	}
	return nil
}

// caughtUp reports whether this node has reapplied what it had applied before it started. If
// there is no leader, the entries that it knows to be committed suffice.
func (n *Node) caughtUp() bool {
	select {
	case <-n.replica.Recovered():
		return true
	default:
		return n.replica.Leaderless()
	}
}

// readFault converts an error of a read index. A read writes nothing, so its timeout is
// reported as fault.NoLeader and not as an unknown outcome.
func (n *Node) readFault(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || fault.Is(err, fault.Timeout) {
		return fault.New(fault.NoLeader, "no leader confirmed the read in time").At(n.fsm.Offset())
	}
	var f *fault.Error
	if errors.As(toFault(err), &f) && !f.HasOffset {
		return f.At(n.fsm.Offset())
	}
	return err
}
