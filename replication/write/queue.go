package write

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/session"
)

// Limits of the queue.
const (
	maxWaitingBytes     = 64 << 20
	maxWaitingProposals = 16384
)

// MaxRecordBytes is the largest record that Propose accepts. The log store has a limit of
// 64 MiB for an entry.
const MaxRecordBytes = 32 << 20

// The states of a proposal.
const (
	stateQueued    int32 = iota
	stateTaken           // on its way to the log: the outcome is unknown until it is resolved
	stateResolved        // the outcome is known, and will not change
	stateAbandoned       // its client no longer waits
)

// proposal is what waits in the queue: a record of a client, or a batch with a ticket from
// a follower. Such a batch is only committed here, and never sent to another leader.
type proposal struct {
	records [][]byte
	bytes   int
	arrived time.Time     // in the queue
	linger  time.Duration // how long it waits for another proposal; see Linger
	ticket  session.Ticket
	forwardOptions
	state   atomic.Int32
	done    chan struct{} // closed when the client may be answered
	outcome outcome       // readable once resolved
}

// forwardOptions are what a follower sends with a batch in addition to its content.
type forwardOptions struct {
	parents   *traceParents // nil = not traced
	undecided bool          // an earlier attempt may take effect, so a refusal is no answer
}

func newProposal(records [][]byte, t session.Ticket) *proposal {
	p := &proposal{records: records, ticket: t, done: make(chan struct{})}
	for _, rec := range records {
		p.bytes += len(rec)
	}
	return p
}

// forwarded reports whether p is a batch that a follower has sent.
func (p *proposal) forwarded() bool { return p.ticket.Seq != 0 }

// abandon is called when the client stops waiting. It returns the previous state: if that is
// queued, nothing will be written; if taken, the outcome is unknown; if resolved, it is set.
func (p *proposal) abandon() int32 {
	for {
		state := p.state.Load()
		if state == stateResolved || p.state.CompareAndSwap(state, stateAbandoned) {
			return state
		}
	}
}

// resolve sets the outcome of a proposal that was taken. The client waits for done, unless
// its time is up.
func (p *proposal) resolve(o outcome) {
	p.outcome = o
	p.state.Store(stateResolved)
}

func (p *proposal) finish(o outcome) {
	p.resolve(o)
	close(p.done)
}

// queue holds proposals until the pump takes them.
type queue struct {
	mu     sync.Mutex
	items  []*proposal
	bytes  int
	closed bool
	wakeAt int         // put notifies wake only from so many items on
	wake   task.Signal // notified when there may be something to take
}

func newQueue() *queue { return &queue{wake: task.NewSignal()} }

// put appends p, unless too much waits already.
func (q *queue) put(p *proposal) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return errStopping
	}
	if len(q.items) >= maxWaitingProposals || (len(q.items) > 0 && q.bytes+p.bytes > maxWaitingBytes) {
		return fault.New(fault.Overloaded, "too many writes are waiting on this node")
	}
	p.arrived = time.Now()
	q.items = append(q.items, p)
	q.bytes += p.bytes
	if len(q.items) >= q.wakeAt && p.linger == 0 {
		q.wake.Notify()
	}
	return nil
}

// len returns how many proposals wait.
func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// setWakeThreshold reports whether fewer than n proposals wait. If so, put notifies wake only
// once there are n, until the next call.
func (q *queue) setWakeThreshold(n int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) >= n {
		q.wakeAt = 0
		return false
	}
	q.wakeAt = n
	select {
	case <-q.wake: // drop an earlier notification
	default:
	}
	return true
}

// due reports whether there is something to take.
func (q *queue) due() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	isDue := func(p *proposal) bool { return p.linger == 0 || time.Since(p.arrived) >= p.linger }
	return slices.ContainsFunc(q.items, isDue)
}

// Proposals of up to smallBytes may overtake larger proposals, with at most overtakingBytes in one batch.
const (
	smallBytes      = 16 << 10
	overtakingBytes = 64 << 10
)

// take removes the proposals for one batch, and marks them taken. Abandoned proposals are dropped. It takes up to
// limit bytes from the front, and at least one proposal, so none starves. If a large proposal is next, small
// proposals behind it are added. That is allowed because proposals that wait together are concurrent.
func (q *queue) take(limit int) []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	var batch, overtaken []*proposal
	bytes, records, n := 0, 0, 0
	for _, p := range q.items {
		fits := len(batch) == 0 || bytes+p.bytes <= limit && records+len(p.records) <= session.MaxRecords
		small := p.bytes <= smallBytes
		if small && !fits {
			break
		}
		n++
		if !small && (!fits || len(overtaken) > 0) {
			if len(overtaken) == 0 {
				limit = bytes + overtakingBytes
			}
			overtaken = append(overtaken, p)
			continue
		}
		q.bytes -= p.bytes
		if !p.state.CompareAndSwap(stateQueued, stateTaken) {
			continue
		}
		batch = append(batch, p)
		bytes += p.bytes
		records += len(p.records)
	}
	n -= len(overtaken)
	copy(q.items[n:], overtaken)
	clear(q.items[:n])
	q.items = q.items[n:]
	if len(q.items) == 0 {
		q.items = nil // free the array
	} else {
		q.wake.Notify()
	}
	return batch
}

// requeue puts proposals that were not written back to the front.
func (q *queue) requeue(batch []*proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := make([]*proposal, 0, len(batch)+len(q.items))
	for _, p := range batch {
		if !p.state.CompareAndSwap(stateTaken, stateQueued) {
			continue // its client no longer waits
		}
		q.bytes += p.bytes
		items = append(items, p)
	}
	q.items = append(items, q.items...)
	if q.closed {
		q.rejectAll(errStopping)
		return
	}
	q.wake.Notify()
}

// rejectForwarded refuses the batches of followers: this node does not lead.
func (q *queue) rejectForwarded() {
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := q.items[:0]
	for _, p := range q.items {
		if !p.forwarded() {
			kept = append(kept, p)
			continue
		}
		q.bytes -= p.bytes
		if p.state.CompareAndSwap(stateQueued, stateTaken) {
			p.finish(outcome{err: consensus.ErrNotLeader})
		}
	}
	clear(q.items[len(kept):])
	q.items = kept
}

// close refuses what waits and everything after.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.reject(errStopping)
}

// reject refuses what waits.
func (q *queue) reject(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.rejectAll(err)
}

// rejectAll is reject with mu held.
func (q *queue) rejectAll(err error) {
	for _, p := range q.items {
		if p.state.CompareAndSwap(stateQueued, stateTaken) {
			p.finish(outcome{err: err})
		}
	}
	q.items, q.bytes = nil, 0
}
