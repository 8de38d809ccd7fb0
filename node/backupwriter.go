package node

import (
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	backupTimeout = 5 * time.Minute // of a step
	backupRetry   = time.Minute     // after a full backup has failed
	logPartBytes  = 4 << 20         // of a run
	smallRun      = 256 << 10       // a run up to this size is replaced by one that goes on
)

// backupWriter writes the backup while this node leads.
type backupWriter struct {
	*continuous

	cluster    string
	repository *archive.Repository
	at         uint64 // index up to which the log is in the repository; 0 = begin with a full backup
	whole      bool   // a full backup leads to at
	last       *archive.Run
	offset     uint64 // at the last step
	time       int64  // of the store, then

	full     *fullBackup // under way; nil = none is
	fullAt   uint64      // index of the last one; 0 = it has failed
	nextFull time.Time
}

// takeOver finds out how far the last leader came.
func (c *continuous) takeOver(ctx context.Context) (*backupWriter, error) {
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	w := &backupWriter{continuous: c, cluster: c.n.ClusterID()}
	var err error
	if w.repository, err = archive.Create(ctx, c.cfg.To); err != nil {
		return nil, err
	}
	newest, err := w.repository.Newest(ctx, w.cluster)
	if errors.Is(err, archive.ErrPublicKey) {
		newest, err = nil, nil // begin with a full backup
	}
	if err == nil && newest != nil && newest.Index > 0 {
		w.whole, w.fullAt, w.nextFull = true, newest.Index, newest.Created.Add(c.cfg.Interval)
		w.at, err = w.repository.LogEnd(ctx, w.cluster, newest.Index)
	}
	if err != nil {
		w.repository.Close()
		return nil, err
	}
	return w, nil
}

func (w *backupWriter) close() {
	if w.full != nil {
		w.full.cancel()
		<-w.full.done //nolint:errcheck // it was cancelled
	}
	w.repository.Close()
}

// step writes what is due.
func (w *backupWriter) step(ctx context.Context) error {
	if w.watchFull(ctx); w.at == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	err := w.writeLog(ctx)
	w.n.replica.KeepLog(w.at + 1)
	return err
}

// writeLog writes what was applied until now.
func (w *backupWriter) writeLog(ctx context.Context) error {
	now := time.Now()
	var offset uint64
	var storeTime int64
	w.n.fsm.View(func(v *fsm.View) { offset, storeTime = v.Offset, v.Time })
	end := w.n.replica.Status().AppliedIndex // it has that offset, or more
	if w.at >= end {
		if err := w.repository.CheckRun(ctx, w.last); err != nil {
			return err
		}
	}
	for w.at < end {
		part, err := w.n.replica.ReadLog(w.at, logPartBytes)
		if errors.Is(err, replication.ErrTrimmed) {
			w.at, w.whole, w.last = 0, false, nil
		}
		if err != nil {
			return err
		}
		if part.Last >= end {
			w.offset, w.time = offset, storeTime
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
func (w *backupWriter) write(ctx context.Context, part *replication.LogPart) error {
	run := &archive.Run{Cluster: w.cluster, First: part.First, Last: part.Last, Offset: w.offset, TimeMS: w.time, Entries: part.Data}
	if w.last != nil && len(w.last.Entries) < smallRun {
		run.First, run.Entries = w.last.First, replication.JoinLog(w.last.Entries, part.Data)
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

// watchFull begins a full backup when one is due, and notes what has become of it.
func (w *backupWriter) watchFull(ctx context.Context) {
	if w.full == nil {
		if w.at == 0 || w.at != w.fullAt && time.Now().After(w.nextFull) {
			w.full = w.beginFull(ctx)
		}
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
		w.whole, w.nextFull = w.at > 0, time.Now().Add(w.cfg.Interval)
		w.report(func(p *BackupProgress) { p.FullError = "" })
	default:
	}
}

func (w *backupWriter) beginFull(ctx context.Context) *fullBackup {
	ctx, cancel := context.WithCancel(ctx)
	f := &fullBackup{cancel: cancel, began: make(chan uint64, 2), done: make(chan error, 1)}
	go func() {
		err := w.n.saveBackup(ctx, w.repository, func(index uint64) { f.began <- index })
		if err == nil {
			w.prune(ctx)
		}
		f.done <- err
	}()
	return f
}

// prune removes full backups that are no longer kept. Of those that are older than two days,
// the first one of each day is enough, since the log leads from it to every moment.
func (w *backupWriter) prune(ctx context.Context) {
	if w.cfg.KeepDays == 0 {
		return
	}
	now, days := time.Now(), map[time.Time]bool{}
	_, _, err := archive.Prune(ctx, w.cfg.To, func(newer int, e *archive.Entry) bool {
		age, day := now.Sub(e.Created), e.Created.Truncate(24*time.Hour)
		first := !days[day]
		days[day] = days[day] || e.Cluster == w.cluster
		return e.Cluster != w.cluster || newer == 0 || age < 48*time.Hour || first && age < time.Duration(w.cfg.KeepDays)*24*time.Hour
	})
	if err != nil && ctx.Err() == nil {
		w.n.log.Warn("old backups could not be removed", "error", err)
	}
}
