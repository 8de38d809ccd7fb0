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
	stateTaken           // The proposal is on its way to the log, and its outcome is not known yet.
	stateResolved        // The outcome is known and will not change.
	stateAbandoned       // The client has stopped waiting.
)

// A proposal is an item in the write queue: either one record from a local client, or a batch that a
// follower has forwarded with its ticket. A forwarded batch is committed by this node or refused, but never
// forwarded again.
type proposal struct {
	records [][]byte
	bytes   int
	arrived time.Time     // when the proposal was queued
	linger  time.Duration // how long the proposal may wait to share an entry with another; see Linger
	ticket  session.Ticket
	forwardOptions
	state   atomic.Int32
	done    chan struct{} // closed when the client may be answered
	outcome outcome       // valid once state is stateResolved
}

// forwardOptions are what a follower sends with a batch in addition to its content.
type forwardOptions struct {
	parents   *traceParents // the parent spans; nil if the batch is not traced
	undecided bool          // whether an earlier attempt may still take effect, even if this attempt is refused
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

// abandon is called when the client stops waiting, and returns the previous state of p. If that state is
// stateQueued, nothing will be written. If it is stateTaken, the outcome is unknown. If it is stateResolved,
// p.outcome is valid.
func (p *proposal) abandon() int32 {
	for {
		state := p.state.Load()
		if state == stateResolved || p.state.CompareAndSwap(state, stateAbandoned) {
			return state
		}
	}
}

// resolve sets the outcome of a proposal that was taken from the queue, without waking the client. The
// client reads the outcome when p.done is closed or its own deadline expires.
func (p *proposal) resolve(o outcome) {
	p.outcome = o
	p.state.Store(stateResolved)
}

func (p *proposal) finish(o outcome) {
	p.resolve(o)
	close(p.done)
}

// queue holds proposals until Writer.Run takes them.
type queue struct {
	mu     sync.Mutex
	items  []*proposal
	bytes  int
	closed bool
	wakeAt int         // the minimum number of items at which queue.put notifies queue.wake
	wake   task.Signal // notified when there may be something to take
}

func newQueue() *queue { return &queue{wake: task.NewSignal()} }

// put appends p to the queue. It fails if the queue is full or closed.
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

// size returns how many bytes wait.
func (q *queue) size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}

// setWakeThreshold reports whether fewer than n proposals are queued. If so, put does not notify q.wake
// until the queue holds n proposals. The threshold applies until the next call.
func (q *queue) setWakeThreshold(n int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) >= n {
		q.wakeAt = 0
		return false
	}
	q.wakeAt = n
	select {
	case <-q.wake: // Drop an earlier notification.
	default:
	}
	return true
}

// due reports whether a queued proposal should be written now. That is true of every proposal except those that may
// still wait to share a log entry with a later proposal; see Linger.
func (q *queue) due() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	isDue := func(p *proposal) bool { return p.linger == 0 || time.Since(p.arrived) >= p.linger }
	return slices.ContainsFunc(q.items, isDue)
}

// Proposals may overtake a large proposal that has to wait for the next batch. overtakingBytes limits their total size
// in one batch. Proposals of up to smallBytes have such an allowance of their own, so that no others displace them.
const (
	smallBytes      = 16 << 10
	overtakingBytes = 64 << 10
)

// take removes the proposals for one batch from the queue and marks them as taken. Abandoned proposals are dropped.
// It takes up to limit bytes from the front, but always at least one proposal, so that none starves. Small
// proposals may overtake a large proposal that does not fit. The reordering is safe because proposals that are
// queued at the same time are concurrent writes, whose order no client can rely on.
func (q *queue) take(limit int) []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	var batch, overtaken []*proposal
	bytes, records, n := 0, 0, 0
	allowance := 0 // what is left of overtakingBytes for the proposals that are not small
	for _, p := range q.items {
		fewRecords := records+len(p.records) <= session.MaxRecords
		fits := len(batch) == 0 || bytes+p.bytes <= limit && fewRecords
		small := p.bytes <= smallBytes
		if small && !fits {
			break
		}
		n++
		switch {
		case small || fits && len(overtaken) == 0:
		case p.bytes <= allowance && fewRecords:
			allowance -= p.bytes
			limit += p.bytes
		default:
			if len(overtaken) == 0 {
				limit, allowance = bytes+overtakingBytes, overtakingBytes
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
		q.items = nil // Release the backing array.
	} else {
		q.wake.Notify()
	}
	return batch
}

// takeSmall is like take, but takes only the oldest small proposals, up to overtakingBytes. It takes none unless the
// proposals that are not small would make a large entry.
func (q *queue) takeSmall() (batch []*proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	others := 0
	for _, p := range q.items {
		if p.bytes > smallBytes {
			others += p.bytes
		}
	}
	if others <= largeBytes {
		return nil
	}
	kept, bytes, records := q.items[:0], 0, 0
	for _, p := range q.items {
		if p.bytes <= smallBytes {
			bytes += p.bytes
			records += len(p.records)
		}
		if p.bytes > smallBytes || bytes > overtakingBytes || records > session.MaxRecords {
			kept = append(kept, p)
			continue
		}
		q.bytes -= p.bytes
		if p.state.CompareAndSwap(stateQueued, stateTaken) {
			batch = append(batch, p)
		}
	}
	clear(q.items[len(kept):])
	q.items = kept
	return batch
}

// requeue returns proposals that were not written to the front of the queue.
func (q *queue) requeue(batch []*proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := make([]*proposal, 0, len(batch)+len(q.items))
	for _, p := range batch {
		if !p.state.CompareAndSwap(stateTaken, stateQueued) {
			continue // The client has stopped waiting.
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

// rejectForwarded fails all queued batches from followers. It is called when this node is not the leader.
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

// close fails all queued proposals, and makes later calls of put fail.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.reject(errStopping)
}

// reject fails all queued proposals with err.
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
