package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/permission"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/host"
)

// The leader writes the continuous backup, which consists of periodic full backups and the log between them.
// Followers poll the leader's progress and retain the log entries that are not backed up yet, so that any
// follower can take over. If two nodes both believe that they are the leader, they write the same entries, which
// is harmless.
const (
	writeInterval  = 2 * time.Second  // how often the log is written
	followInterval = 10 * time.Second // how often followers poll the progress
	maxLag         = 30 * time.Second // how far the backup may lag without a warning
	gapWarningTime = 24 * time.Hour   // how long the nodes warn of a gap in the log

	startPoll        = 50 * time.Millisecond // how often a starting node checks whether it has caught up
	signatureTimeout = 2 * time.Second       // the time limit for checkShared
)

// continuous runs the continuous backup on one node. It writes the backup while the node is the leader, and
// tracks the leader's progress otherwise.
type continuous struct {
	cfg      Config
	src      *Source
	log      *slog.Logger
	progress tracker
	saving   atomic.Bool // whether a writer is saving a full backup
	// unshared holds a warning if this node cannot confirm that it has the same target as the leader. It is
	// nil if the target is shared or has not been checked.
	unshared atomic.Pointer[string]
}

// Progress describes how far the continuous backup reaches.
type Progress struct {
	// Index is the index of the newest log entry in the backup.
	Index uint64 `json:"index"`
	// Offset is the offset of the newest change in the backup. It is zero until there is a full backup.
	Offset uint64 `json:"offset"`
	// Time is when the backup was last up to date. Initially, it is when the node started.
	Time  time.Time `json:"time"`
	Error string    `json:"error,omitempty"`

	FullError string   `json:"full_error,omitempty"` // why the last full backup has failed
	Attempts  Attempts `json:"attempts,omitzero"`
	// Gap is when the latest known gap in the backup's log was found or closed. It is zero if none is known.
	Gap time.Time `json:"gap,omitzero"`
	// Writer is the name of the marker that the leader has stored with archive.Repository.Sign. Followers look
	// for the marker to check that they use the same repository.
	Writer string `json:"writer,omitempty"`
}

func newContinuous(cfg Config, src *Source, log *slog.Logger) *continuous {
	c := &continuous{cfg: cfg, src: src, log: log}
	c.progress.Store(&Progress{Time: time.Now()})
	return c
}

// Age returns how far the backup lags.
func (p *Progress) Age() time.Duration { return max(0, time.Since(p.Time)) }

// tracker holds the current Progress for concurrent readers. Updates need no lock, because there is only one
// writer at a time: continuous.run, and then continuous.flush after run has returned.
type tracker struct{ atomic.Pointer[Progress] }

func (t *tracker) update(change func(*Progress)) {
	p := *t.Load()
	change(&p)
	t.Store(&p)
}

// endFull records that a full backup has ended, and why it has failed, if it has.
func (t *tracker) endFull(failure string) {
	t.update(func(p *Progress) { p.FullError, p.Attempts = failure, Attempts{Changed: time.Now()} })
}

// checks returns the health checks. If a backup that was requested from this node has failed, requestFailure says why.
func (c *continuous) checks(requestFailure string) []host.Check {
	p := c.progress.Load()
	check := host.Check{Name: "backup", Detail: fmt.Sprintf("offset %d in %s", p.Offset, c.cfg.To.Name)}
	if p.Age() >= maxLag {
		check.Warning = fmt.Sprintf("%s has not been updated since %s",
			c.cfg.To.Name, p.Time.UTC().Format(time.RFC3339))
		if p.Error != "" {
			check.Warning += ": " + p.Error
		}
	}
	if unshared := c.unshared.Load(); unshared != nil {
		check.Warning = *unshared
	}
	full := host.Check{Name: "full_backup", Detail: "none has failed"}
	if failure := cmp.Or(p.FullError, requestFailure); failure != "" {
		full.Warning = fmt.Sprintf("the last full backup to %s has failed: %s", c.cfg.To.Name, failure)
	}
	checks := []host.Check{check, full}
	if time.Since(p.Gap) < gapWarningTime {
		warning := fmt.Sprintf("the log in %s has a gap before %s: kissvdb backup verify lists the moments that "+
			"cannot be restored; more disk space and a larger RAFT_LOG_MAX_BYTES give the backup more time",
			c.cfg.To.Name, p.Gap.UTC().Format(time.RFC3339))
		checks = append(checks, host.Check{Name: "backup_gap", Warning: warning})
	}
	return checks
}

func (c *continuous) run(ctx context.Context) {
	var w *writer
	var polled time.Time
	for c.src.Status().Cluster == "" || !c.src.CaughtUp() {
		if !task.Sleep(ctx, startPoll) {
			return
		}
	}
	for ok := true; ok; ok = task.Sleep(ctx, cmp.Or(c.cfg.writeInterval, writeInterval)) {
		if !c.src.Status().Leads || c.src.Contested() {
			if w != nil {
				w.close()
				w = nil
			}
			if time.Since(polled) >= followInterval || c.progress.Load().Index == 0 {
				polled = time.Now()
				c.follow(ctx)
				c.checkShared(ctx)
			}
			continue
		}
		var err error
		if w == nil {
			c.unshared.Store(nil)
			w, err = c.takeOver(ctx)
		}
		if err == nil {
			err = w.step(ctx)
		}
		if errors.Is(err, archive.ErrGone) {
			c.log.Warn("the target of the backup was emptied or replaced: resuming from its current content",
				"target", c.cfg.To.Name)
			c.progress.update(func(p *Progress) { p.Index, p.Offset, p.Writer = 0, 0, "" })
			c.progress.endFull("")
			w.close()
			w = nil
		}
		if err != nil && ctx.Err() == nil {
			reason := permission.Explain(err).Error()
			c.progress.update(func(p *Progress) { p.Error = reason })
		}
	}
	if w != nil {
		w.close()
	}
}

// openWriter opens the repository.
func (c *continuous) openWriter(ctx context.Context) (*writer, error) {
	repository, err := archive.Create(ctx, c.cfg.To)
	if err != nil {
		return nil, err
	}
	return &writer{
		cfg: c.cfg, src: c.src, log: c.log, progress: &c.progress, saving: &c.saving,
		cluster: c.src.Status().Cluster, repository: repository,
	}, nil
}

// takeOver continues the backup from where the last leader left it.
func (c *continuous) takeOver(ctx context.Context) (*writer, error) {
	opening, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	w, err := c.openWriter(opening)
	if err != nil {
		return nil, err
	}
	signature := w.cluster + "-" + c.src.NodeID
	if err = w.locate(opening); err == nil {
		err = w.repository.Sign(opening, signature)
	}
	if err != nil {
		w.close()
		return nil, err
	}
	c.progress.update(func(p *Progress) { p.Writer = signature })
	if p := c.src.LeaderProgress(ctx); p != nil {
		w.inherit(p.Attempts)
	}
	w.recallGaps(ctx)
	return w, nil
}

// follow copies the leader's backup progress, and protects the log entries that the backup still lacks from
// compaction, so that this node can continue the backup if it becomes the leader.
func (c *continuous) follow(ctx context.Context) {
	if p := c.src.LeaderProgress(ctx); p != nil {
		c.progress.Store(p)
		c.src.KeepLog(p.Index + 1)
	}
}

// checkShared verifies that this node and the leader use the same target, by looking for the marker that
// the leader stored there.
func (c *continuous) checkShared(ctx context.Context) {
	signature := c.progress.Load().Writer
	// The leader reports no marker if it has not connected to its backup target yet, or if it runs an older
	// version.
	if signature == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, signatureTimeout)
	defer cancel()
	signed, err := c.cfg.To.Signed(ctx, signature)
	warning := fmt.Sprintf("%s is not shared with the leader: "+
		"BACKUP_TO must be the same folder or bucket on all nodes, or each leader leaves only a part of the backup",
		c.cfg.To.Name)
	switch {
	case signed:
		c.unshared.Store(nil)
		return
	case err != nil:
		warning = fmt.Sprintf("this node could not continue the backup in %s: %v", c.cfg.To.Name, err)
	}
	c.unshared.Store(&warning)
}

// Every node that shuts down writes the rest of its log to the backup, even a follower. If all nodes stop at
// once there may be no leader to do so. The backup still gets every acknowledged write, because each write was
// applied at least by the node that acknowledged it.
const (
	flushTimeout = 3 * time.Second
	// flushReserve is the part of the shutdown time that is kept for closing the log and the stores.
	flushReserve = 750 * time.Millisecond
	// flushPollTimeout is the time limit for polling the leader's progress.
	flushPollTimeout = 250 * time.Millisecond
	flushAttempts    = 3
)

func (c *continuous) flush(ctx context.Context) {
	if ctx.Err() != nil || c.src.Status().Cluster == "" || c.src.Contested() {
		return
	}
	limit := flushTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)-flushReserve)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	saved := c.progress.Load().Index
	if !c.src.Status().Leads {
		polling, cancel := context.WithTimeout(ctx, flushPollTimeout)
		defer cancel()
		c.follow(polling)
		saved = max(saved, c.progress.Load().Index)
	}
	if saved >= c.src.Status().AppliedIndex {
		return
	}
	err := c.writeRest(ctx, saved)
	for try := 1; err != nil && try < flushAttempts && ctx.Err() == nil; try++ {
		err = c.writeRest(ctx, 0)
	}
	if err != nil {
		c.log.Warn("the latest changes could not be written to the backup", "target", c.cfg.To.Name, "error", err)
	}
}

// writeRest backs up the log entries that follow the given index. If that index is zero, writeRest looks up
// where the log in the repository ends, which is slow if that log has many pieces.
func (c *continuous) writeRest(ctx context.Context, after uint64) error {
	w, err := c.openWriter(ctx)
	if err != nil {
		return err
	}
	defer w.close()
	w.at = after
	if after == 0 {
		if err := w.locate(ctx); err != nil {
			return err
		}
	}
	if !w.canLog() {
		return errors.New("there is no full backup yet")
	}
	if err := w.writeLog(ctx); err != nil || w.origin == nil {
		return err
	}
	return c.src.saveOrigin(ctx, w.repository, w.origin)
}
