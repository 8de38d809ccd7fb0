package sqlite_test

import (
	"context"
	"errors"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/readergap"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

const (
	sqlRewritten = "CREATE TABLE t AS SELECT 0 n, zeroblob(3900) b FROM generate_series(1, 750)"
	// sqlRewrite adds about 3 MiB to the WAL, and writesPerWAL such statements make its restart due.
	sqlRewrite   = "UPDATE t SET n = n + 1"
	writesPerWAL = 22
)

// walTest runs test with a simulated clock, on a replica that has the table for sqlRewrite.
func walTest(t *testing.T, test func(*testing.T, *replica)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, t.TempDir())
		r.must(sql(sqlRewritten))
		test(t, r)
	})
}

func (r *replica) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *replica) rewrite(times int) {
	for range times {
		r.must(sql(sqlRewrite))
		synctest.Wait()
	}
}

// startRewrite starts a Lane that runs sqlRewrite.
func (r *replica) startRewrite() *sqlite.Lane {
	l := r.OpenLane([]sqlite.Step{{Op: record.StepExec, Exec: sql(sqlRewrite), Format: r.format}}, false)
	r.check(r.StartLane())
	synctest.Wait()
	return l
}

// commitLane applies an entry that commits the Lane.
func (r *replica) commitLane() {
	r.t.Helper()
	r.index++
	if f, err := r.CommitLane(&record.Change{Format: r.format}, r.index); f != nil || err != nil {
		r.t.Fatal(f, err)
	}
	r.check(r.Flush())
	r.check(r.Commit(r.index))
	r.check(r.Next())
	synctest.Wait()
}

func (r *replica) walMiB() int64 {
	info, err := os.Stat(r.path + "-wal")
	r.check(err)
	return info.Size() >> 20
}

// read starts a query as a node does, as soon as the store lets it. The query lasts until end is called.
func (r *replica) read() (end func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		r.Queries.YieldQuery(ctx)
		q, err := r.Queries.Reader(ctx)
		if err == nil {
			defer q.Close()
			err = q.Begin(0)
		}
		if err != nil && ctx.Err() == nil {
			r.t.Error(err)
		}
		<-ctx.Done()
	})
	synctest.Wait()
	return func() {
		cancel()
		wg.Wait()
		synctest.Wait()
	}
}

// relay starts a query. Each call of next starts another query, and only then ends the previous one.
func (r *replica) relay() (next func()) {
	end := r.read()
	r.t.Cleanup(func() { end() })
	return func() {
		previous := end
		end = r.read()
		previous()
	}
}

// queryDelay returns how long a new query has to wait.
func (r *replica) queryDelay() time.Duration {
	began := time.Now()
	r.Queries.YieldQuery(r.t.Context())
	return time.Since(began)
}

func TestWALRestartsUnderOverlappingQueries(t *testing.T) {
	walTest(t, func(t *testing.T, r *replica) {
		next, began := r.relay(), time.Now()
		for range 2 * writesPerWAL {
			r.rewrite(1)
			next()
		}
		if size, waited := r.walMiB(), time.Since(began); size > 80 || waited > 0 {
			t.Errorf("the WAL has %d MiB, and apply has waited for %v", size, waited)
		}
		r.expectQuery("SELECT min(n) FROM t", "44")
	})
}

func TestWALRestartsBeforeLane(t *testing.T) {
	walTest(t, func(t *testing.T, r *replica) {
		end, began := r.read(), time.Now()
		r.rewrite(writesPerWAL)
		r.startRewrite()
		if r.commitLane(); time.Since(began) > 0 {
			t.Error("the commit has waited for a query")
		}
		size := r.walMiB()
		r.startRewrite()
		end()
		if r.queryDelay() > 0 {
			t.Error("a query has waited for the write lock")
		}
		defer r.read()()
		if r.commitLane(); r.walMiB() > size {
			t.Error("the WAL has not restarted")
		}
		r.expectQuery("SELECT min(n) FROM t", "24")
	})
}

func TestWALLongQueryDelaysOthersOnce(t *testing.T) {
	walTest(t, func(t *testing.T, r *replica) {
		end := r.read()
		r.rewrite(writesPerWAL)
		if delay := r.queryDelay(); delay == 0 || delay > 2*time.Second {
			t.Errorf("the first query has waited for %v", delay)
		}
		if r.rewrite(2); r.queryDelay() > 0 {
			t.Error("a second query has waited")
		}
		// The WAL restarts when the long query ends, without another entry.
		go r.WAL.ServeGaps(t.Context(), func() { r.check(r.RunChore()) })
		end()
		size := r.walMiB()
		defer r.read()()
		if r.rewrite(1); r.walMiB() > size {
			t.Error("the WAL has not restarted")
		}
	})
}

func TestWALFailedAttemptsBackOff(t *testing.T) {
	walTest(t, func(t *testing.T, r *replica) {
		next := r.relay()
		r.rewrite(writesPerWAL)
		for attempt := range 4 {
			if delay := r.queryDelay(); (delay > 0) != (attempt < 2) {
				t.Errorf("long query %d has delayed another query by %v", attempt, delay)
			}
			next()
			r.rewrite(1)
		}
	})
}

func TestWALPinsAndSnapshotsDelayNoQuery(t *testing.T) {
	walTest(t, func(t *testing.T, r *replica) {
		defer r.Pin().Release()
		if r.rewrite(writesPerWAL); r.queryDelay() > 0 {
			t.Error("a query has waited for a transaction")
		}
		z, err := r.Freeze(true)
		r.check(err)
		if r.rewrite(writesPerWAL); r.queryDelay() > 0 {
			t.Error("a query has waited for a snapshot")
		}
		r.check(z.Release())
	})
}

func TestWALShrinksUnderLoadOnFullDisk(t *testing.T) {
	walTest(t, func(t *testing.T, r *replica) {
		next := r.relay()
		r.rewrite(writesPerWAL / 2)
		r.check(r.NewReclaimer(func() {
			r.must(sql("UPDATE t SET n = n + 1 WHERE rowid = 1")) // The entry also runs the chore.
			next()
		}).Reclaim(t.Context(), true))
		if size := r.walMiB(); size > 1 {
			t.Errorf("the WAL has %d MiB", size)
		}
	})
}

// limitWAL gives the replica an empty database on a disk that is full whenever the WAL exceeds the given size.
func (r *replica) limitWAL(mebibytes int64) {
	r.close()
	s, err := sqlite.Open(sqlite.Config{Path: r.path, Space: space.New(func() uint64 {
		if r.walMiB() > mebibytes {
			return 0
		}
		return 1 << 40
	})})
	r.check(err)
	r.Store, r.Runner = s, s.Runner()
	r.check(r.Start())
}

// TestWALGivesWayToCommittedStatement commits a statement that fits on the disk only if the WAL returns its space,
// which a Pin prevents at first.
func TestWALGivesWayToCommittedStatement(t *testing.T) {
	walTest(t, func(t *testing.T, r *replica) {
		r.limitWAL(20)
		r.createBulk("first", 1)
		pin := r.Pin()
		defer pin.Release()
		r.createBulk("second", 18)
		insert := sql("INSERT INTO first SELECT zeroblob(1000000) FROM generate_series(1, 18)")
		l := r.OpenLane([]sqlite.Step{{Op: record.StepExec, Exec: insert, Format: r.format}}, false)
		r.check(r.StartLane())
		if r.check(l.Wait(t.Context())); !l.Progress().Excess.LacksRoom() {
			t.Fatal("the statement fits")
		}
		defer time.AfterFunc(10*time.Second, r.StopWaiting).Stop()
		r.commitLane()
		r.expectQuery("SELECT count(*) FROM first", "28")
		_, err := pin.Query(t.Context(), &sqlite.Query{SQLStatement: stmt("SELECT 1")})
		if !errors.Is(err, sqlite.ErrOutdated) {
			t.Errorf("a query of the lost version: %v", err)
		}
	})
}

// TestWALGivesWayToOpenTransaction runs a transaction that begins while a snapshot reads a long WAL, and that fits on
// the disk only without that WAL.
func TestWALGivesWayToOpenTransaction(t *testing.T) {
	testenv.Long(t)
	for _, ending := range []string{"the snapshot ends", "the snapshot goes on", "the transaction is rolled back"} {
		t.Run(ending, func(t *testing.T) {
			walTest(t, func(t *testing.T, r *replica) { testWALGivesWay(t, r, ending) })
		})
	}
}

func testWALGivesWay(t *testing.T, r *replica, ending string) {
	r.limitWAL(120)
	r.must(sql(sqlRewritten))
	r.rewrite(1)
	snapshot, err := r.Freeze(false)
	r.check(err)
	release := sync.OnceFunc(func() { r.check(snapshot.Release()) })
	defer release()
	r.rewrite(2 * writesPerWAL)
	l := r.startRewrite()
	insert := sql("INSERT INTO t SELECT -1, zeroblob(1000000) FROM generate_series(1, 78)")
	l.Add(sqlite.Step{Op: record.StepExec, Exec: insert, Format: r.format})
	synctest.Wait()
	if p := l.Progress(); !p.AwaitsRoom {
		t.Fatalf("the transaction does not wait for the snapshot: %+v", p)
	}
	rows, rewrites := 750, 1+2*writesPerWAL
	switch began := time.Now(); ending {
	case "the snapshot ends":
		time.AfterFunc(2*readergap.MaxWait, release)
		if r.check(l.Wait(t.Context())); l.Progress().Excess != nil {
			t.Fatal(l.Progress().Excess.Result.Fault)
		}
		r.commitLane()
		rows, rewrites = rows+78, rewrites+1
	case "the snapshot goes on":
		if r.check(l.Wait(t.Context())); !l.Progress().Excess.LacksRoom() {
			t.Error("the transaction has filled the disk")
		}
		r.check(r.RollbackLane())
	default:
		if r.check(r.RollbackLane()); time.Since(began) > 0 {
			t.Errorf("the rollback has waited for %v", time.Since(began))
		}
	}
	r.rewrite(1)
	r.expectQuery("SELECT count(*) FROM t", strconv.Itoa(rows))
	r.expectQuery("SELECT max(n) FROM t", strconv.Itoa(rewrites+1))
}
