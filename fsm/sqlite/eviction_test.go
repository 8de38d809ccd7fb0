package sqlite_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
)

const sortedRows = "SELECT a FROM t ORDER BY a"

// newReplicaOnDisk returns a store with a filled table t and an empty WAL, and a function that sets the free space of
// its disk.
func newReplicaOnDisk(t *testing.T, hasVolume bool) (_ *replica, setFree func(int64)) {
	const size = 1 << 40
	var free atomic.Int64
	var cfg sqlite.Config
	if hasVolume {
		cfg.CopyDir = t.TempDir()
		cfg.Volume = func() space.Volume { return space.Volume{Total: size, Free: free.Load()} }
	} else {
		cfg.Space = space.New(func() uint64 { return uint64(free.Load()) })
	}
	setFree = func(bytes int64) {
		free.Store(bytes)
		cfg.Space.Measure()
	}
	setFree(size)
	r := newLingerReplica(t, cfg)
	r.must(sql(fillTable))
	r.reclaimAll()
	return r, setFree
}

// TestStreamGivesWayToWrites checks that a stream returns its space while its client is still blocked, and only if that
// helps the writes.
func TestStreamGivesWayToWrites(t *testing.T) {
	for _, c := range []struct {
		name, query, write string
		free               int64
		evicted            bool
	}{
		{"WAL", manyRows, fillTable, space.Reserve + 2<<20, true},
		{"free pages", manyRows, "DROP TABLE t", space.Reserve / 2, true},
		{"temporary files", sortedRows, "", space.Reserve + 1<<20, true},
		{"enough room", sortedRows, fillTable, space.Reserve + 64<<20, false},
		{"nothing to free", manyRows, "INSERT INTO t VALUES (1)", space.Reserve / 2, false},
		{"writes are refused anyway", sortedRows, "", space.Reserve / 2, false},
		{"no room for a checkpoint", manyRows, fillTable, 1 << 20, false},
	} {
		for disk, hasVolume := range map[string]bool{"shared": false, "volume": true} {
			t.Run(c.name+"/"+disk, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r, setFree := newReplicaOnDisk(t, hasVolume)
					stream, resume := r.pauseUntilResumed(c.query)
					if c.write != "" {
						r.must(sql(c.write))
					}
					stream.want(t, "")
					setFree(c.free)
					stream.want(t, "")
					if c.evicted {
						r.reclaimAll()
						if held := r.Usage.WALBytes() + r.Usage.UnusedBytes(); held > 2<<20 {
							t.Errorf("%d KiB are still held", held>>10)
						}
					}
					resume()
					if err := <-stream; c.evicted && !fault.Is(err, fault.Overloaded) || !c.evicted && err != nil {
						t.Errorf("the stream has ended with %v", err)
					}
				})
			})
		}
	}
}

// pauseUntilResumed starts a stream whose client reads nothing until resume is called.
func (r *replica) pauseUntilResumed(query string) (_ pausedStream, resume func()) {
	paused, resume := context.WithCancel(r.t.Context())
	return r.pause(query, func(context.Context, *sqlite.Reader) error { return pauseWithinTimeout(paused, nil) }), resume
}

func TestStreamGivesWayToWaitingApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, setFree := newReplicaOnDisk(t, true)
		r.must(sql("UPDATE t SET a = randomblob(3000) WHERE rowid = 1"))
		stream, resume := r.pauseUntilResumed(manyRows)
		setFree(64 << 10)
		time.AfterFunc(time.Minute, func() { setFree(space.Reserve) })
		if err := r.AwaitVolume(record.Schedule{{Verdict: record.VerdictKept}}); err != nil {
			t.Fatal(err)
		}
		resume()
		stream.want(t, "disk space")
	})
}

// TestStreamSurvivesSmallVolume uses a volume so small that the store always tries to keep its WAL short.
func TestStreamSurvivesSmallVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		volume := func() space.Volume { return space.Volume{Total: 32 << 20, Free: 19 << 20} }
		r := newLingerReplica(t, sqlite.Config{CopyDir: t.TempDir(), Volume: volume})
		stream, resume := r.pauseUntilResumed(manyRows)
		r.must(sql(fillTable))
		if err := r.RunChore(); err != nil {
			t.Fatal(err)
		}
		stream.want(t, "")
		stream.want(t, "")
		resume()
		if err := <-stream; err != nil {
			t.Errorf("the stream has ended with %v", err)
		}
	})
}

func TestStreamGivesUpDroppedDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newReplicaOnDisk(t, false)
		stream, resume := r.pauseUntilResumed(manyRows)
		stream.want(t, "")
		if err := r.Drop(); err != nil {
			t.Fatal(err)
		}
		stream.want(t, "")
		resume()
		stream.want(t, "disk space")
	})
}

func TestRunningQueryGivesWayToWrites(t *testing.T) {
	r, setFree := newReplicaOnDisk(t, false)
	reader, err := r.Queries.Reader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := reader.Begin(0); err != nil {
		t.Fatal(err)
	}
	r.must(sql(fillTable))
	setFree(space.Reserve)
	ctx := sqlite.WithQueryLimits(t.Context(), record.SQLLimits{Trusted: true, TimeoutMS: time.Minute.Milliseconds()})
	endless := stmt("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n")
	if _, err := reader.Query(ctx, &sqlite.Query{SQLStatement: endless}); !fault.Is(err, fault.Overloaded) {
		t.Errorf("the query has ended with %v", err)
	}
}

// TestSortLeavesReserveOfVolume runs all sorts on one connection, which must check the space for each of them.
func TestSortLeavesReserveOfVolume(t *testing.T) {
	r, setFree := newReplicaOnDisk(t, true)
	for _, c := range []struct {
		free    int64
		refused bool
	}{{space.Reserve + 64<<20, false}, {space.Reserve + 1<<20, true}, {space.Reserve / 2, false}, {1 << 20, true}} {
		setFree(c.free)
		err := r.streamQuery(sortedRows, keepReading)
		if c.refused && !fault.Is(err, fault.InsufficientStorage) || !c.refused && err != nil {
			t.Errorf("with %d MiB free: %v", c.free>>20, err)
		}
	}
}
