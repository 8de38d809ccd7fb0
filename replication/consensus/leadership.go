package consensus

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// Leadership tracks which node is the leader. When this node is elected, it opens its term by committing a first
// entry, called the opening entry. Once that entry is applied, this node has also applied everything that earlier
// leaders committed. Only then does the node count as the leader.
type Leadership struct {
	core      *core
	ctx       context.Context
	log       *slog.Logger
	clusterID func() peer.ClusterID
	founding  func() []byte
	onChange  func()

	opened atomic.Uint64 // the term whose opening entry this node has committed as the leader, or 0
	gained chan bool     // the channel that Changes returns

	mu      sync.Mutex
	changed chan struct{} // closed and replaced whenever the leadership changes
	current tenure
}

// A tenure is the period during which this node regards one member as the leader. Its context is canceled
// when the node learns of another leader.
type tenure struct {
	leader peer.Member
	ctx    context.Context
	end    context.CancelCauseFunc
}

// Leading returns the current term if this node is the leader and has committed the opening entry of that
// term.
func (l *Leadership) Leading() (term uint64, ok bool) {
	term = l.opened.Load()
	return term, term != 0 && l.core.State() == raft.Leader && l.core.CurrentTerm() == term
}

// Leads reports whether this node is the leader and has committed the opening entry of its term.
func (l *Leadership) Leads() bool {
	_, ok := l.Leading()
	return ok
}

// Leader returns the leader, if this node knows of one.
func (l *Leadership) Leader() (peer.Member, bool) {
	addr, id := l.core.LeaderWithID()
	return peer.Member{ID: string(id), Address: string(addr)}, id != "" && addr != ""
}

// Remote is like Leader, but reports false if the leader is this node.
func (l *Leadership) Remote() (peer.Member, bool) {
	leader, ok := l.Leader()
	return leader, ok && leader.ID != l.core.id
}

// Changes returns a channel that receives true when this node has become the leader and opened its term,
// and false when it has lost the leadership. Only the latest value is kept.
func (l *Leadership) Changes() <-chan bool { return l.gained }

// While returns a context for calls to the given leader. The context is canceled when this node learns of a
// different leader, because the former leader may never answer.
func (l *Leadership) While(ctx context.Context, leader peer.Member) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	current := l.tenure()
	if current.leader != leader {
		cancel(errDeposed)
		return ctx, func() {}
	}
	stop := context.AfterFunc(current.ctx, func() { cancel(errDeposed) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// retryInterval is the longest wait of WaitChange.
const retryInterval = 20 * time.Millisecond

// WaitChange pauses for retryInterval before a retry. It returns early if the leader changes or ctx ends.
func (l *Leadership) WaitChange(ctx context.Context) {
	l.mu.Lock()
	changed := l.changed
	l.mu.Unlock()
	select {
	case <-changed:
	case <-time.After(retryInterval):
	case <-ctx.Done():
	case <-l.ctx.Done():
	}
}

// WaitOpen is like Leads, but if this node was just elected, it waits until the node has committed the opening
// entry of its term.
func (l *Leadership) WaitOpen(ctx context.Context) bool {
	for !l.Leads() {
		if l.core.State() != raft.Leader || ctx.Err() != nil || l.ctx.Err() != nil {
			return false
		}
		l.WaitChange(ctx)
	}
	return true
}

// tenure returns the tenure of the latest known leader. If the leader has changed, it ends the previous
// tenure.
func (l *Leadership) tenure() tenure {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now, ok := l.Leader(); ok && now != l.current.leader {
		if l.current.end != nil {
			l.current.end(errDeposed)
		}
		l.current.leader = now
		l.current.ctx, l.current.end = context.WithCancelCause(context.Background())
	}
	return l.current
}

// watch observes leader changes, and cancels the calls to a former leader.
func (l *Leadership) watch() {
	changes, stop := observe[raft.LeaderObservation](l.core.Raft)
	defer stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case o := <-changes:
			if seen, ok := o.Data.(raft.LeaderObservation); ok && seen.LeaderID != "" {
				l.log.Info("new leader", "leader", string(seen.LeaderID), "term", l.core.CurrentTerm())
			}
		}
		l.tenure()
		l.broadcast()
	}
}

// openTerms calls openTerm whenever this node is elected, until the replica stops.
func (l *Leadership) openTerms() {
	for {
		select {
		case <-l.ctx.Done():
			return
		case leads := <-l.core.LeaderCh():
			if leads {
				l.openTerm()
			} else {
				l.setOpened(0)
			}
		}
		l.broadcast()
	}
}

// openTerm commits the opening entry of this leader's term, which carries the cluster id. Raft's own no-op
// entry is no substitute, because it does not reach the state machine. openTerm retries until it succeeds
// or the leadership is lost.
func (l *Leadership) openTerm() {
	for l.core.State() == raft.Leader && l.ctx.Err() == nil {
		term := l.core.CurrentTerm()
		_, at, err := l.core.append(l.openingEntry())
		if err == nil && at.Term == term {
			l.setOpened(term)
			return
		}
		l.log.Warn("the first entry of this leader's term is not committed yet", "term", term, "error", err)
		l.WaitChange(l.ctx)
	}
}

// openingEntry encodes the opening entry of a term. If the cluster has no id yet, the entry founds the cluster.
func (l *Leadership) openingEntry() []byte {
	id := l.clusterID()
	var founding []byte
	if !id.Known() {
		id = peer.NewClusterID()
		founding = l.founding()
	}
	return slices.Concat([]byte{session.EntryOpening}, id[:], founding)
}

func (l *Leadership) setOpened(term uint64) {
	l.opened.Store(term)
	select {
	case <-l.gained:
	default:
	}
	l.gained <- term != 0
}

// broadcast wakes all callers of WaitChange.
func (l *Leadership) broadcast() {
	l.mu.Lock()
	close(l.changed)
	l.changed = make(chan struct{})
	l.mu.Unlock()
	l.onChange()
}
