// Package write appends records to the log from any member, each at most once.
//
// It uses group commit. All writes of a node wait in one queue (queue.go), and one goroutine, which runs
// Writer.Run, takes them in batches. On the leader, a batch becomes a log entry (leader.go), and the next batch is
// taken when that entry is committed. So a single writer does not wait, and concurrent writers share one fsync. A
// follower sends its batches to the leader (follower.go, wire.go). Package session recognizes a batch that is sent
// twice. size.go decides how large a batch may be, and interlude.go when small writes get an entry of their own.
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

// Config holds the settings and dependencies of a Writer.
type Config struct {
	Session    uint64 // the session id for tickets, chosen randomly at each start
	Raft       *consensus.Raft
	Leadership *consensus.Leadership
	Machine    *machine.Machine
	Port       *peer.Port
	Timeout    time.Duration // how long a batch is forwarded and retried

	// LogBytes is the size limit of the log. It also limits the size of entries; see size.go.
	LogBytes uint64
	// MemoryLimit returns the process's memory limit in bytes, or 0 if it is unknown. It also limits the
	// size of entries.
	MemoryLimit func() uint64

	// Encode encodes records as a log entry; see machine.StateMachine.EncodeEntry.
	Encode func(dst []byte, term uint64, waited time.Duration, records [][]byte) []byte

	Admit     func(Urgency) error          // refuses records on a leader whose disk is nearly full
	AwaitRoom func(urgency func() Urgency) // see replication.Disk.AwaitRoom; may be nil
	Urgency   func(record []byte) Urgency  // classifies a record for Admit
	Throttle  func(bytes int)              // called with the size of each entry; may block to slow writes down
	Refusal   func() error                 // returns an error while this node must not accept writes
	Reroute   task.Signal                  // must be notified when the leader changes or Refusal starts to fail

	Tasks  *task.Group
	Logger *slog.Logger
	Tracer trace.Tracer // nil disables tracing
}

// Writer is the write path of one node. Its exported methods are safe for concurrent use.
type Writer struct {
	cfg     Config
	queue   *queue
	session *session.Session
	tracer  tracer

	entrySize peer.Window // the size limit for entries that follows from the round trip
	quickSize peer.Window // the size limit for entries that follows from quickEntryTime
	batchSize peer.Window // the size limit for the batches that this node forwards

	// The following fields are used only by the goroutine of Run.
	route         route
	scratch       [][]byte
	interludes    interludes
	gatherSkips   int // the number of entries for which gather is still skipped
	gatherBackoff int // the value to which gatherSkips was last set; 0 if the last gather succeeded
}

// New returns a Writer. Writes stay queued until Run is called.
func New(cfg Config) *Writer {
	return &Writer{
		cfg: cfg, queue: newQueue(), session: session.New(cfg.Session),
		tracer: tracer{cfg.Tracer, cfg.Machine},
	}
}

// Close fails all queued writes, and refuses new writes.
func (w *Writer) Close() { w.queue.close() }

type lingerKey struct{}

// Linger returns a context for proposing small records that are not urgent. Such a record waits up to d for
// another record from this node, so that both share one log entry. Later records never overtake it.
func Linger(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, lingerKey{}, d)
}

// Propose appends rec to the log, from any node, and returns its result once this node has applied it. If the
// leader is lost, Propose retries with the next leader until ctx ends; rec takes effect at most once. The error is
// a *fault.Error: NoLeader and Overloaded mean that nothing was written, and Timeout means that the outcome is
// unknown. rec must not be changed afterwards.
func (w *Writer) Propose(ctx context.Context, rec []byte) ([]byte, error) {
	if len(rec) > MaxRecordBytes {
		return nil, fault.New(fault.PayloadTooLarge, "the record has %d bytes, at most %d are allowed",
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

// Run takes batches from the queue and commits or forwards them, until Config.Tasks ends.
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

// pumpOnce commits or forwards one batch. It returns false if no proposal is waiting or no leader is known.
func (w *Writer) pumpOnce() bool {
	if term, ok := w.cfg.Leadership.Leading(); ok {
		return w.queue.due() && (w.commitInterlude(term) || w.commitNext(term))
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

// commitNext commits the next entry. It returns false if no proposal is waiting.
func (w *Writer) commitNext(term uint64) bool {
	taken := w.queue.take(w.entryBytes())
	if len(taken) == 0 {
		return false
	}
	took := w.commitTimed(term, taken)
	roundTrip := w.sizeEntries(taken, took)
	w.interludes.afterEntry(sizeOf(taken), took, roundTrip)
	// After a large entry, wait for up to half a round trip for the clients' next writes. Clients need longer
	// to send large records, and on a high-latency link a write that misses the next entry is delayed for
	// longer.
	w.gather(len(taken), max(gatherTime(len(taken), took), roundTrip/2))
	return true
}

// commitInterlude commits the small proposals as an entry of their own if that is due, and reports whether it was.
func (w *Writer) commitInterlude(term uint64) bool {
	if !w.interludes.allowed {
		return false
	}
	taken := w.queue.takeSmall()
	if len(taken) == 0 {
		return false
	}
	w.interludes.afterInterlude(w.commitTimed(term, taken))
	return true
}

// commitTimed commits the proposals as one entry, and returns how long that took. If the outcome is unknown, it sends
// the proposals of this node's clients to the next leader in the background.
func (w *Writer) commitTimed(term uint64, taken []*proposal) time.Duration {
	began := time.Now()
	if b := w.commit(term, taken); b != nil {
		w.cfg.Tasks.Go(func() { w.forwardUntilDecided(b) })
	}
	return time.Since(began)
}

const (
	// longestGather is the upper bound of gatherTime.
	longestGather = 10 * time.Millisecond
	// turnaround is about how long a busy node needs to answer a client and read its next request.
	turnaround = 80 * time.Microsecond
)

// gatherTime returns how long gather may wait after committing an entry. answered is the number of
// proposals in the entry, and took is the duration of the commit. The result is normally half of took, but
// longer if the node needs more time to answer that many clients.
func gatherTime(answered int, took time.Duration) time.Duration {
	return min(max(took/2, time.Duration(answered)*turnaround), 2*took, longestGather)
}

// gather delays the next entry until most of the clients that were just answered have written again. answered is
// the number of proposals in the last entry, and longest limits the delay. Without the delay, these clients would
// miss the next entry, and each entry would serve only some of the clients. That would be wasteful, because an
// entry costs as much processor time as dozens of records.
//
// gather does not wait if there is only one client, or if the next entry is already full. If it times out, because
// the clients are far away or seldom write, it is skipped for an exponentially growing number of entries.
func (w *Writer) gather(answered int, longest time.Duration) {
	const share, maxSkips = 7. / 8, 63
	if w.gatherSkips > 0 {
		w.gatherSkips--
		return
	}
	if w.queue.size() >= w.entryBytes() || !w.queue.setWakeThreshold(int(share*float64(answered+w.queue.len()))) {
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

// batch is a group of records from this node's clients that are sent together. The batch has a unique id, called
// its ticket, by which the leader recognizes a retry.
type batch struct {
	seq                  uint64 // the batch's sequence number in this node's session
	own                  []*proposal
	records              [][]byte
	outcomeUnknown       bool // whether an earlier attempt may have written the batch
	retryDespiteFullDisk bool // whether a leader refused the batch for lack of space while its outcome was unknown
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

// finish fails all proposals of b with err. The batch must not be sent again.
func (w *Writer) finish(b *batch, err error) {
	w.session.End(b.seq)
	finishAll(b.own, outcome{err: err})
}
