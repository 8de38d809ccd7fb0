package node

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// DefaultWait is how long a read waits for MinOffset when Read.Wait is 0.
const DefaultWait = 5 * time.Second

// Read specifies how recent the data of a read must be. Linearizable and MinOffset can be combined.
//
// The zero value is a local read, which returns what this node has applied. A local read waits after a
// restart, until the node has reapplied its log. If the node finds no leader for several seconds, it
// answers from the entries that it knows to be committed.
type Read struct {
	// Linearizable makes the read reflect every write that any node confirmed before the call.
	Linearizable bool
	// MinOffset makes the read wait until this node has applied the offset.
	MinOffset uint64
	// Wait limits the wait for MinOffset, for recovery after a restart, and for a snapshot to be installed.
	// Zero means DefaultWait.
	Wait time.Duration

	// Scope limits which documents and vectors are visible to the reader.
	Scope *filter.Scope
	// Gate, if not nil, replaces Scope in the reads of single keys and documents, in Find and Search of Docs, and in
	// questions.
	Gate Gate
	// Meter is optional. The read calls its BeginScan, and the caller must call EndScan.
	Meter Meter
	// Continues marks a read that continues an earlier read of the same request. It never hides items by a stale
	// node's estimate of the time, because the earlier read may have been linearizable, and has already told the
	// client whether the node is stale.
	Continues bool
	// Observed is optional. The read stores in it how stale its data may be.
	Observed *Observed
}

// scoped returns the kind of a read within the scope of r, whose filter and gate can change the cost.
func (r Read) scoped(kind admission.Kind) admission.Kind {
	if r.Gate != nil {
		return kind.With(r.Gate.Name())
	}
	return kind.WithFlag(r.Scope != nil)
}

// Observed is what a read has found out about its node just before it looked at the data.
type Observed struct {
	Set       bool          // false if the read has failed before that point
	Staleness time.Duration // the result of Node.Staleness
}

// A readClock tells a read which items have expired. It holds a stale node's estimate of the store's time in Unix
// ms, and is zero on other nodes.
//
// A stale node may have missed the entries that delete expired items, so it has to rely on its estimate. It may
// also have missed renewals, so only reads whose result is not built upon may use the estimate. Snapshots of live
// views, backups, checksums and plans use fsm.View.Time.
type readClock int64

// now returns the store's time for a read of v.
func (c readClock) now(v *fsm.View) int64 { return max(v.Time, int64(c)) }

// Await waits until this node's data is as recent as r requires. The caller then reads the data and its offset
// within a single fsm.View, so that the two are consistent.
func (n *Node) Await(ctx context.Context, r Read) error {
	_, err := n.beginRead(ctx, r)
	return err
}

// beginRead is like Await, and also returns the clock for the read.
func (n *Node) beginRead(ctx context.Context, r Read) (readClock, error) {
	if err := n.awaitReadable(ctx, r); err != nil {
		return 0, err
	}
	return n.clockFor(r), nil
}

// beginSearch is like beginRead for a read that searches the data. It waits for the read's turn after all other
// waits. The search must use the turn as its context, and must end it.
func (n *Node) beginSearch(ctx context.Context, kind admission.Kind, r Read) (scanTurn, readClock, error) {
	if r.Gate != nil {
		n.SQL.queries().YieldQuery(ctx)
	}
	if err := n.awaitReadable(ctx, r); err != nil {
		return nil, 0, err
	}
	turn, err := n.awaitScanTurn(ctx, r.scoped(kind), r.Meter)
	if err != nil {
		return nil, 0, err
	}
	return turn, n.clockFor(r), nil
}

// awaitReadable waits until the data is recent enough and in place, and until r.Meter lets the read begin.
func (n *Node) awaitReadable(ctx context.Context, r Read) error {
	err := n.awaitLevel(ctx, r)
	if err = cmp.Or(n.replica.Halter.Err(), err); err != nil { // the node may have halted during the wait
		return err
	}
	if err := n.viewWithin(ctx, r.Wait, func(*fsm.View) {}); err != nil {
		return err
	}
	return beginScan(ctx, r.Meter)
}

// clockFor returns the clock for a read that is about to look at the data, and fills in r.Observed.
func (n *Node) clockFor(r Read) readClock {
	staleness := n.Staleness()
	if r.Observed != nil {
		*r.Observed = Observed{Set: true, Staleness: staleness}
	}
	if staleness == 0 || r.Linearizable || r.Continues {
		return 0
	}
	return readClock(n.fsm.Estimate())
}

// awaitBackup waits until this node may send a backup. A node that has halted because its data diverged refuses
// reads, but may still send a backup of the data that it has.
func (n *Node) awaitBackup(ctx context.Context) error {
	err := n.Await(ctx, Read{})
	if _, halted := n.replica.Halter.Offset(); halted {
		return nil
	}
	return err
}

// installing is the error message for reads that fail while a snapshot replaces the data; see
// fsm.View.Dropped.
const installing = "this node is replacing its data with a snapshot from the leader"

// view calls fn with a view of the store, but first waits if a snapshot is being installed. All reads of
// keys, documents and vectors use it.
func (n *Node) view(ctx context.Context, fn func(*fsm.View)) error {
	return n.viewWithin(ctx, DefaultWait, fn)
}

// viewWithin is like view, but waits for at most limit. Zero means DefaultWait.
func (n *Node) viewWithin(ctx context.Context, limit time.Duration, fn func(*fsm.View)) error {
	var timeout <-chan time.Time
	for {
		var dropped <-chan struct{}
		n.fsm.View(func(v *fsm.View) {
			if dropped = v.Dropped; dropped == nil {
				fn(v)
			}
		})
		if dropped == nil {
			return nil
		}
		if timeout == nil {
			timeout = time.After(cmp.Or(limit, DefaultWait))
		}
		select {
		case <-dropped:
			continue
		case <-timeout:
		case <-ctx.Done():
		}
		return fault.New(fault.StaleRead, installing).At(n.fsm.Offset())
	}
}

// awaitLevel waits until the data is as recent as r requires.
func (n *Node) awaitLevel(ctx context.Context, r Read) error {
	if n.failure.err() != nil {
		return fault.New(fault.StaleRead, "this node has failed and cannot trust its data")
	}
	if err := n.replica.Refusal(); err != nil {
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
	defer context.AfterFunc(n.replica.Halter.Context(), cancel)()
	select {
	case <-n.replica.Recovered():
	case <-ctx.Done():
		if !n.caughtUp() {
			return fault.New(fault.StaleRead,
				"this node has just started, and does not know yet which entries it lacks").At(n.fsm.Offset())
		}
	}
	// The client got MinOffset from another response, so that write is committed. This node probably has the
	// entry already and only does not know that it is committed. Ask the leader for the commit index now.
	n.replica.RefreshCommit()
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

// readFault converts an error of Replica.ReadIndex to the error for the client. A timeout becomes
// fault.NoLeader, because fault.Timeout tells the client that a write may have taken effect, and a read writes
// nothing.
func (n *Node) readFault(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || fault.Is(err, fault.Timeout) {
		return fault.New(fault.NoLeader, "no leader confirmed the read in time").At(n.fsm.Offset())
	}
	var f *fault.Error
	if errors.As(fault.From(err), &f) && !f.HasOffset {
		return f.At(n.fsm.Offset())
	}
	return err
}
