package sqlite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/task"
)

// largeValues returns a list of n different expressions whose values have 2 MB each.
func largeValues(n int) string {
	values := make([]string, n)
	for i := range values {
		values[i] = fmt.Sprintf("randomblob(%d)", 2_000_000-i)
	}
	return strings.Join(values, ", ")
}

// hungryQuery needs 40 MB in the engine.
func hungryQuery() *Query { return queryOf("SELECT max(" + largeValues(20) + ") IS NULL") }

// holdMemory runs hungryQuery, and returns its Reader, which keeps the memory.
func (w *twin) holdMemory() *Reader {
	r := w.begunReader()
	_, err := r.Query(w.t.Context(), hungryQuery())
	w.must(err)
	return r
}

// start runs a query on another goroutine, and returns when that query has ended or waits.
func (w *twin) start(ctx context.Context, q *Query) <-chan error {
	ended := make(chan error, 1)
	go func() {
		r := w.begunReader()
		_, err := r.Query(ctx, q)
		r.Close()
		ended <- err
	}()
	synctest.Wait()
	return ended
}

// withFullNode runs test with a store whose queries have the least memory.
func withFullNode(t *testing.T, test func(t *testing.T, w *twin)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := openTwin(t, "", false)
		w.entry(1, "CREATE TABLE t(a); INSERT INTO t SELECT randomblob(100000) FROM generate_series(1, 200)")
		w.Queries.SetCacheLimit(0)
		test(t, w)
		if m := &w.Queries.memory; m.used != 0 || m.parked != 0 || m.exceeding != nil || len(m.waiters) > 0 {
			t.Errorf("after the last query, the account is %+v", m)
		}
	})
}

func TestQueriesWaitForMemory(t *testing.T) {
	withFullNode(t, func(t *testing.T, w *twin) {
		holder := w.holdMemory()
		inEngine := w.start(t.Context(), hungryQuery())
		manyRows := queryOf("SELECT a FROM t")
		manyRows.Large = true
		inRows := w.start(t.Context(), manyRows)
		time.Sleep(time.Minute)
		if len(inEngine)+len(inRows) > 0 {
			t.Fatal("a large query has not waited")
		}

		w.must(<-w.start(t.Context(), queryOf("SELECT a FROM t WHERE substr(a, -9) > x'' LIMIT 1 OFFSET 150")))
		w.entry(2, "INSERT INTO t SELECT max("+largeValues(20)+")")
		w.Pin().Release()

		timed := WithQueryLimits(t.Context(), record.SQLLimits{TimeoutMS: 300})
		if err := <-w.start(timed, hungryQuery()); !errors.Is(err, ErrTimeout) {
			t.Errorf("a waiting query with a timeout has ended with %v", err)
		}
		holder.Close()
		w.must(errors.Join(<-inEngine, <-inRows))
	})
}

func TestModestQueriesPassLargeOnes(t *testing.T) {
	withFullNode(t, func(t *testing.T, w *twin) {
		holder := w.holdMemory()
		large := w.start(t.Context(), hungryQuery())
		timed := WithQueryLimits(t.Context(), record.SQLLimits{TimeoutMS: 300})
		for range 10 {
			if err := <-w.start(timed, queryOf("SELECT max("+largeValues(3)+") IS NULL")); err != nil {
				t.Errorf("a query of 6 MB has ended with %v", err)
			}
		}
		if len(large) > 0 {
			t.Error("the large query has not waited")
		}
		holder.Close()
		w.must(<-large)
	})
}

// slowSink takes the given time for each row, unless its context ends.
type slowSink struct {
	discardingSink
	ctx   context.Context
	pause time.Duration
}

func (s slowSink) Flush() error {
	task.Sleep(s.ctx, s.pause)
	return s.ctx.Err()
}

// A stream that does not fit into the room for streams gives way to waiting queries, whether its client stalls or reads.
func TestSlowStreamsAndMemory(t *testing.T) {
	for name, pause := range map[string]time.Duration{"stalled": time.Hour, "reading": time.Second} {
		t.Run(name, func(t *testing.T) {
			withFullNode(t, func(t *testing.T, w *twin) { testSlowStreams(t, w, pause) })
		})
	}
}

func testSlowStreams(t *testing.T, w *twin, pause time.Duration) {
	var streams sync.WaitGroup
	defer streams.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	endless := queryOf(string(hungryQuery().SQL) + " UNION ALL SELECT value FROM generate_series(1, 9e18)")
	stream := func() <-chan error {
		r, ended := w.begunReader(), make(chan error, 1)
		streams.Go(func() {
			defer r.Close()
			ended <- r.Stream(ctx, &endless.SQLStatement, slowSink{ctx: ctx, pause: pause})
		})
		synctest.Wait()
		return ended
	}
	first := stream()
	w.must(<-w.start(t.Context(), hungryQuery()))

	second := stream()
	time.Sleep(time.Minute)
	if len(first)+len(second) > 0 {
		t.Fatal("a stream has ended although no query was waiting")
	}
	timed := WithQueryLimits(t.Context(), record.SQLLimits{TimeoutMS: 10_000})
	waiting := w.start(timed, hungryQuery())
	if len(waiting) > 0 {
		t.Error("the memory of slow streams has no limit")
	}
	w.must(<-waiting)
	if err := <-second; !errors.Is(err, errMemoryNeeded) {
		t.Errorf("the second stream has ended with %v", err)
	}
	if len(first) > 0 {
		t.Errorf("the first stream has ended with %v", <-first)
	}
}

func TestNoQueryWaitsForThePinOfATransaction(t *testing.T) {
	withFullNode(t, func(t *testing.T, w *twin) {
		for _, want := range []error{nil, ErrOutdated} {
			pin := w.Pin()
			defer pin.Release()
			_, err := pin.Query(t.Context(), hungryQuery())
			w.must(err)
			w.must(<-w.start(t.Context(), hungryQuery()))
			if _, err := pin.Query(t.Context(), queryOf("SELECT 1")); !errors.Is(err, want) {
				t.Errorf("the next query of the transaction has ended with %v, want %v", err, want)
			}
		}
	})
}

// A page cache is limited when it is lent, so it makes no query wait and ends no transaction.
func TestPageCachesAreNoQueryMemory(t *testing.T) {
	withFullNode(t, func(t *testing.T, w *twin) {
		w.entry(2, "CREATE TABLE rows(a); INSERT INTO rows SELECT randomblob(1000) FROM generate_series(1, 20000)")
		w.Queries.SetCacheLimit(64 << 20)
		scan := queryOf("SELECT max(a) IS NULL FROM rows")
		w.must(<-w.start(t.Context(), scan))
		r := w.begunReader()
		_, err := r.Query(t.Context(), queryOf("SELECT 1"))
		w.must(err)
		if r.share.held > 0 {
			t.Errorf("a small query on a warm connection holds %d bytes", r.share.held)
		}
		r.Close()

		var engines int64
		for i := range 12 {
			w.must(<-w.start(t.Context(), queryOf("SELECT 1")))
			pin := w.Pin()
			defer pin.Release()
			for range 2 {
				if _, err := pin.Query(t.Context(), scan); err != nil {
					t.Fatalf("a scan in transaction %d has ended with %v", i, err)
				}
			}
			r := <-pin.reader
			engines += r.c.host.Memory() - r.c.openedMemory
			pin.reader <- r
		}
		if engines > 100<<20 {
			t.Errorf("the transactions hold %d MiB", engines>>20)
		}
	})
}

// Queries grow in random steps, stall, and give up. All of them must end, and the sum of their memory must stay bounded.
func TestQueryMemoryIsBounded(t *testing.T) {
	t.Parallel()
	const limit, bound = 2 * minQueryMemory, 2*minQueryMemory + 2*readerMemory
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			var (
				m       = queryMemory{limit: limit}
				total   atomic.Int64
				queries sync.WaitGroup
			)
			for i := range uint64(60) {
				queries.Go(func() {
					rng, share := rand.New(rand.NewPCG(seed, i)), new(memoryShare)
					patience := []time.Duration{time.Second, time.Hour}[rng.IntN(2)]
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					defer cancel()
					var held int64
					for goal := rng.Int64N(readerMemory); held < goal; time.Sleep(time.Duration(rng.Int64N(1e7))) {
						step := min(1+rng.Int64N(4<<20), goal-held)
						if !m.raise(share, held+step, ctx.Done()) {
							if patience == time.Hour {
								t.Errorf("with the seed %d, a query waits forever", seed)
							}
							break
						}
						held += step
						if sum := total.Add(step); sum > bound {
							t.Errorf("with the seed %d, the queries hold %d MiB", seed, sum>>20)
						}
						if i%3 == 0 {
							m.park(share)
						}
					}
					total.Add(-held)
					m.set(share, 0)
				})
			}
			queries.Wait()
		})
	}
}

func TestLargeRowsPassReports(t *testing.T) {
	withFullNode(t, func(t *testing.T, w *twin) {
		w.entry(2, "CREATE TABLE files AS SELECT randomblob(8388000) AS body")
		const limit = 64 << 20
		m := &w.Queries.memory
		m.setLimit(limit)
		var within, exceeding memoryShare
		m.raise(&within, limit, nil)
		m.raise(&exceeding, readerMemory, nil)
		report := w.start(t.Context(), hungryQuery())
		timed := WithQueryLimits(t.Context(), record.SQLLimits{TimeoutMS: 300})
		for range 3 {
			if err := <-w.start(timed, queryOf("SELECT body FROM files")); err != nil {
				t.Errorf("the read of a large row has ended with %v", err)
			}
		}
		if len(report) > 0 {
			t.Error("the report has not waited")
		}
		m.set(&within, 0)
		m.set(&exceeding, 0)
		w.must(<-report)
	})
}
