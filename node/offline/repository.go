package offline

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication/logpart"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// replayRepository replays the newest backup that is not past the restore point, and the log
// after it.
func (r *restore) replayRepository(p *replay.Replay) error {
	repository, err := archive.Open(r.ctx, r.source)
	if err != nil {
		return err
	}
	defer repository.Close()
	e, next, err := r.choose(repository)
	if err != nil {
		return err
	}
	if r.to.Cluster == "" && !r.probing {
		r.warnOfOrphans(repository)
	}
	base, err := r.replayFrom(p, repository, e)
	gap := errors.Is(err, archive.ErrGap)
	if err != nil && !gap {
		return err
	}
	// A later backup can reveal a gap. If the cluster archived its log, the replay should have reached the
	// offset of that backup, so ending before that offset means that a part of the log is missing.
	if next != nil {
		gap = next.Offset > r.Offset() && (gap || e.Continuous || p.Index() > base)
	}
	if p.Index() == 0 {
		return fmt.Errorf("%s: %w: there is nothing to restore", r.source.Name, archive.ErrGap)
	}
	if !gap || r.probing {
		return nil
	}
	return r.endAtGap()
}

// replayFrom restores the backup e, and then replays the following log up to the restore point or the first gap.
// It returns the log index at which the backup was taken.
func (r *restore) replayFrom(
	p *replay.Replay, repository *archive.Repository, e *archive.Entry,
) (base uint64, err error) {
	r.chosen = true
	r.noteSQLite(e.SQLite)
	if !e.Empty() {
		r.Preallocate(e.Size())
		if err := p.Backup(repository.Open(r.ctx, e)); err != nil {
			return 0, err
		}
	}
	base = p.Index()
	if r.reached() {
		return base, errReached
	}
	var stopped error // an error from the replay, as opposed to the repository
	err = repository.ReadLog(r.ctx, e.Cluster, base, func(run *archive.Run) error {
		r.noteSQLite(run.SQLite)
		if !r.reached() {
			r.offsets.expect(run)
		}
		stopped = p.Log(&logpart.Part{First: run.First, Last: run.Last, Data: run.Entries})
		return stopped
	})
	if r.reached() && (stopped == nil || errors.Is(stopped, replay.ErrOtherHistory)) {
		// The log after the restore point was read only to verify the replay, so it may be missing or
		// damaged.
		return base, cmp.Or(r.ctx.Err(), r.endLog(p, nil), errReached)
	}
	return base, r.endLog(p, err)
}

// warnOfOrphans warns about clusters that have a log but no full backup. Their changes cannot be restored, and may
// be later than the restored changes.
func (r *restore) warnOfOrphans(repository *archive.Repository) {
	orphans, err := repository.OrphanedLogs(r.ctx)
	if err != nil {
		r.cfg.Logger.Warn("the logs of other clusters could not be listed", "error", err)
	}
	for _, cluster := range orphans {
		r.cfg.Logger.Warn("another cluster has a log but no full backup: its changes are not restored",
			"cluster", cluster)
	}
}

// endAtGap is called where a part of the log is missing. It fails if a restore point was given.
func (r *restore) endAtGap() error {
	if !r.to.given() {
		r.incomplete = true
		r.cfg.Logger.Warn("a part of the log is missing: later changes are not restored",
			"after_offset", r.Offset())
		return nil
	}
	var end time.Time
	r.View(func(v *fsm.View) { end = time.UnixMilli(v.Time).UTC() })
	return fmt.Errorf("%s does not reach that moment: %w after offset %d of %s",
		r.source.Name, archive.ErrGap, r.Offset(), end.Format(time.RFC3339Nano))
}

// choose returns the newest backup that is not past the restore point, and the backup that follows it. The
// second result is nil if no backup follows, or if that backup belongs to a cluster that did not exist yet at
// the restore point.
func (r *restore) choose(repository *archive.Repository) (e, next *archive.Entry, err error) {
	list, err := r.lineage(repository)
	if err != nil {
		return nil, nil, err
	}
	for i, e := range slices.Backward(list) {
		if r.to.before(e.Offset, e.TimeMS) {
			continue
		}
		// An offset can be compared with a time here, because the offsets of a restored cluster start at
		// the time of the restore in microseconds.
		if i+1 < len(list) && (list[i+1].Cluster == e.Cluster || r.to.Time.UnixMicro() > int64(list[i+1].Offset)) {
			next = &list[i+1]
		}
		return &e, next, nil
	}
	return nil, nil, &tooEarlyError{r.source.Name, list[0].Offset, list[0].TimeMS}
}

// lineage returns the backups of the chosen cluster and its ancestors; there is at least one.
func (r *restore) lineage(repository *archive.Repository) ([]archive.Entry, error) {
	list, err := repository.Lineage(r.ctx, r.to.Cluster)
	switch {
	case err != nil || len(list) > 0:
		return list, err
	case r.to.Cluster == "":
		return nil, fmt.Errorf("%s has %w", r.source.Name, archive.ErrEmpty)
	}
	return nil, fmt.Errorf("%s has no such backup: see kissvdb backup list", r.source.Name)
}
