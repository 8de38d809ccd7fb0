package sqlite

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/readergap"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// maxLaneResults is the total size of the results that a lane retains for clients that retry a request.
	maxLaneResults = 2 * maxReturnedBytes
	// LongStep is the duration above which SQL counts as slow. Slow SQL should run in the background, so
	// that it does not delay the following log entries.
	LongStep = 20 * time.Millisecond
)

// ErrLaneClosed is returned by a lane whose transaction has ended or has moved to another lane.
var ErrLaneClosed = errors.New("sqlite: the lane is closed")

// errAborted is the result of every step that follows a step which has rolled the transaction back.
var errAborted = fault.New(fault.TransactionEnded, "an earlier statement has rolled the transaction back")

// Step is one operation of a transaction, such as a write or a savepoint, together with all inputs that its
// result depends on.
type Step struct {
	Op     record.SQLStepOp // StepExec, a savepoint operation, or StepCheck
	Exec   []byte           // an encoded record.SQLExec
	Depth  uint64           // the number of enclosing savepoints, for savepoint operations
	Format uint64           // the record format under which the step runs
	Time   int64            // the store's time in Unix ms

	// Seed and Secret determine the step's random numbers. Salt is the fresh input from which the secret was derived,
	// and has no other effect.
	Seed         uint64
	Secret, Salt record.Secret

	// Limits determines how much the step may cost before it is stopped (see Excess). It has no other
	// effect on the result.
	Limits record.SQLLimits
}

// Lane runs the steps of one transaction on the writing connection, in a background goroutine, so that they
// do not block apply. The results depend only on the committed database and the steps. They are therefore
// the same on every node, no matter when the node runs them, unless a step exceeds a cost limit (see
// Excess). The exported methods are safe for concurrent use.
type Lane struct {
	slowRequest bool // true for a single request that is too slow for apply; false for a client's transaction
	approved    bool // true if the steps run without cost limits

	readers       *Queries
	wal           *WAL            // nil until the lane is started
	ctx           context.Context // canceled when the lane is closed
	cancel        context.CancelFunc
	queries       context.Context // the context of queries; canceled as soon as a commit begins
	cancelQueries context.CancelFunc
	session       chan *session // holds the session while neither a step nor a query uses it
	done          chan struct{} // closed when the goroutine exits; nil until it is started

	// fileFailed is set after an I/O error, which stops the node at once. Other failures stop the node only
	// at the entry that ends the transaction, so that every replay of the log stops at the same entry.
	fileFailed atomic.Bool
	awaitsRoom atomic.Bool // see Progress.AwaitsRoom

	mu       sync.Mutex // guards the fields below
	steps    []Step
	outcomes []Outcome
	evicted  int // the number of leading outcomes whose Result was evicted
	bytes    int // the total size of the retained results
	took     time.Duration
	failed   *FailedStep
	err      error         // a local failure, or ErrLaneClosed
	changed  chan struct{} // closed and replaced after each change
}

// Outcome is the result of a step.
type Outcome struct {
	Result []byte     // an encoded record.Result, or nil if it was evicted
	Types  [][]string // declared types of the columns of each statement, which Result omits
	Ended  bool       // the transaction is rolled back
	Excess *Excess    // set if this step or an earlier step has exceeded a limit on this node

	fault     *fault.Error       // the fault in Result, or nil
	changes   *record.SQLChanges // the changed rows; set only if Lane.slowRequest is true
	needed    bool               // true if apply will read Result, so that it must not be evicted
	unchecked bool               // foreign keys were off, so the commit may have to read tables
}

// Excess describes the step at which a Lane has exceeded a cost limit on this node. Another node may stay
// within the limit, because costs differ between nodes. The request is therefore not refused until a record
// in the log says so. An Excess is immutable.
type Excess struct {
	Step   uint64 // the zero-based index of the step
	Op     record.SQLStepOp
	Result record.Result // the result that refuses the step for exceeding the limit
}

// FailedStep describes the step whose failure has rolled a transaction back. It is immutable.
type FailedStep struct {
	Number uint64 // counted from 1
	Op     record.SQLStepOp
	Fault  *fault.Error
}

func newLane(readers *Queries, steps []Step) *Lane {
	l := &Lane{
		readers: readers, steps: slices.Clone(steps),
		session: make(chan *session, 1), changed: make(chan struct{}),
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.queries, l.cancelQueries = context.WithCancel(l.ctx)
	return l
}

// Add appends a step.
func (l *Lane) Add(step Step) { l.update(func() { l.steps = append(l.steps, step) }) }

func (l *Lane) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	close(l.changed)
	l.changed = make(chan struct{})
}

// await waits until ready returns true. ready is called with mu held.
func (l *Lane) await(ctx context.Context, ready func() bool) error {
	for {
		l.mu.Lock()
		ok, err, changed := ready(), l.err, l.changed
		l.mu.Unlock()
		if ok {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Outcome waits until the given step, counted from 1, has run, and returns its outcome. The error is
// ctx.Err(), ErrLaneClosed, or a local failure.
func (l *Lane) Outcome(ctx context.Context, step uint64) (o Outcome, err error) {
	err = l.await(ctx, func() bool {
		if step > uint64(len(l.outcomes)) {
			return false
		}
		o = l.outcomes[step-1]
		return true
	})
	return o, err
}

// Progress describes how far a lane has run its steps.
type Progress struct {
	Done       int           // number of steps that have run
	Busy       bool          // there are steps to run
	AwaitsRoom bool          // true if Busy is, and the Lane has had to wait for disk space
	Unchecked  bool          // true if foreign keys must be checked with a record.StepCheck before the commit
	Took       time.Duration // the total running time of the steps so far
	Excess     *Excess       // nil unless a step has exceeded a cost limit
	Failed     *FailedStep   // nil unless a step has rolled the transaction back, as every Excess does
	Changed    <-chan struct{}
}

// Progress returns the current state.
func (l *Lane) Progress() Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.outcomes)
	var last Outcome
	if n > 0 {
		last = l.outcomes[n-1]
	}
	return Progress{
		Done:       n,
		Busy:       n < len(l.steps) && l.err == nil,
		AwaitsRoom: n < len(l.steps) && l.err == nil && l.awaitsRoom.Load(),
		Unchecked:  last.unchecked,
		Excess:     last.Excess,
		Failed:     l.failed,
		Took:       l.took,
		Changed:    l.changed,
	}
}

// Wait blocks until all steps have run. It returns the same errors as Outcome.
func (l *Lane) Wait(ctx context.Context) error {
	return l.await(ctx, func() bool { return len(l.outcomes) == len(l.steps) })
}

// Query waits for all steps, and then runs a read-only statement that sees their changes. It returns the
// same errors as Reader.Query and Outcome.
func (l *Lane) Query(ctx context.Context, q *Query) (record.SQLResult, error) {
	if err := l.Wait(ctx); err != nil {
		return record.SQLResult{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.queries, cancel)()
	var res record.SQLResult
	var err error
	select {
	case s := <-l.session:
		if err = l.queries.Err(); err == nil { // No query may start once finish has been called.
			res, err = s.query(ctx, l.readers, q, l.fail)
		}
		l.session <- s
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil && l.queries.Err() != nil {
		err = ErrLaneClosed
	}
	return res, err
}

func (l *Lane) fail(err error) {
	l.update(func() {
		if l.err == nil {
			l.err = err
		}
	})
}

// failure returns the error with which this machine has failed during a step or query. It returns
// ErrLaneClosed for a Lane that was closed, and nil for a working Lane.
func (l *Lane) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// start starts the goroutine, which takes w over.
func (l *Lane) start(w *writer, k *WAL) {
	s := new(session)
	s.begin(w, l)
	l.wal, l.done = k, make(chan struct{})
	go func() {
		defer close(l.done)
		// The WAL cannot restart within a transaction, so a reader gap for which queries are waiting comes first. A
		// commit or a rollback ends this wait, because apply then waits for the Lane.
		k.gaps.Await(l.queries, func(stage readergap.State) bool { return !stage.HoldsQueries || stage.Clear })
		if err := s.w.maintain(k.useGap); err != nil {
			l.update(func() { l.err = err }) // The writer is unusable, even if the Lane is already closed.
			l.fileFailed.Store(true)
			s.ended = true
		}
		defer k.gaps.Leave(k.gaps.Enter(l.ctx, readergap.Lane))
		l.session <- s
		l.fail(recovering(l.runAll))
	}()
}

func (l *Lane) runAll() (err error) {
	for n := 0; err == nil; n++ {
		err = l.run(n)
	}
	return err
}

// run waits for the step at index n, and runs it.
func (l *Lane) run(n int) error {
	err := l.await(l.ctx, func() bool { return n < len(l.steps) && l.err == nil })
	if err != nil {
		return err
	}
	s := <-l.session
	defer func() { l.session <- s }()
	if err := l.failure(); err != nil { // A query may have broken the connection in the meantime.
		return err
	}
	began := time.Now()
	o, err := l.runStep(s, n)
	if err == nil && o.Excess.LacksRoom() && s.guard.shouldStartOver() {
		o, err = l.startOver(s, n)
	}
	if err != nil {
		l.fail(err)
		l.fileFailed.Store(s.w.c.host.IOErr != nil)
	}
	s.w.reportRefusal(&o)
	l.update(func() {
		l.took += time.Since(began)
		// Discard the outcome if the lane has failed or was closed, because the step may have been
		// interrupted.
		if l.err == nil {
			l.keep(o)
		}
	})
	return err
}

// step returns the step at index n.
func (l *Lane) step(n int) Step {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.steps[n]
}

// runStep runs the step at index n.
func (l *Lane) runStep(s *session, n int) (Outcome, error) {
	step, began := l.step(n), time.Now()
	return s.guarded(&step, func() (Outcome, error) {
		o, err := s.run(&step)
		if err == nil && !o.Ended && (time.Since(began) > LongStep || s.guard.hasUnseenGrowth() || s.guard.mayOverflowVolume()) {
			s.guard.spilledPages = s.w.growth.pages()
			err = s.w.spill()
		}
		return o, err
	})
}

// startOver handles a lack of disk space at the step with index n. The WAL cannot restart within a transaction, so
// startOver ends the transaction, empties the WAL, and runs the steps up to n again. It returns the outcome of that step, or
// the refusal of an earlier step that exceeds a limit this time.
func (l *Lane) startOver(s *session, n int) (o Outcome, err error) {
	l.awaitsRoom.Store(true)
	if err := s.end(false); err != nil {
		return o, err
	}
	s.begin(s.w, l)
	s.guard.startedOver = true
	err = l.wal.drain(l.queries, s.w)
	for i := 0; i <= n && err == nil && o.Excess == nil && l.ctx.Err() == nil; i++ {
		o, err = l.runStep(s, i)
	}
	return o, err
}

// keep stores o, and evicts the oldest results while their total size exceeds maxLaneResults. It is called
// with mu held.
func (l *Lane) keep(o Outcome) {
	if n := len(l.outcomes); o.Ended && l.failed == nil {
		l.failed = &FailedStep{Number: uint64(n + 1), Op: l.steps[n].Op, Fault: o.fault}
	}
	l.outcomes = append(l.outcomes, o)
	l.bytes += len(o.Result)
	for ; l.bytes > maxLaneResults && l.evicted < len(l.outcomes)-1 && !o.needed; l.evicted++ {
		l.bytes -= len(l.outcomes[l.evicted].Result)
		l.outcomes[l.evicted].Result, l.outcomes[l.evicted].Types = nil, nil
	}
}

// finish cancels the queries of a started lane and waits until the lane is idle, so that a later call of
// close has nothing to interrupt. It waits both for pending steps and for steps that are being repeated
// because a query broke the connection. It returns the cause of ctx if that is done first.
func (l *Lane) finish(ctx context.Context) error {
	l.cancelQueries()
	// Other errors of Wait are ignored here, because the caller gets them from l.failure.
	if l.Wait(ctx) != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	l.session <- <-l.session
	return nil
}

// close interrupts any running step or query, and stops the goroutine. It returns the session, or nil if
// the lane was never started.
func (l *Lane) close() *session {
	l.fail(ErrLaneClosed)
	l.cancel()
	if l.done == nil {
		return nil
	}
	<-l.done
	return <-l.session
}
