package sqlite

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/ncruces/go-sqlite3"
)

const (
	// checkpointPages is how many pages the WAL grows by between background checkpoints.
	checkpointPages = 2000
	// restartPages is the size of the WAL at which the writer itself runs a checkpoint, so
	// that the WAL restarts. Otherwise it would grow as long as there are writes.
	restartPages = 16000
)

// checkpointer copies pages from the WAL to the database file, on its own goroutine and
// connection.
type checkpointer struct {
	location location
	log      *slog.Logger
	wg       sync.WaitGroup
	cancel   context.CancelFunc
	wake     chan struct{} // capacity 1
	lastWake int           // pages in the WAL at the last wake; used by the writer

	mu sync.Mutex // held during a checkpoint
	c  *conn
}

func newCheckpointer(loc location, log *slog.Logger) *checkpointer {
	ctx, cancel := context.WithCancel(context.Background())
	k := &checkpointer{location: loc, log: log, cancel: cancel, wake: make(chan struct{}, 1)}
	k.wg.Go(func() { k.run(ctx) })
	return k
}

// committed is called after each commit with the number of pages in the WAL.
func (k *checkpointer) committed(pages int) {
	if pages < k.lastWake {
		k.lastWake = 0 // the WAL has restarted
	}
	if pages-k.lastWake < checkpointPages {
		return // each checkpoint needs two fsyncs, which delay the Raft log
	}
	k.lastWake = pages
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

func (k *checkpointer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		}
		if err := k.checkpoint(); err != nil && !errors.Is(err, sqlite3.BUSY) {
			k.log.Warn("cannot make a checkpoint of the SQL database", "error", err)
		}
	}
}

func (k *checkpointer) checkpoint() error {
	k.location.replacing.RLock()
	defer k.location.replacing.RUnlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.c == nil {
		c, err := open(k.location, readerMemory)
		if err != nil {
			return err
		}
		k.c = c
		// A connection opens the WAL on its first read.
		if err := c.exec("SELECT count(*) FROM sqlite_schema"); err != nil {
			return err
		}
	}
	_, _, err := k.c.db.WALCheckpoint("main", sqlite3.CHECKPOINT_PASSIVE)
	return err
}

// pause closes the connection until the next checkpoint.
func (k *checkpointer) pause() error {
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
func (k *checkpointer) close() error {
	k.cancel()
	k.wg.Wait()
	return k.pause()
}
