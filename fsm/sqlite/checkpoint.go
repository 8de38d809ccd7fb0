package sqlite

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/readergap"
	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// checkpointPages is how many pages the WAL grows by between background checkpoints.
	checkpointPages = 2000
	// urgentPages is the size of the WAL from which new queries wait for its restart at once.
	urgentPages = dbfile.RestartPages * 3 / 2
	// largePages is the number of written pages from which the commit of background SQL (see Lane) counts
	// as large. A large commit is checkpointed in the background at a throttled pace, because a checkpoint
	// on the writing connection would delay the next log entries for too long.
	largePages = 1000
	// overduePages is how far the WAL may grow past dbfile.RestartPages while the writer waits for the background
	// checkpoints of large commits.
	overduePages = dbfile.RestartPages / 2
	// paceBytes is the number of bytes that a throttled checkpoint writes to the disk at a time.
	paceBytes = 1 << 20
)

// WAL keeps the write-ahead log short. It copies pages to the database file on its own goroutine and connection, and
// restarts the log in gaps between the readers. Its exported methods are safe for concurrent use.
type WAL struct {
	queries  *Queries
	location dbfile.Location
	gaps     *readergap.Tracker
	log      *slog.Logger
	wg       sync.WaitGroup
	cancel   context.CancelFunc
	wake     chan struct{} // requests a background checkpoint; capacity 1
	large    atomic.Int64  // the number of large commits that are not checkpointed yet

	requests chan func()
	early    atomic.Bool // set by WAL.ShareGap until the next commit
	draining atomic.Bool // true during drain

	// The next three fields are sizes of the WAL in pages. Only the writer uses them.
	pages    int // the size after the last commit
	lastWake int
	due      int // the size when the WAL first exceeded dbfile.RestartPages, or 0 until then

	mu sync.Mutex // held during a checkpoint in the background, and during restart
	c  *conn
}

func newWAL(q *Queries, log *slog.Logger) *WAL {
	ctx, cancel := context.WithCancel(context.Background())
	k := &WAL{queries: q, location: q.location, gaps: &q.gaps, log: log, cancel: cancel, wake: make(chan struct{}, 1)}
	k.requests = make(chan func())
	k.wg.Go(func() { k.run(ctx) })
	return k
}

// WillShrink reports whether work is in progress after which the WAL can return its space.
func (k *WAL) WillShrink() bool { return k.large.Load() > 0 || k.draining.Load() }

// afterCommit is called after each commit, with the arguments of WAL.committed. It asks for a restart of the
// WAL or for a background checkpoint, if one is due.
func (k *WAL) afterCommit(pages int, large bool) {
	k.queries.usage.CountWAL(int64(pages))
	attempting := k.gaps.Request(k.committed(pages, large), pages > urgentPages)
	// Wake the background checkpointer only when enough pages have accumulated, because each checkpoint
	// needs two fsyncs, which delay the writes to the Raft log.
	if large || !attempting && pages-k.lastWake >= checkpointPages {
		k.lastWake = pages
		select {
		case k.wake <- struct{}{}:
		default:
		}
	}
}

// committed is called after each commit with the number of pages in the WAL. The second argument is true if
// the commit ends background SQL (see Lane) that has written at least largePages pages. The result reports
// whether the WAL should restart.
func (k *WAL) committed(pages int, large bool) (restart bool) {
	if pages < k.pages {
		k.pages, k.lastWake, k.due = 0, 0, 0 // the WAL has restarted
	}
	if k.due == 0 && pages > dbfile.RestartPages {
		k.due = pages
	}
	overdue := k.due != 0 && k.pages-k.due > overduePages
	large = large && !overdue
	k.pages = pages
	if large {
		k.large.Add(1)
	}
	early := k.early.Swap(false) && pages > dbfile.RestartPages/2
	return overdue || (k.due != 0 || early) && k.large.Load() == 0
}

func (k *WAL) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case requested := <-k.requests:
			requested()
			continue
		case <-k.wake:
		}
		if err := k.checkpoint(ctx, nil); err != nil && !errors.Is(err, sqlite3.BUSY) {
			k.log.Warn("cannot make a checkpoint of the SQL database", "error", err)
		}
	}
}

// request runs a throttled checkpoint on the background goroutine and waits for it. If the checkpoint copies
// the whole WAL, the given callback is called with the number of pages in the WAL. The callback runs before
// any other checkpoint.
func (k *WAL) request(ctx context.Context, complete func(pages int) error) error {
	done := make(chan error, 1)
	select {
	case k.requests <- func() { done <- k.checkpoint(ctx, complete) }:
		return <-done
	case <-ctx.Done():
		return ctx.Err()
	}
}

// checkpoint runs one checkpoint. If it copies the whole WAL, it invokes the callback complete, which may
// be nil. If the store is making a reader gap, checkpoint waits for that first, unless ctx is done.
func (k *WAL) checkpoint(ctx context.Context, complete func(pages int) error) error {
	defer k.gaps.Leave(k.gaps.Enter(ctx, readergap.Checkpoint))
	k.location.Replacing.RLock()
	defer k.location.Replacing.RUnlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	large := k.large.Load()
	defer k.large.Add(-large)
	if k.c == nil {
		c, err := open(k.location, readerMemory)
		if errors.Is(err, errLargeSchema) {
			c, err = open(k.location, writerSpace)
		}
		if err != nil {
			return err
		}
		k.c = c
		// A connection opens the WAL on its first read. This pragma causes a read without loading the
		// schema.
		if err := c.exec("PRAGMA schema_version"); err != nil {
			return err
		}
	}
	if (large > 0 || complete != nil) && k.location.Path != "" {
		defer k.pace()()
	}
	pages, copied, err := k.c.db.WALCheckpoint("main", sqlite3.CHECKPOINT_PASSIVE)
	if err != nil || complete == nil || pages < 0 || copied != pages {
		return err
	}
	return complete(pages)
}

// pace throttles the next checkpoint, so that its fsyncs have little to write and do not stall the fsyncs
// of the Raft log. It flushes the WAL to disk now, and flushes the database file incrementally until stop
// is called. It ignores errors, which the checkpoint itself reports.
func (k *WAL) pace() (stop func()) {
	if wal, err := os.Open(k.location.WAL()); err == nil {
		size, _ := wal.Seek(0, io.SeekEnd)
		for at := int64(0); at < size; at += paceBytes {
			writeBack(wal, at+paceBytes)
		}
		_ = wal.Close()
	}
	db, err := os.Open(k.location.Path)
	if err != nil {
		return func() {}
	}
	written := 0
	k.c.host.BeforeWrite = func(bytes int) {
		if written += bytes; written >= paceBytes {
			written = 0
			writeBack(db, math.MaxInt64)
		}
	}
	return func() {
		k.c.host.BeforeWrite = nil
		_ = db.Close()
	}
}

// writeBack flushes the first size bytes of f to disk. It then sleeps for as long as the flush took, so
// that other writers can use the disk.
func writeBack(f *os.File, size int64) {
	began := time.Now()
	_ = durable.WriteBack(f, size)
	_ = durable.WriteBack(f, size) // The second call waits for the writes that the first call has started.
	time.Sleep(time.Since(began))
}

// pause closes the connection until the next checkpoint.
func (k *WAL) pause() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.c == nil {
		return nil
	}
	c := k.c
	k.c = nil
	return c.close()
}

// close stops the goroutine. It is idempotent.
func (k *WAL) close() error {
	k.cancel()
	k.wg.Wait()
	return k.pause()
}
