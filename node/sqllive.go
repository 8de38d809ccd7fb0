package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// MaxLiveStatements is the maximum number of statements in a LiveQuery.
	MaxLiveStatements = 16
	// liveInterval is the minimum time from the start of one run to the start of the next.
	liveInterval = 50 * time.Millisecond
	// clockInterval is how often the statements that read the clock run.
	clockInterval = time.Second
	// runOverhead is about the time that a run takes apart from its statements, mostly for sending its result.
	runOverhead = 50 * time.Microsecond
)

// SQLEncoder returns the encoding of res. It may stop as soon as the encoding is longer than limit.
type SQLEncoder func(res *record.SQLResult, limit int) []byte

// LiveQuery runs statements again when their results may have changed. Call Start, and then AwaitChange and Rerun in
// turn, from one goroutine. Between these calls, it holds no results and nothing that needs to be closed.
type LiveQuery struct {
	s          *SQL
	encode     SQLEncoder
	kind       admission.Kind
	statements []liveStatement
	offset     uint64    // the offset of the latest run
	ranAt      time.Time // the start of the latest run
	tick       time.Time // the time at which the statements that read the clock are due
}

// liveStatement is a statement together with what is known about its latest result.
type liveStatement struct {
	record.SQLStatement
	basis sqlite.Basis
	size  int
	// hash identifies the latest result, and previousHash the result before it.
	hash, previousHash [sha256.Size]byte
	// took is the running time of the latest run. cost is the lower of the latest two running times, because a busy
	// machine only ever adds to a running time.
	took, cost time.Duration
}

// LiveRun is the outcome of one run of a LiveQuery.
type LiveRun struct {
	Offset uint64
	// Results has the encoded result of each statement at Offset, or nil if that result is unchanged.
	Results [][]byte
	// Waited is how long Rerun has waited for its turn, and Took how long it has run.
	Waited, Took time.Duration
}

// Size returns the total size of the results, which is zero if none has changed.
func (r *LiveRun) Size() (size int) {
	for _, result := range r.Results {
		size += len(result)
	}
	return size
}

// Live returns a LiveQuery that has not run yet.
func (s *SQL) Live(statements []record.SQLStatement, encode SQLEncoder) *LiveQuery {
	q := &LiveQuery{s: s, encode: encode, statements: make([]liveStatement, len(statements))}
	for i, statement := range statements {
		q.statements[i].SQLStatement = statement
		q.kind += sqlKind(statement.SQL)
	}
	return q
}

// Start runs all statements, and is admitted like a query. The error of a statement has its index as the operation.
func (q *LiveQuery) Start(ctx context.Context, r Read) (LiveRun, error) {
	rows, err := q.s.rows(ctx, q.kind, r)
	if err != nil {
		return LiveRun{}, err
	}
	defer rows.Close()
	results, err := q.run(rows.turn, rows.reader, rows.Offset)
	return LiveRun{Offset: rows.Offset, Results: results}, err
}

// Discard drops the results of the latest run, which the caller cannot send yet. The next run makes up for them.
func (q *LiveQuery) Discard(run *LiveRun) {
	for i, result := range run.Results {
		if s := &q.statements[i]; result != nil {
			s.hash, s.basis = s.previousHash, sqlite.Basis{}
		}
	}
	run.Results = nil
}

// AwaitChange waits until a result may have changed, and the next run is due. The only error is the error of ctx.
func (q *LiveQuery) AwaitChange(ctx context.Context) error {
	if rest := liveInterval - time.Since(q.ranAt); rest > 0 && !task.Sleep(ctx, rest) {
		return ctx.Err()
	}
	changed := task.NewSignal()
	var tick <-chan time.Time
	for i := range q.statements {
		basis := &q.statements[i].basis
		if basis.Changed() {
			return ctx.Err()
		}
		stop := basis.Notify(changed)
		defer stop()
		if basis.ReadClock {
			tick = time.After(time.Until(q.tick))
		}
	}
	select {
	case <-changed:
	case <-tick:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// errOverrun ends an attempt that has taken much longer than expected, so that it does not hold up quick queries.
var errOverrun = errors.New("node: the live query has exceeded its turn")

// Rerun runs the statements whose results may have changed. It waits for its turn among the live queries of the node,
// and then runs for at most timeout. The durations in the result are set even after an error.
func (q *LiveQuery) Rerun(ctx context.Context, timeout time.Duration) (run LiveRun, err error) {
	if err := q.s.n.Await(ctx, Read{MinOffset: q.offset}); err != nil {
		return run, err
	}
	began := time.Now()
	for cost := q.expectedCost(); ; cost = run.Took {
		if err = q.attempt(ctx, cost, timeout, &run); !errors.Is(err, errOverrun) {
			run.Waited = time.Since(began) - run.Took
			return run, err
		}
	}
}

func (q *LiveQuery) expectedCost() (cost time.Duration) {
	ticked := q.hasTicked(time.Now())
	for i := range q.statements {
		if s := &q.statements[i]; s.isDue(ticked) {
			cost += s.cost
		}
	}
	return cost
}

func (q *LiveQuery) hasTicked(now time.Time) bool { return !now.Before(q.tick) }

func (s *liveStatement) isDue(ticked bool) bool {
	return ticked && s.basis.ReadClock || s.basis.Changed()
}

// attempt makes one attempt of Rerun, and updates run. It reads the data as of the end of its wait.
func (q *LiveQuery) attempt(ctx context.Context, cost, timeout time.Duration, run *LiveRun) error {
	job, err := q.s.n.gates.live.Enter(ctx, q.kind, cost)
	if err != nil {
		return err
	}
	var took time.Duration
	defer func() { job.End(took + runOverhead) }()
	q.s.queries().YieldQuery(ctx)
	reader, offset, err := q.s.reader(ctx)
	if err != nil {
		return err
	}
	defer reader.Close()
	if offset < q.offset {
		return fault.New(fault.StaleRead, "this node is applying its log again").At(offset)
	}

	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, cmp.Or(job.Limit(), timeout))
	defer cancel()
	run.Offset = offset
	run.Results, err = q.run(limited, reader, offset)
	took = time.Since(began)
	run.Took += took
	if err != nil && job.Limit() > 0 && errors.Is(limited.Err(), context.DeadlineExceeded) {
		job.Overrun()
		return errOverrun
	}
	return err
}

// run runs the statements that are due on reader, which sees the given offset. After an error, q is unchanged.
func (q *LiveQuery) run(ctx context.Context, reader *sqlite.Reader, offset uint64) ([][]byte, error) {
	began := time.Now()
	ticked := q.hasTicked(began)
	statements := slices.Clone(q.statements)
	results := make([][]byte, len(statements))
	room := sqlite.MaxLiveBytes
	for i := range statements {
		s := &statements[i]
		var err error
		if s.isDue(ticked) {
			results[i], err = s.run(ctx, reader, q.encode, room)
		}
		if room -= s.size; err == nil && room < 0 {
			err = sqlite.ErrLiveTooLarge
		}
		if err != nil {
			return nil, fault.InOperation(q.s.fault(ctx, err).At(offset), i)
		}
	}
	q.statements, q.offset, q.ranAt = statements, offset, began
	if ticked {
		q.tick = began.Add(clockInterval)
	}
	return results, nil
}

// run runs s, and returns its encoded result if that differs from the previous result.
func (s *liveStatement) run(ctx context.Context, reader *sqlite.Reader, encode SQLEncoder, room int) ([]byte, error) {
	began := time.Now()
	res, basis, err := reader.Observe(ctx, &s.SQLStatement, s.basis)
	if err != nil {
		return nil, err
	}
	encoded := encode(&res, room)
	s.basis, s.size = basis, len(encoded)
	s.previousHash, s.hash = s.hash, sha256.Sum256(encoded)
	took := time.Since(began)
	s.cost = min(took, cmp.Or(s.took, took))
	s.took = took
	if s.hash == s.previousHash {
		return nil, nil
	}
	return encoded, nil
}
