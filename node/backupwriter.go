package node

import (
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/logpart"
)

const (
	backupTimeout = 5 * time.Minute // of a step
	backupRetry   = time.Minute     // after a full backup has failed
	logPartBytes  = 4 << 20         // of a run
	smallRun      = 256 << 10       // a run up to this size is replaced by one that goes on
	allFullKept   = 48 * time.Hour  // of older full backups, one per day is kept
)

// backupWriter writes the backup while this node leads.
type backupWriter struct {
	*continuous

	cluster    string
	repository *archive.Repository
	at         uint64 // index up to which the log is in the repository; see logs
	whole      bool   // a full backup leads to at
	last       *archive.Run
	offset     uint64 // at the last step
	time       int64  // of the store, then

	// origin is saved before the first full backup, so that the moments before that one can
	// be restored too. nil = there is a full backup, or this node no longer has the origin.
	origin *replication.Origin

	full     *fullBackup // under way; nil = none is
	fullAt   uint64      // index of the last one; 0 = it has failed
	nextFull time.Time
}

// openWriter opens the repository.
func (c *continuous) openWriter(ctx context.Context) (*backupWriter, error) {
	repository, err := archive.Create(ctx, c.cfg.To)
	if err != nil {
		return nil, err
	}
	return &backupWriter{continuous: c, cluster: c.n.ClusterID(), repository: repository}, nil
}

// takeOver continues the backup from where the last leader left it.
func (c *continuous) takeOver(ctx context.Context) (*backupWriter, error) {
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	w, err := c.openWriter(ctx)
	if err != nil {
		return nil, err
	}
	writer := w.cluster + "-" + c.n.cfg.ID
	if err = w.locate(ctx); err == nil {
		err = w.repository.Sign(ctx, writer)
	}
	if err != nil {
		w.close()
		return nil, err
	}
	c.report(func(p *BackupProgress) { p.Writer = writer })
	return w, nil
}

// locate finds out how far the repository goes.
func (w *backupWriter) locate(ctx context.Context) error {
	newest, err := w.repository.Newest(ctx, w.cluster)
	if err != nil {
		return err
	}
	if newest != nil && newest.Index > 0 {
		w.whole, w.fullAt, w.nextFull = true, newest.Index, newest.Created.Add(w.cfg.Interval)
		w.at, err = w.repository.LogEnd(ctx, w.cluster, newest.Index)
		return err
	}
	if w.origin, err = w.n.replica.Backups.Origin(); w.origin != nil {
		w.at, err = w.repository.LogEnd(ctx, w.cluster, w.origin.Index)
	}
	return err
}

// logs reports whether the log can be written after at. If not, a full backup must begin first.
func (w *backupWriter) logs() bool { return w.at > 0 || w.origin != nil }

func (w *backupWriter) close() {
	if w.full != nil {
		w.full.cancel()
		<-w.full.done //nolint:errcheck // it was cancelled
	}
	w.repository.Close()
}

// step writes what is due.
func (w *backupWriter) step(ctx context.Context) (err error) {
	if w.watchFull(); w.logs() {
		writing, cancel := context.WithTimeout(ctx, backupTimeout)
		defer cancel()
		err = w.writeLog(writing)
		w.n.replica.Snapshots.KeepLog(w.at + 1)
	}
	if err != nil && w.origin != nil {
		return err // without the log, the origin would be restored as if nothing had been written
	}
	if w.full == nil && (w.at == 0 || w.at != w.fullAt && time.Now().After(w.nextFull)) {
		w.full = w.beginFull(ctx, w.origin)
	}
	return err
}

// position returns the store's offset and time, and an index that has at least that offset.
func (w *backupWriter) position() (offset uint64, storeTime int64, index uint64) {
	w.n.fsm.View(func(v *fsm.View) { offset, storeTime = v.Offset, v.Time })
	return offset, storeTime, w.n.replica.Status().AppliedIndex
}

// writeLog writes what was applied until now.
func (w *backupWriter) writeLog(ctx context.Context) error {
	now := time.Now()
	offset, _, end := w.position()
	if w.at >= end {
		if err := w.repository.CheckRun(ctx, w.last); err != nil {
			return err
		}
	}
	for w.at < end {
		latest, storeTime, applied := w.position()
		part, err := w.n.replica.Backups.ReadLog(w.at, logPartBytes)
		if errors.Is(err, logpart.ErrTrimmed) {
			w.at, w.whole, w.last, w.origin = 0, false, nil, nil
		}
		if err != nil {
			return err
		}
		if part.Last >= applied {
			w.offset, w.time = latest, storeTime
		}
		if err := w.write(ctx, part); err != nil {
			return err
		}
	}
	if w.whole {
		w.report(func(p *BackupProgress) { p.Index, p.Offset, p.Time, p.Error = w.at, offset, now, "" })
	}
	return nil
}

// write stores a part of the log, together with the last run if that is small.
func (w *backupWriter) write(ctx context.Context, part *logpart.Part) error {
	run := &archive.Run{Cluster: w.cluster, First: part.First, Last: part.Last, Offset: w.offset, TimeMS: w.time, Entries: part.Data}
	if w.last != nil && len(w.last.Entries) < smallRun {
		run.First, run.Entries = w.last.First, logpart.Join(w.last.Entries, part.Data)
	}
	if err := w.repository.AddRun(ctx, run, w.last); err != nil {
		return err
	}
	w.at, w.last = run.Last, run
	return nil
}

// fullBackup is a full backup under way.
type fullBackup struct {
	cancel context.CancelFunc
	began  chan uint64 // the index of its snapshot; Save may need a second one
	done   chan error
}

// watchFull notes what has become of the full backup under way.
func (w *backupWriter) watchFull() {
	if w.full == nil {
		return
	}
	select {
	case w.fullAt = <-w.full.began:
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
			w.fullAt, w.nextFull = 0, time.Now().Add(min(w.cfg.Interval, backupRetry))
			w.report(func(p *BackupProgress) { p.FullError = err.Error() })
			return
		}
		w.whole, w.origin, w.nextFull = w.at > 0, nil, time.Now().Add(w.cfg.Interval)
		w.report(func(p *BackupProgress) { p.FullError = "" })
	default:
	}
}

func (w *backupWriter) beginFull(ctx context.Context, origin *replication.Origin) *fullBackup {
	ctx, cancel := context.WithCancel(ctx)
	f := &fullBackup{cancel: cancel, began: make(chan uint64, 2), done: make(chan error, 1)}
	go func() {
		if origin != nil {
			w.begin(ctx, origin)
		}
		err := w.n.saveBackup(ctx, w.repository, func(index uint64) { f.began <- index })
		if err == nil {
			w.prune(ctx)
		}
		f.done <- err
	}()
	return f
}

// begin saves the origin of a cluster that is new to the target.
func (w *backupWriter) begin(ctx context.Context, origin *replication.Origin) {
	if err := w.n.saveOrigin(ctx, w.repository, origin); err != nil && ctx.Err() == nil {
		w.n.log.Warn("the moments before the first full backup could not be saved", "error", err)
	}
	var others *archive.AmbiguousError
	if _, err := w.repository.Lineage(ctx, ""); errors.As(err, &others) {
		w.n.log.Warn("the target has backups of a cluster that this one does not continue: a restore will need --cluster", "target", w.cfg.To.Name, "cluster", w.cluster)
	}
}

// prune removes the backups of this cluster that are no longer kept.
func (w *backupWriter) prune(ctx context.Context) {
	if w.cfg.KeepDays == 0 {
		return
	}
	now := time.Now()
	_, _, err := archive.Prune(ctx, w.cfg.To, archive.Retention{
		Cluster: w.cluster, Newest: 1, Since: now.AddDate(0, 0, -w.cfg.KeepDays), Daily: now.Add(-allFullKept),
	})
	if err != nil && ctx.Err() == nil {
		w.n.log.Warn("old backups could not be removed", "error", err)
	}
}
