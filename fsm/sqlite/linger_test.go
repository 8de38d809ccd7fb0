package sqlite_test

import (
	"context"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
)

const (
	manyRows  = "SELECT value FROM generate_series(1, 10001)"
	fillTable = "INSERT INTO t SELECT randomblob(3000) FROM generate_series(1, 1500)"
)

// flushSink is a Sink that is full after each row.
type flushSink func() error

func (flushSink) Head(_, _ []string)         {}
func (flushSink) Row([]record.SQLValue) bool { return true }
func (f flushSink) Flush() error             { return f() }

// newLingerReplica opens a store with an empty table t.
func newLingerReplica(t *testing.T, cfg sqlite.Config) *replica {
	cfg.Path = filepath.Join(t.TempDir(), "test.db")
	s, err := sqlite.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	r := &replica{Store: s, Runner: s.Runner(), t: t, path: cfg.Path, format: record.Format}
	t.Cleanup(r.close)
	r.must(sql("CREATE TABLE t(a)"))
	return r
}

// streamQuery streams a query, and calls flush after each row.
func (r *replica) streamQuery(query string, flush func(context.Context, *sqlite.Reader) error) error {
	ctx := r.t.Context()
	reader, err := r.Queries.Reader(ctx)
	if err != nil {
		return err
	}
	defer reader.Close()
	if err := reader.Begin(0); err != nil {
		return err
	}
	return reader.Stream(ctx, new(stmt(query)), flushSink(func() error {
		if err := flush(ctx, reader); err != nil {
			return err
		}
		return ctx.Err()
	}))
}

func keepReading(context.Context, *sqlite.Reader) error { return nil }

func pauseWithinTimeout(ctx context.Context, _ *sqlite.Reader) error {
	<-ctx.Done()
	return nil
}

// pausedStream receives the error of a stream.
type pausedStream chan error

// pause starts a stream, and returns when it is blocked in flush.
func (r *replica) pause(query string, flush func(context.Context, *sqlite.Reader) error) pausedStream {
	ended := make(pausedStream, 1)
	go func() { ended <- r.streamQuery(query, flush) }()
	synctest.Wait()
	r.t.Cleanup(synctest.Wait)
	return ended
}

// want checks why the stream has ended after a second of fake time. An empty reason means that it must go on.
func (p pausedStream) want(t *testing.T, reason string) {
	t.Helper()
	select {
	case err := <-p:
		if reason == "" || err == nil || !strings.Contains(err.Error(), reason) {
			t.Fatalf("the stream has ended with %v, want %q", err, reason)
		}
	case <-time.After(time.Second):
		if reason != "" {
			t.Fatalf("the stream goes on, want %q", reason)
		}
	}
}

func TestLingeringStreamYieldsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLingerReplica(t, sqlite.Config{})
		first, second := r.pause(manyRows, r.Queries.Linger), r.pause(manyRows, r.Queries.Linger)
		for range 14 {
			r.pause(manyRows, pauseWithinTimeout)
		}
		if err := r.streamQuery("SELECT 1", keepReading); err != nil {
			t.Fatal(err)
		}
		for _, oldest := range []pausedStream{first, second} {
			oldest.want(t, "")
			r.pause(manyRows, pauseWithinTimeout).want(t, "")
			oldest.want(t, "its place")
		}
		if err := r.streamQuery(manyRows, keepReading); !fault.Is(err, fault.Overloaded) {
			t.Errorf("a stream beside 16 that do not linger: %v", err)
		}
	})
}

func TestLingeringStreamYieldsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLingerReplica(t, sqlite.Config{Readers: 2})
		first, second := r.pause(manyRows, r.Queries.Linger), r.pause(manyRows, r.Queries.Linger)
		r.pause("SELECT 1", pauseWithinTimeout)
		first.want(t, "its place")
		second.want(t, "")
	})
}

func TestLingeringStreamYieldsToSnapshot(t *testing.T) {
	for name, install := range map[string]func(*replica, snapshot){
		"kept": func(r *replica, s snapshot) { r.restore(s) },
		"replaced": func(r *replica, s snapshot) {
			r.must(sql("INSERT INTO t VALUES (2)"))
			r.restore(s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newLingerReplica(t, sqlite.Config{})
				stream := r.pause(manyRows, r.Queries.Linger)
				r.must(sql("INSERT INTO t VALUES (1)"))
				taken := r.snapshot()
				stream.want(t, "")
				install(r, taken)
				stream.want(t, "replaced")
			})
		})
	}
}

// reclaimAll returns all unused space to the file system.
func (r *replica) reclaimAll() {
	reclaimer := r.NewReclaimer(func() {
		if err := r.RunChore(); err != nil {
			r.t.Error(err)
		}
	})
	if err := reclaimer.Reclaim(r.t.Context(), true); err != nil {
		r.t.Fatal(err)
	}
}

func TestLingeringStreamYieldsDiskSpace(t *testing.T) {
	const sorted = "SELECT a FROM t ORDER BY a"
	for _, c := range []struct {
		name, query, write string
		hasVolume          bool
		fillsVolume        bool
		want               string
	}{
		{name: "nothing to free", query: manyRows},
		{name: "WAL", query: manyRows, write: fillTable, want: "disk space"},
		{name: "pages", query: manyRows, write: "DROP TABLE t", want: "disk space"},
		{name: "temporary files", query: sorted, want: "disk space"},
		{name: "volume", query: manyRows, write: fillTable, hasVolume: true, fillsVolume: true, want: "disk space"},
		{name: "other disk", query: manyRows, write: fillTable, hasVolume: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const size = 1 << 40
				var onDisk, onVolume atomic.Int64
				cfg := sqlite.Config{Space: space.New(func() uint64 { return uint64(size - onDisk.Load()) })}
				if c.hasVolume {
					cfg.CopyDir = t.TempDir()
					cfg.Volume = func() space.Volume { return space.Volume{Total: size, Free: size - onVolume.Load()} }
				}
				cfg.Space.Measure()
				r := newLingerReplica(t, cfg)
				r.must(sql(fillTable))
				r.reclaimAll()
				stream := r.pause(c.query, r.Queries.Linger)
				if c.write != "" {
					r.must(sql(c.write))
				}
				stream.want(t, "")
				if c.fillsVolume {
					onVolume.Store(size - space.Reserve)
				} else {
					onDisk.Store(size - space.Reserve)
				}
				cfg.Space.Measure()
				stream.want(t, c.want)
			})
		})
	}
}
