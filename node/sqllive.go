package node

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/resources"
	"github.com/kissvdb/kissvdb/node/livequery"
)

const (
	// MaxLiveStatements is the maximum number of statements in a LiveQuery.
	MaxLiveStatements = 16
	// runOverhead is about the time that a run takes apart from its statements, mostly for sending its result.
	runOverhead = 50 * time.Microsecond
	// Sending the results of another connection takes about sendTime, and sendTimePerByte for each byte.
	sendTime, sendTimePerByte = 20 * time.Microsecond, time.Nanosecond
)

// newLiveHub returns a hub whose results take a small part of the memory. The largest result always fits.
func newLiveHub(auditInterval time.Duration) *livequery.Hub {
	const share, least, most = 64, 2 * sqlite.MaxLiveBytes, 32 << 20
	return livequery.NewHub(int(min(max(resources.HeapLimit()/share, least), most)), cmp.Or(auditInterval, livequery.DefaultAuditInterval))
}

// LiveQuery runs statements again when their results may have changed. Call Start, then AwaitChange and Rerun in turn,
// and finally Close, all from one goroutine.
type LiveQuery struct {
	s     *SQL
	query *livequery.Query
	kind  admission.Kind
}

// LiveRun is the outcome of one run of a LiveQuery.
type LiveRun struct {
	livequery.Run
	// Took is the running time of the results, on whichever connection they were computed, without audits. Waited is the
	// remaining time that the call has lasted.
	Waited, Took time.Duration
	// OnlyAudit is true if no change has caused the run. Both durations are then zero.
	OnlyAudit bool
}

// Live returns a LiveQuery that has not run yet.
func (s *SQL) Live(statements []livequery.Statement, encoding livequery.Encoding) *LiveQuery {
	q := &LiveQuery{s: s, query: s.live.Open(statements, encoding)}
	for _, statement := range statements {
		q.kind += sqlKind(statement.SQL)
	}
	return q
}

// Close ends q.
func (q *LiveQuery) Close() { q.query.Close() }

// Discard drops the results of the latest run, which the caller cannot send yet. The next run makes up for them.
func (q *LiveQuery) Discard(run *LiveRun) { q.query.Discard(&run.Run) }

// AwaitChange waits until the next run is due. The only error is the error of ctx.
func (q *LiveQuery) AwaitChange(ctx context.Context) error { return q.query.AwaitChange(ctx) }

// Start returns the results of all statements. It is admitted and metered like a query, and its results are as fresh.
// The error of a statement has its index as the operation.
func (q *LiveQuery) Start(ctx context.Context, r Read) (LiveRun, error) {
	n := q.s.n
	if err := q.s.CheckEnabled(); err != nil {
		return LiveRun{}, err
	}
	if err := n.Await(ctx, r); err != nil {
		return LiveRun{}, err
	}
	var offset uint64
	n.fsm.View(func(v *fsm.View) { offset = v.Offset })

	first := firstRunner{liveRunner: liveRunner{q: q, began: time.Now()}, wait: r.Wait}
	run, err := q.query.First(ctx, offset, n.fsm.Now(), &first)
	timed := first.timed(run)
	if r.Meter != nil {
		r.Meter.Waited(time.Since(first.began) - timed.Took)
	}
	if err != nil && errors.Is(err, ctx.Err()) {
		err = q.s.fault(ctx, err)
	}
	return timed, err
}

// Rerun returns the results that have changed. It waits for its turn among the live queries of the node, and then runs
// for at most timeout. The durations in the result are set even after an error.
func (q *LiveQuery) Rerun(ctx context.Context, timeout time.Duration) (LiveRun, error) {
	if err := q.s.n.Await(ctx, Read{MinOffset: q.query.Offset()}); err != nil {
		return LiveRun{}, err
	}
	later := laterRunner{liveRunner: liveRunner{q: q, began: time.Now()}, timeout: timeout}
	if q.query.NeedsOnlyAudit() {
		run, err := q.query.Audit(admission.InLastLine(ctx), &later)
		return LiveRun{Run: run, OnlyAudit: true}, err
	}
	run, err := q.query.Next(ctx, &later)
	return later.timed(run), err
}

// liveRunner is the common part of the implementations of livequery.Runner, which each serve one run.
type liveRunner struct {
	q     *LiveQuery
	began time.Time
	// took is the time spent in all calls of execute, and audited is the part of that time that audits have taken.
	took, audited time.Duration
}

// execute runs the statements that are due on reader, which sees the given offset.
func (r *liveRunner) execute(ctx context.Context, reader *sqlite.Reader, offset uint64) (livequery.Run, error) {
	if offset < r.q.query.Offset() {
		return livequery.Run{}, fault.New(fault.StaleRead, "this node is applying its log again").At(offset)
	}
	began := time.Now()
	run, failed, err := r.q.query.Execute(ctx, reader, offset)
	r.took += time.Since(began)
	r.audited += run.Audited
	if err != nil {
		return run, fault.InOperation(r.q.s.fault(ctx, err).At(offset), failed)
	}
	return run, nil
}

func (r *liveRunner) timed(run livequery.Run) LiveRun {
	took := r.took - r.audited + run.Saved
	return LiveRun{Run: run, Took: took, Waited: max(time.Since(r.began)-took, 0)}
}

// firstRunner admits a run among the queries.
type firstRunner struct {
	liveRunner
	wait time.Duration // see Read.Wait
}

// Run implements livequery.Runner.
func (r *firstRunner) Run(ctx context.Context) (livequery.Run, error) {
	rows, err := r.q.s.rows(ctx, r.q.kind, Read{Wait: r.wait})
	if err != nil {
		return livequery.Run{}, err
	}
	defer rows.Close()
	return r.execute(rows.turn, rows.reader, rows.Offset)
}

// Pace implements livequery.Runner. It does not delay the response to a request.
func (r *firstRunner) Pace(ctx context.Context, _ int) error { return ctx.Err() }

// laterRunner admits a run in the background.
type laterRunner struct {
	liveRunner
	timeout time.Duration
}

// errOverrun ends an attempt that has taken much longer than expected, so that it does not hold up quick queries.
var errOverrun = errors.New("node: the live query has exceeded its turn")

// Run implements livequery.Runner.
func (r *laterRunner) Run(ctx context.Context) (livequery.Run, error) {
	for cost := r.q.query.ExpectedCost(); ; cost = r.took {
		if run, err := r.attempt(ctx, cost); !errors.Is(err, errOverrun) {
			return run, err
		}
	}
}

// attempt makes one attempt of Run. It reads the data as of the end of its wait.
func (r *laterRunner) attempt(ctx context.Context, cost time.Duration) (livequery.Run, error) {
	s := r.q.s
	job, err := s.n.gates.live.Enter(ctx, r.q.kind, cost)
	if err != nil {
		return livequery.Run{}, err
	}
	before := r.took
	var run livequery.Run
	defer func() { job.End(r.took - before + runOverhead + time.Duration(run.Size())*sendTimePerByte) }()
	s.queries().YieldQuery(ctx)
	reader, offset, err := s.reader(ctx)
	if err != nil {
		return run, err
	}
	defer reader.Close()

	limited, cancel := context.WithTimeout(ctx, cmp.Or(job.Limit(), r.timeout))
	defer cancel()
	if job.Limit() > 0 {
		defer time.AfterFunc(job.Limit(), job.Overrun).Stop()
	}
	run, err = r.execute(limited, reader, offset)
	if err != nil && job.Limit() > 0 && errors.Is(limited.Err(), context.DeadlineExceeded) {
		job.Overrun() // The timer may not have fired yet.
		return run, errOverrun
	}
	return run, err
}

// Pace implements livequery.Runner.
func (r *laterRunner) Pace(ctx context.Context, size int) error {
	return r.q.s.n.gates.live.Pace(ctx, r.q.kind, sendTime+time.Duration(size)*sendTimePerByte)
}
