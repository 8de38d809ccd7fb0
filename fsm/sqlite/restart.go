package sqlite

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/readergap"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
)

// YieldQuery delays a new query while the store waits for the running queries to end, so that the WAL can restart. It
// waits for one attempt at most, within the limits of WithGapTimeout. The caller must hold nothing that a running query
// or a transaction may need, such as a turn on a core.
func (q *Queries) YieldQuery(ctx context.Context) {
	q.yieldWhile(ctx, func(state readergap.State) bool { return state.HoldsQueries })
}

// YieldAdmittedQuery is like YieldQuery for a query that has a turn on a core. It waits only for running queries,
// because a transaction may need that turn.
func (q *Queries) YieldAdmittedQuery(ctx context.Context) {
	q.yieldWhile(ctx, func(state readergap.State) bool { return state.OnlyQueries })
}

func (q *Queries) yieldWhile(ctx context.Context, holds func(readergap.State) bool) {
	gaps := &q.gaps
	if first := gaps.State(); holds(first) {
		ctx, cancel := WithGapTimeout(ctx)
		defer cancel()
		gaps.Await(ctx, func(now readergap.State) bool { return now.Attempt != first.Attempt || !holds(now) })
	}
}

// WithGapTimeout returns the context in which a request waits for a restart of the WAL. It ends after readergap.MaxWait, or
// after half of the time that ctx has left, so that the request can still succeed.
func WithGapTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	wait := readergap.MaxWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, wait)
}

// ServeGaps calls offer whenever the readers have left a gap in which the WAL can restart, until ctx is done. offer must
// call RunChore between two entries. Without ServeGaps, the waiting queries would depend on the arrival of an entry.
func (k *WAL) ServeGaps(ctx context.Context, offer func()) {
	// An offer has no effect while a Lane has the writing connection. Such a Lane uses the reader gap itself, or is
	// ending in an entry after which RunChore is called anyway.
	var served readergap.State
	for {
		served = k.gaps.Await(ctx, func(now readergap.State) bool { return now != served })
		if ctx.Err() != nil {
			return
		}
		if served.Clear {
			offer()
		}
	}
}

// WatchPinnedGaps calls began when the store tries to restart a WAL that Pins have been using, and calls the returned
// function when that attempt has ended. In between, the caller must keep the whole cluster from beginning transactions
// that need a Pin. WatchPinnedGaps returns when ctx is done.
func (k *WAL) WatchPinnedGaps(ctx context.Context, began func() (ended func())) {
	for {
		first := k.gaps.Await(ctx, func(now readergap.State) bool { return now.Pinned && !now.Clear })
		if ctx.Err() != nil {
			return
		}
		ended := began()
		k.gaps.Await(ctx, func(now readergap.State) bool { return now.Attempt != first.Attempt })
		ended()
	}
}

// ShareGap tells the store that the cluster holds transactions back. The store then restarts a WAL that is only half as
// long as usual, so that one pause serves all nodes.
func (k *WAL) ShareGap() { k.early.Store(true) }

// useGap makes the next commit restart the WAL, if the readers have left a gap for that. Readers that begin afterwards
// read only the database file, and do not prevent the restart. The caller must own w, whose transaction must be empty.
func (k *WAL) useGap(w *writer) error {
	if !k.gaps.State().Clear || !k.mu.TryLock() {
		return nil
	}
	defer k.mu.Unlock()
	return k.restart(w, sqlite3.CHECKPOINT_RESTART)
}

// empty returns the disk space of the WAL at once, except for the pages that readers still need. It waits for a
// background checkpoint, but not for readers. The writer's transaction must be empty. An error is fatal.
func (k *WAL) empty(w *writer) error {
	k.queries.demands.Add(1)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.truncate(w)
}

// drain tries to empty the WAL before a Lane runs its steps again. It waits for snapshots and short readers, and gives
// up when ctx ends. The background checkpointer copies the pages, so that a commit or a rollback of the Lane need not
// wait for the copy. Nothing is committed meanwhile, so readers that begin after the checkpoint do not use the WAL.
func (k *WAL) drain(ctx context.Context, w *writer) error {
	k.queries.demands.Add(1)
	k.draining.Store(true)
	defer k.draining.Store(false)
	ctx, cancel := context.WithTimeout(ctx, roomPatience)
	defer cancel()
	for lastView := time.Now(); ; {
		if k.copyAll(ctx) && k.mu.TryLock() {
			err := k.truncate(w)
			k.mu.Unlock()
			if err != nil || w.usage.WALBytes() == 0 {
				return err
			}
		}
		if k.gaps.Count(readergap.View) > 0 {
			lastView = time.Now()
		}
		if time.Since(lastView) > readergap.MaxWait || !task.Sleep(ctx, space.Poll) {
			return nil
		}
	}
}

// copyAll requests a checkpoint, and reports whether it has copied the whole WAL. Unlike request, it returns as soon as
// ctx is done.
func (k *WAL) copyAll(ctx context.Context) bool {
	result := make(chan bool, 1)
	go func() {
		var complete bool
		err := k.request(ctx, func(int) error {
			complete = true
			return nil
		})
		result <- complete && err == nil
	}()
	select {
	case complete := <-result:
		return complete
	case <-ctx.Done():
		return false
	}
}

// truncate shortens the WAL as far as its readers allow. It is called with mu held.
func (k *WAL) truncate(w *writer) error {
	return w.maintain(func(w *writer) error {
		// Remove the unused end of the file first, because the checkpoint may need room to enlarge the database.
		if w.pages > 0 {
			if err := w.truncateWAL(w.walBytes()); err != nil {
				return err
			}
		}
		return k.restart(w, sqlite3.CHECKPOINT_TRUNCATE)
	})
}

// truncateWAL frees the space of the WAL's file beyond size, which must include all committed frames and the frames of
// the current transaction. Nobody uses the rest, because readers see only committed frames, and w holds SQLite's write
// lock. No other function of the store may truncate the file.
func (w *writer) truncateWAL(size int64) error {
	if size > w.usage.WALBytes() {
		return nil
	}
	return os.Truncate(w.location.WAL(), size)
}

// restart tries to restart the WAL with a checkpoint on w, and lets the waiting readers go on. It is called with mu
// held.
func (k *WAL) restart(w *writer, mode sqlite3.CheckpointMode) (err error) {
	var restarts bool
	defer func() { k.gaps.Finish(restarts) }()
	if restarts, err = w.checkpoint(mode); restarts {
		w.pages = 0
		w.committed(0, false)
	}
	return err
}

// checkpoint runs a checkpoint on the writing connection, whose transaction must be empty. It does not wait for
// readers, and reports whether it has done all that mode asks for.
func (w *writer) checkpoint(mode sqlite3.CheckpointMode) (bool, error) {
	if err := errors.Join(w.c.exec("ROLLBACK"), w.c.db.BusyTimeout(0)); err != nil {
		return false, err
	}
	w.forgetOperations()
	_, _, err := w.c.db.WALCheckpoint("main", mode)
	if err != nil && !errors.Is(err, sqlite3.BUSY) {
		return false, err
	}
	return err == nil, errors.Join(w.c.db.BusyTimeout(busyTimeout), w.begin())
}
