// Package write brings records into the log, from any member, each at most once.
//
// It uses group commit. All writes of a node wait in one queue (queue.go), and one goroutine, the
// pump, takes them in batches. On the leader, a batch becomes an entry (leader.go), and the next
// one is taken when it is committed. So a single writer does not wait, and many share one fsync.
// A follower sends its batches to the leader (follower.go, wire.go). Package session recognizes
// a batch that is sent twice.
package write

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// Config is what a Writer needs.
type Config struct {
	Session    uint64 // random for each start
	Raft       *consensus.Raft
	Leadership *consensus.Leadership
	Machine    *machine.Machine
	Port       *peer.Port
	Timeout    time.Duration // of a forwarded batch

	// These limit the size of entries; see size.go.
	LogBytes    uint64
	MemoryLimit func() uint64 // in bytes; 0 = unknown

	// Encode is machine.StateMachine.EncodeEntry.
	Encode func(dst []byte, term uint64, waited time.Duration, records [][]byte) []byte

	Admit    func(Urgency) error         // refuses records on a leader whose disk is nearly full
	Urgency  func(record []byte) Urgency // classifies a record for Admit
	Throttle func()                      // may delay an entry
	Refusal  func() error                // is not nil while this node must not write, as after its removal
	Reroute  task.Signal                 // must be notified when the leader changes, or Refusal begins

	Tasks  *task.Group
	Logger *slog.Logger
	Tracer trace.Tracer // nil = writes are not traced
}

// Writer is the write path of one node. Its exported methods are safe for concurrent use.
type Writer struct {
	cfg     Config
	queue   *queue
	session *session.Session
	tracer  tracer

	entrySize peer.Window
	batchSize peer.Window // for the batches that this node forwards

	// Only the pump uses these.
	route         route
	scratch       [][]byte
	gatherSkips   int // entries until it gathers again
	gatherBackoff int // the last value of gatherSkips; 0 = the last gather succeeded
}

// New returns a Writer, which queues writes until Run.
func New(cfg Config) *Writer {
	return &Writer{
		cfg: cfg, queue: newQueue(), session: session.New(cfg.Session),
		tracer: tracer{cfg.Tracer, cfg.Machine},
	}
}

// Close refuses the writes that are queued, and all later ones.
func (w *Writer) Close() { w.queue.close() }

type lingerKey struct{}

// Linger returns a context for small records that are not urgent. Each waits up to d for a later record of this
// node, with which it shares an entry. No later record overtakes it.
func Linger(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, lingerKey{}, d)
}

// Propose appends rec to the log, from any node, and returns its result once
// this node has applied it. If the leader is lost, it tries the next one until ctx
// ends; rec takes effect at most once. The error is a *fault.Error: NoLeader and
// Overloaded mean that nothing was written, Timeout that the outcome is unknown. rec
// must not be changed afterwards.
func (w *Writer) Propose(ctx context.Context, rec []byte) ([]byte, error) {
	if len(rec) > MaxRecordBytes {
		return nil, fault.New(fault.PayloadTooLarge, "a record of %d bytes, at most %d are allowed",
			len(rec), MaxRecordBytes)
	}
	if err := w.cfg.Refusal(); err != nil {
		return nil, err
	}
	p := newProposal([][]byte{rec}, session.Ticket{})
	p.parents = w.tracer.parents(ctx)
	p.linger, _ = ctx.Value(lingerKey{}).(time.Duration)
	if err := w.queue.put(p); err != nil {
		return nil, err
	}
	if p.linger > 0 {
		defer time.AfterFunc(p.linger, w.queue.wake.Notify).Stop()
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		switch p.abandon() {
		case stateQueued:
			return nil, fault.New(fault.NoLeader, "no leader took the write in time")
		case stateTaken:
			return nil, errUnknown
		}
	}
	if p.outcome.err != nil {
		return nil, asFault(p.outcome.err)
	}
	return p.outcome.results[0], nil
}

// Run is the pump. It empties the queue until Config.Tasks ends.
func (w *Writer) Run() {
	for {
		select {
		case <-w.cfg.Tasks.Done():
			return
		case <-w.queue.wake:
		case <-w.cfg.Reroute:
		}
		for w.pumpOnce() {
			if w.cfg.Tasks.Err() != nil {
				return
			}
		}
	}
}

// pumpOnce takes one batch. It returns false if nothing waits or no leader is known.
func (w *Writer) pumpOnce() bool {
	if term, ok := w.cfg.Leadership.Leading(); ok {
		if !w.queue.due() {
			return false
		}
		taken := w.queue.take(w.entrySize.Bytes())
		if len(taken) == 0 {
			return false
		}
		began := time.Now()
		if b := w.commit(term, taken); b != nil {
			w.cfg.Tasks.Go(func() { w.forwardUntilDecided(b) })
		}
		took := time.Since(began)
		roundTrip := w.sizeEntries(taken, took)
		// Clients need longer for large records, and on a long link they lose more by missing an entry.
		w.gather(len(taken), max(gatherTime(len(taken), took), roundTrip/2))
		return true
	}
	w.queue.rejectForwarded()
	if err := w.cfg.Refusal(); err != nil {
		w.queue.reject(err)
		return false
	}
	leader, ok := w.cfg.Leadership.Remote()
	if !ok {
		return false
	}
	w.route.set(leader)
	return w.forward()
}

const (
	// longestGather limits the time of gather.
	longestGather = 10 * time.Millisecond
	// turnaround is about how long a busy node needs to answer a client and read its next request.
	turnaround = 80 * time.Microsecond
)

// gatherTime is how long gather waits at most after an entry: half as long as that took, or
// longer if there are so many clients that the node cannot answer them in this time.
func gatherTime(answered int, took time.Duration) time.Duration {
	return min(max(took/2, time.Duration(answered)*turnaround), 2*took, longestGather)
}

// gather gives clients that were just answered a moment to write again. Otherwise they would
// miss the next entry, and every entry would have the records of only a part of them. An entry
// costs as much processor time as dozens of records. gather does not wait for a single client.
// If it times out, because the clients are far away or write seldom, it backs off: it skips
// exponentially more entries.
func (w *Writer) gather(answered int, longest time.Duration) {
	const share, maxSkips = 7. / 8, 63
	if w.gatherSkips > 0 {
		w.gatherSkips--
		return
	}
	if !w.queue.setWakeThreshold(int(share * float64(answered+w.queue.len()))) {
		return
	}
	timer := time.NewTimer(longest)
	defer timer.Stop()
	select {
	case <-w.queue.wake:
		w.gatherBackoff = 0
	case <-timer.C:
		w.gatherBackoff = min(2*w.gatherBackoff+1, maxSkips)
		w.gatherSkips = w.gatherBackoff
	case <-w.cfg.Tasks.Done():
	}
	w.queue.setWakeThreshold(0)
}

// split separates the records of this node's clients from batches of followers.
func split(taken []*proposal) (own, forwarded []*proposal) {
	for _, p := range taken {
		if p.forwarded() {
			forwarded = append(forwarded, p)
		} else {
			own = append(own, p)
		}
	}
	return own, forwarded
}

// batch is a number of records of this node's clients that share a ticket.
type batch struct {
	seq                  uint64 // in this node's session, open until the batch is answered or abandoned
	own                  []*proposal
	records              [][]byte
	outcomeUnknown       bool // it may have been written
	retryDespiteFullDisk bool // it may have been written, and a leader has since refused it for lack of space
}

func (w *Writer) newBatch(own []*proposal) *batch {
	b := &batch{seq: w.session.Begin(), own: own, records: make([][]byte, 0, len(own))}
	for _, p := range own {
		b.records = append(b.records, p.records...)
	}
	return b
}

// awaited reports whether a client still waits for b.
func (b *batch) awaited() bool {
	return slices.ContainsFunc(b.own, func(p *proposal) bool { return p.state.Load() != stateAbandoned })
}

// finish answers b with an error. It must not be sent again.
func (w *Writer) finish(b *batch, err error) {
	w.session.End(b.seq)
	finishAll(b.own, outcome{err: err})
}
