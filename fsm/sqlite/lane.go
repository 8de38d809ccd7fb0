package sqlite

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// maxLaneResults is how many bytes of results a lane keeps for clients that ask again.
	maxLaneResults = 4 * maxRowBytes
	// LongStep is the duration from which the work of a lane is worth waiting for outside apply.
	LongStep = 20 * time.Millisecond
)

// ErrLaneClosed is returned by a lane whose transaction has ended or has moved to another lane.
var ErrLaneClosed = errors.New("sqlite: the lane is closed")

// errAborted answers the steps after the one that has ended a transaction.
var errAborted = fault.New(fault.TransactionEnded, "an earlier statement has rolled the transaction back")

// Step is a part of a transaction, with everything that its result depends on.
type Step struct {
	Op     record.SQLStepOp // at most record.StepCheck
	Exec   []byte           // an encoded record.SQLExec
	Depth  uint64           // of a savepoint: how many enclose it
	Format uint64           // whose rules apply
	Time   int64            // the store's time in Unix ms
	Seed   uint64           // of its random numbers

	Limits record.SQLLimits // the limits decide only whether there is an Excess
}

// Lane runs the steps of one transaction on the writing connection, on a goroutine beside apply.
// Their results depend only on the committed database and the steps, so they are the same on every
// node, whenever it runs them, unless there is an Excess. Its exported methods are safe for concurrent use.
type Lane struct {
	slowRequest bool // its steps are the records of one request, not those of a client's transaction
	approved    bool // its steps run without limits on their cost

	readers *readers
	ctx     context.Context // ends with the lane
	cancel  context.CancelFunc
	queries context.Context // ends earlier, at a commit
	noMore  context.CancelFunc
	session chan *session // holds the session while neither a step nor a query uses it
	done    chan struct{} // closed when the goroutine has ended; nil = it was not started

	// fileFailed is set after a failure of a file, which stops the node at once. Other failures stop
	// it at the entry that ends the transaction, which is the same in each replay of the log.
	fileFailed atomic.Bool

	mu       sync.Mutex // guards the fields below
	steps    []Step
	outcomes []Outcome
	evicted  int // number of outcomes without a result
	bytes    int // of the other results
	took     time.Duration
	err      error         // a local failure, or ErrLaneClosed
	changed  chan struct{} // closed and replaced after each change
}

// Outcome is the result of a step.
type Outcome struct {
	Result []byte     // an encoded record.Result; nil = it is no longer kept
	Types  [][]string // declared types of the columns of each statement, which Result omits
	Ended  bool       // the transaction is rolled back
	Excess *Excess    // set if this step or an earlier step has exceeded a limit on this node

	changes   *record.SQLChanges // only for the steps of a slow request
	needed    bool               // apply will read Result, which is that of a slow request
	unchecked bool               // foreign keys were off, so the commit must check all tables
}

// Excess describes the step at which a lane has exceeded a limit on its cost. Another node may not have reached
// that limit, so only the log can turn it into a result. An Excess is immutable.
type Excess struct {
	Step   uint64 // how many steps precede it
	Op     record.SQLStepOp
	Result record.Result // the refusal
}

func newLane(readers *readers, steps []Step) *Lane {
	l := &Lane{
		readers: readers, steps: slices.Clone(steps),
		session: make(chan *session, 1), changed: make(chan struct{}),
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.queries, l.noMore = context.WithCancel(l.ctx)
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

// Outcome waits for the step with this number, counted from 1. An error is that of ctx,
// ErrLaneClosed, or a local failure.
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

// Progress describes a lane.
type Progress struct {
	Done      int           // number of steps that have run
	Busy      bool          // there are steps to run
	Unchecked bool          // the commit needs a record.StepCheck of all tables
	Took      time.Duration // of all steps so far
	Excess    *Excess       // nil while all steps have kept the limits
	Changed   <-chan struct{}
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
		Done:      n,
		Busy:      n < len(l.steps) && l.err == nil,
		Unchecked: last.unchecked,
		Excess:    last.Excess,
		Took:      l.took,
		Changed:   l.changed,
	}
}

// Wait waits until all steps have run. Its errors are those of Outcome.
func (l *Lane) Wait(ctx context.Context) error {
	return l.await(ctx, func() bool { return len(l.outcomes) == len(l.steps) })
}

// Query runs a read-only statement after all steps, and sees their changes. Its errors are those
// of Reader.Query and Outcome.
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
		if err = l.queries.Err(); err == nil { // see finish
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

// failure returns the local failure of a step or query, if any.
func (l *Lane) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// start starts the goroutine.
func (l *Lane) start(s *session) {
	l.session <- s
	l.done = make(chan struct{})
	go func() {
		defer close(l.done)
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
	var step Step
	err := l.await(l.ctx, func() bool {
		if n == len(l.steps) || l.err != nil {
			return false
		}
		step = l.steps[n]
		return true
	})
	if err != nil {
		return err
	}
	s := <-l.session
	defer func() { l.session <- s }()
	if err := l.failure(); err != nil { // a query has lost the connection
		return err
	}
	began := time.Now()
	o, err := s.guarded(&step, func() (Outcome, error) {
		o, err := s.run(&step)
		if err == nil && !o.Ended && time.Since(began) > LongStep {
			err = s.w.spill()
		}
		return o, err
	})
	if err != nil {
		l.fail(err)
		l.fileFailed.Store(s.w.c.host.ioErr != nil)
	}
	l.update(func() {
		l.took += time.Since(began)
		if l.err == nil { // else it may have been interrupted
			l.keep(o)
		}
	})
	return err
}

// keep stores an outcome, and drops the oldest results. It is called with mu held.
func (l *Lane) keep(o Outcome) {
	l.outcomes = append(l.outcomes, o)
	l.bytes += len(o.Result)
	for ; l.bytes > maxLaneResults && l.evicted < len(l.outcomes)-1 && !o.needed; l.evicted++ {
		l.bytes -= len(l.outcomes[l.evicted].Result)
		l.outcomes[l.evicted].Result, l.outcomes[l.evicted].Types = nil, nil
	}
}

// finish ends the queries of a started lane, and waits until nothing runs that close could
// interrupt: neither a step, nor the repetition of the steps after a query has lost the connection.
// It returns errStopped if ctx ends first.
func (l *Lane) finish(ctx context.Context) error {
	l.noMore()
	if l.Wait(ctx) != nil && ctx.Err() != nil { // for other errors, see failure
		return errStopped
	}
	l.session <- <-l.session
	return nil
}

// close interrupts what is running, and returns the session; nil if the lane was not started.
func (l *Lane) close() *session {
	l.fail(ErrLaneClosed)
	l.cancel()
	if l.done == nil {
		return nil
	}
	<-l.done
	return <-l.session
}
