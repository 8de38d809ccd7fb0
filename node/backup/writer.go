package backup

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/logpart"
)

const (
	stepTimeout    = 5 * time.Minute  // of a step
	fullRetryDelay = time.Minute      // after a full backup has failed
	appliedPoll    = time.Millisecond // see position
	logPartBytes   = 4 << 20          // of a run
	smallRun       = 256 << 10        // a run up to this size is extended instead of followed by a new one
	keepAllFull    = 48 * time.Hour   // of older full backups, one per day is kept
)

// writer writes the backup while this node leads.
type writer struct {
	cfg      Config
	src      *Source
	log      *slog.Logger
	progress *tracker

	cluster    string
	repository *archive.Repository
	at         uint64 // index up to which the log is in the repository; see canLog
	restorable bool   // a full backup and the log after it reach at
	last       *archive.Run
	offset     uint64 // at the last step
	time       int64  // of the store, then

	// origin is saved before the first full backup, so that earlier restore points are
	// available too. nil = there is a full backup, or this node no longer has the origin.
	origin *replication.Origin

	full     *fullBackup // in progress; nil = none
	fullAt   uint64      // index of the last one; 0 = it has failed
	nextFull time.Time
}

// locate finds the end of the log in the repository.
func (w *writer) locate(ctx context.Context) error {
	newest, err := w.repository.Newest(ctx, w.cluster)
	if err != nil {
		return err
	}
	if newest != nil && newest.Index > 0 {
		w.restorable = true
		w.fullAt = newest.Index
		w.nextFull = newest.Created.Add(w.cfg.Interval)
		if w.at, err = w.repository.LogEnd(ctx, w.cluster, newest.Index); err != nil || w.at > newest.Index {
			return err
		}
		return w.rewind(ctx)
	}
	if w.origin, err = w.src.Log.Origin(); w.origin != nil {
		w.at, err = w.repository.LogEnd(ctx, w.cluster, w.origin.Index)
	}
	return err
}

// rewind continues the log where it ends if that is before the newest full backup, and this node
// still has those entries. They are needed for the restore points in between.
func (w *writer) rewind(ctx context.Context) error {
	last, err := w.repository.LastIndex(ctx, w.cluster)
	if err == nil && last > 0 && last < w.at {
		if _, missing := w.src.Log.ReadLog(last, 1); missing == nil {
			w.at = last
		}
	}
	return err
}

// canLog reports whether the log can be written after at. If not, a full backup must begin first.
func (w *writer) canLog() bool { return w.at > 0 || w.origin != nil }

func (w *writer) close() {
	if w.full != nil {
		w.full.cancel()
		<-w.full.done //nolint:errcheck // it was cancelled
	}
	w.repository.Close()
}

// step writes what is due.
func (w *writer) step(ctx context.Context) (err error) {
	w.pollFull()
	if w.canLog() {
		writing, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		err = w.writeLog(writing)
		w.src.KeepLog(w.at + 1)
	}
	if err != nil && w.origin != nil {
		return err // without the log, the origin would be restored as if nothing had been written
	}
	if w.full == nil && (w.at == 0 || w.at != w.fullAt && time.Now().After(w.nextFull)) {
		w.full = w.startFull(ctx, w.origin)
	}
	return err
}

// position returns the store's offset and time, and an index that has at least that offset.
func (w *writer) position() (offset uint64, storeTime int64, index uint64) {
	w.src.Store.View(func(v *fsm.View) { offset, storeTime, index = v.Offset, v.Time, v.Index })
	// The store shows an entry a moment before the log counts it as applied.
	return offset, storeTime, max(index, w.src.Status().AppliedIndex)
}

// writeLog writes what was applied until now.
func (w *writer) writeLog(ctx context.Context) error {
	now := time.Now()
	offset, _, end := w.position()
	if w.at >= end {
		if err := w.repository.CheckRun(ctx, w.last); err != nil {
			return err
		}
	}
	for w.at < end {
		latest, storeTime, applied := w.position()
		part, err := w.src.Log.ReadLog(w.at, logPartBytes)
		if errors.Is(err, logpart.ErrTrimmed) {
			w.at, w.restorable = 0, false
			w.last, w.origin = nil, nil
		}
		if err != nil {
			return err
		}
		if part == nil { // the log does not count the last entry as applied yet
			if !task.Sleep(ctx, appliedPoll) {
				return ctx.Err()
			}
			continue
		}
		if part.Last >= applied {
			w.offset, w.time = latest, storeTime
		}
		if err := w.write(ctx, part); err != nil {
			return err
		}
	}
	if w.restorable {
		w.progress.update(func(p *Progress) { p.Index, p.Offset, p.Time, p.Error = w.at, offset, now, "" })
	}
	return nil
}

// write stores a part of the log, together with the last run if that is small.
func (w *writer) write(ctx context.Context, part *logpart.Part) error {
	run := &archive.Run{
		Cluster: w.cluster,
		First:   part.First, Last: part.Last,
		Offset: w.offset, TimeMS: w.time, SQLite: fsm.SQLiteVersion, Entries: part.Data,
	}
	if w.last != nil && len(w.last.Entries) < smallRun {
		run.First, run.Entries = w.last.First, logpart.Join(w.last.Entries, part.Data)
	}
	if err := w.repository.AddRun(ctx, run, w.last); err != nil {
		return err
	}
	w.at, w.last = run.Last, run
	return nil
}

// fullBackup is a full backup in progress.
type fullBackup struct {
	cancel  context.CancelFunc
	started chan uint64 // the index of its snapshot; Save may need a second one
	done    chan error
}

// pollFull records the progress of the running full backup.
func (w *writer) pollFull() {
	if w.full == nil {
		return
	}
	select {
	case w.fullAt = <-w.full.started:
		if w.at == 0 {
			w.at = w.fullAt
		}
	default:
	}
	select {
	case err := <-w.full.done:
		w.full.cancel()
		w.full = nil
		if err != nil {
			w.fullAt, w.nextFull = 0, time.Now().Add(min(w.cfg.Interval, fullRetryDelay))
			w.progress.update(func(p *Progress) { p.FullError = err.Error() })
			return
		}
		w.restorable, w.origin, w.nextFull = w.at > 0, nil, time.Now().Add(w.cfg.Interval)
		w.progress.update(func(p *Progress) { p.FullError = "" })
	default:
	}
}

func (w *writer) startFull(ctx context.Context, origin *replication.Origin) *fullBackup {
	ctx, cancel := context.WithCancel(ctx)
	f := &fullBackup{cancel: cancel, started: make(chan uint64, 2), done: make(chan error, 1)}
	go func() {
		if origin != nil {
			w.saveOrigin(ctx, origin)
		}
		err := w.src.save(ctx, w.repository, func(index uint64) { f.started <- index })
		if err == nil {
			w.prune(ctx)
		}
		f.done <- err
	}()
	return f
}

// saveOrigin saves the origin of a cluster that is new to the target.
func (w *writer) saveOrigin(ctx context.Context, origin *replication.Origin) {
	if err := w.src.saveOrigin(ctx, w.repository, origin); err != nil && ctx.Err() == nil {
		w.log.Warn("the history before the first full backup could not be saved", "error", err)
	}
	var others *archive.AmbiguousError
	if _, err := w.repository.Lineage(ctx, ""); errors.As(err, &others) {
		w.log.Warn(
			"the target has backups of a cluster that is not an ancestor of this one: a restore will need --cluster",
			"target", w.cfg.To.Name, "cluster", w.cluster)
	}
}

// prune removes the backups of this cluster that are no longer kept.
func (w *writer) prune(ctx context.Context) {
	if w.cfg.KeepDays == 0 {
		return
	}
	now := time.Now()
	_, _, err := archive.Prune(ctx, w.cfg.To, archive.Retention{
		Cluster: w.cluster, Newest: 1, Since: now.AddDate(0, 0, -w.cfg.KeepDays), Daily: now.Add(-keepAllFull),
	})
	if err != nil && ctx.Err() == nil {
		w.log.Warn("old backups could not be removed", "error", err)
	}
}
