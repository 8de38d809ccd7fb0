package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/permission"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/logpart"
)

const (
	// stepTimeout is the time limit for taking over the backup, and for writing the log in writer.step.
	stepTimeout = 5 * time.Minute
	// fullRetryDelay is the pause before a failed full backup is retried.
	fullRetryDelay = time.Minute
	// appliedPoll is the pause before writeLog tries again to read an entry that the store has applied, but that
	// the replication layer does not report as applied yet.
	appliedPoll = time.Millisecond
	// logPartBytes limits how much of the log is read for one archive.Run.
	logPartBytes = 4 << 20
	// smallRun is the size below which an archive.Run, a stored piece of the log, is rewritten with the new
	// entries appended. Once a run has reached this size, new entries start a new run.
	smallRun = 256 << 10
	// keepAllFull is the age up to which all full backups are kept. Beyond it, one backup per day is kept.
	keepAllFull = 48 * time.Hour
)

// writer writes the backup while this node leads.
type writer struct {
	cfg      Config
	src      *Source
	log      *slog.Logger
	progress *tracker
	saving   *atomic.Bool

	cluster    string
	repository *archive.Repository
	at         uint64 // index up to which the log is in the repository; see canLog
	// restorable is true if a full backup and the log after it cover all entries up to w.at.
	restorable bool
	last       *archive.Run
	// offset is the store's offset when the writer last caught up with the log.
	offset uint64
	// time is the store's time when the writer last caught up with the log.
	time int64

	// origin is the cluster's initial state. It is saved before the first full backup, so that earlier
	// moments can be restored too. It is nil if a full backup exists, or if this node no longer has the
	// initial state.
	origin *replication.Origin

	full     *fullBackup // the full backup in progress, or nil
	fullAt   uint64      // the log index of the last full backup, or zero if it failed
	nextFull time.Time
	// olderFull is true if the last full backup was taken before the cluster was upgraded.
	olderFull bool
	// plainAt is the index of the newest backup if the repository had only backups without a log, and otherwise zero.
	plainAt uint64

	// recalled delivers when the latest gap that recallGaps has found was closed. It is nil before that call.
	recalled     <-chan time.Time
	cancelRecall context.CancelFunc
}

// locate initializes w from the repository's content. In particular, it sets w.at to the index after which the
// archived log has to be continued.
func (w *writer) locate(ctx context.Context) error {
	newest, err := w.repository.Newest(ctx, w.cluster)
	if err != nil {
		return err
	}
	if newest != nil && newest.Index > 0 {
		w.restorable = true
		w.fullAt, w.olderFull = newest.Index, newest.Format < record.FormatVersioned
		w.nextFull = newest.Created.Add(w.cfg.Interval)
		if w.at, err = w.repository.LogEnd(ctx, w.cluster, newest.Index); err != nil || w.at > newest.Index {
			return err
		}
		last, err := w.repository.LastIndex(ctx, w.cluster)
		if err != nil {
			return err
		}
		if last == 0 && !newest.Continuous {
			w.plainAt = newest.Index
		}
		w.rewind(last)
		return nil
	}
	if w.origin, err = w.src.Log.Origin(); err != nil {
		return err
	}
	if w.origin != nil {
		w.at, err = w.repository.LogEnd(ctx, w.cluster, w.origin.Index)
		return err
	}
	// The log may follow a backup that this node cannot read, as when it has only the public key.
	w.at, err = w.repository.LastIndex(ctx, w.cluster)
	return err
}

// inherit takes over the attempts of earlier leaders. An attempt that has left no backup in the repository has failed.
func (w *writer) inherit(a Attempts) {
	switch newest := w.nextFull.Add(-w.cfg.Interval); {
	case a.Count > 0 && newest.Before(a.Changed):
		a, w.fullAt, w.nextFull = a.interrupted(), 0, time.Time{}
		failure := fmt.Sprintf("a change of the leader interrupted attempt %d, and the next begins at %s: "+
			"if leaders run short of disk space, enlarge the disks or use a faster target",
			a.Count, a.Changed.Add(a.Pause).UTC().Format(time.RFC3339))
		w.progress.update(func(p *Progress) { p.FullError, p.Attempts = failure, a })
	case a.Count > 0 || w.progress.Load().Attempts.Count > 0: // A member has missed the end of the last attempt.
		w.progress.endFull("")
	case w.progress.Load().FullError != "": // The last leader has not retried its failed attempt.
		w.fullAt, w.nextFull = 0, time.Time{}
	}
}

// recallGaps starts to look for the gaps that earlier writers have left, except for those that w is about to fill.
// Reading the older backups must not keep w from writing, so it happens in the background, and errors are ignored.
func (w *writer) recallGaps(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	at, recalled := w.at, make(chan time.Time, 1)
	w.recalled, w.cancelRecall = recalled, cancel
	go func() {
		defer close(recalled)
		var latest time.Time
		gaps, _ := w.repository.Gaps(ctx, maxListed)
		for _, gap := range gaps {
			if gap.Cluster == w.cluster && gap.Index <= at && gap.Closed.After(latest) {
				latest = gap.Closed
			}
		}
		recalled <- latest
	}()
}

// pollRecall renews the warning about gaps once recallGaps has found one.
func (w *writer) pollRecall() {
	select {
	case closed := <-w.recalled:
		if closed.After(w.progress.Load().Gap) {
			w.progress.update(func(p *Progress) { p.Gap = closed })
		}
	default:
	}
}

// skipGap reports that the entries after w.at are gone, and makes the backup resume with a full backup.
func (w *writer) skipGap() {
	if w.plainAt == 0 || w.at > w.plainAt { // A log that has not begun cannot have a gap.
		w.log.Warn("the backup has a gap, because the log was compacted before it was saved: a full backup follows",
			"target", w.cfg.To.Name, "after_entry", w.at)
		w.progress.update(func(p *Progress) { p.Gap = time.Now() })
	}
	w.at, w.restorable = 0, false
	w.last, w.origin = nil, nil
}

// rewind moves w.at back to last, the end of the archived log, if that log ends before the newest full backup and this
// node still has the missing entries. These entries are needed to restore a point in time between the end of the
// archived log and that backup.
func (w *writer) rewind(last uint64) {
	if last > 0 && last < w.at {
		if _, missing := w.src.Log.ReadLog(last, 1); missing == nil {
			w.at = last
		}
	}
}

// canLog reports whether the entries after w.at can be written. If not, a full backup must begin first.
func (w *writer) canLog() bool { return w.at > 0 || w.origin != nil }

func (w *writer) close() {
	if w.full != nil {
		w.full.cancel()
		<-w.full.done //nolint:errcheck // it was cancelled
	}
	if w.recalled != nil {
		w.cancelRecall()
		<-w.recalled
	}
	w.repository.Close()
}

// step writes the new log entries, and starts a full backup if one is due.
func (w *writer) step(ctx context.Context) (err error) {
	w.pollFull()
	w.pollRecall()
	if w.canLog() {
		writing, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		err = w.writeLog(writing)
		w.src.KeepLog(w.at + 1)
	}
	if err != nil && w.origin != nil {
		// Do not start the full backup while the log cannot be written. The full backup would first save the
		// cluster's initial state (w.origin). If the repository held only that state and no log, a restore would
		// look as if nothing had ever been written.
		return err
	}
	due := w.at == 0 || w.at != w.fullAt && time.Now().After(w.nextFull) || w.predatesUpgrade()
	if a := w.progress.Load().Attempts; due && w.full == nil && time.Since(a.Changed).Abs() >= a.Pause {
		w.progress.update(func(p *Progress) { p.Attempts = Attempts{Count: a.Count + 1, Changed: time.Now()} })
		w.full = w.startFull(ctx, w.origin)
	}
	return err
}

// predatesUpgrade reports whether the cluster is upgraded, but a restore might still have to replay SQL in an older
// record format. It returns false after a full backup has failed, because w.nextFull then schedules the retry.
func (w *writer) predatesUpgrade() (due bool) {
	w.src.Store.View(func(v *fsm.View) {
		due = v.Format >= record.FormatVersioned && w.fullAt != 0 && (w.olderFull || v.OutdatedSQL > w.fullAt)
	})
	return due
}

// position returns the store's offset and time, and a log index that covers all changes up to that offset.
func (w *writer) position() (offset uint64, storeTime int64, index uint64) {
	w.src.Store.View(func(v *fsm.View) { offset, storeTime, index = v.Offset, v.Time, v.Index })
	// An entry's changes become visible in the store slightly before Status().AppliedIndex advances, so take the
	// larger index.
	return offset, storeTime, max(index, w.src.Status().AppliedIndex)
}

// writeLog writes all entries that have been applied so far to the repository.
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
			w.skipGap()
		}
		if err != nil {
			return err
		}
		// ReadLog returns only entries that the replication layer reports as applied, which lags slightly behind
		// the store. Try again shortly.
		if part == nil {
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

// write stores a part of the log in the repository as an archive.Run. If the previously stored Run is small,
// write merges the two.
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
	cancel context.CancelFunc
	// started receives the log index of the backup's snapshot, twice if Save retries with a new snapshot.
	started chan uint64
	done    chan error
}

// pollFull records the progress of the running full backup.
func (w *writer) pollFull() {
	if w.full == nil {
		return
	}
	// Check first whether the backup has finished. If it has, the loop below receives every index that it sent.
	finished := len(w.full.done) > 0
	for len(w.full.started) > 0 {
		w.fullAt, w.olderFull = <-w.full.started, false
		if w.at == 0 {
			w.at = w.fullAt
		}
	}
	if !finished {
		return
	}
	err := <-w.full.done
	w.full.cancel()
	w.full = nil
	if err != nil {
		w.fullAt, w.nextFull = 0, time.Now().Add(w.cfg.retryDelay())
		w.progress.endFull(permission.Explain(err).Error())
		return
	}
	w.restorable, w.origin, w.nextFull = w.at > 0, nil, time.Now().Add(w.cfg.Interval)
	w.progress.endFull("")
}

func (w *writer) startFull(ctx context.Context, origin *replication.Origin) *fullBackup {
	ctx, cancel := context.WithCancel(ctx)
	f := &fullBackup{cancel: cancel, started: make(chan uint64, 2), done: make(chan error, 1)}
	w.saving.Store(true)
	go func() {
		if origin != nil {
			w.saveOrigin(ctx, origin)
		}
		err := w.src.save(ctx, w.repository, func(index uint64) { f.started <- index })
		w.saving.Store(false)
		if err == nil {
			w.prune(ctx)
		}
		f.done <- err
	}()
	return f
}

// saveOrigin saves the initial state of a cluster that has no backup in the target yet.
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
