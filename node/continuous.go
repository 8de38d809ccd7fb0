package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/node/archive"
)

// ContinuousBackup says where the cluster keeps a backup of itself.
type ContinuousBackup struct {
	To       archive.Target // a repository; without a name there is none
	Interval time.Duration  // between full backups
	KeepDays int            // how long they are kept; 0 = forever
}

// The leader writes the continuous backup: a full one now and then, and the log between
// them. The others ask it how far it is and keep as much of their logs, so that each can go
// on from there. Two nodes that believe they lead write the same entries, which does no harm.
const (
	backupPeriod   = 2 * time.Second  // how often the log is written
	backupFollow   = 10 * time.Second // how often the others ask
	backupPatience = 30 * time.Second // how old the backup may be before there is a warning

	backupPoll = 50 * time.Millisecond // how often a node that starts looks for a leader
)

// continuous is one node's part in the continuous backup.
type continuous struct {
	n        *Node
	cfg      ContinuousBackup
	progress atomic.Pointer[BackupProgress]
	unshared atomic.Pointer[string] // why this node's target is not the leader's; nil = it is, or unknown
	asked    askedBackup
}

// BackupProgress says what the continuous backup has.
type BackupProgress struct {
	Index  uint64    `json:"index"`  // of the newest log entry in it
	Offset uint64    `json:"offset"` // of the newest change in it; 0 = there is no full backup yet
	Time   time.Time `json:"time"`   // when this was all there was; at first, when the node started
	Error  string    `json:"error,omitempty"`

	FullError string `json:"full_error,omitempty"` // why the last full backup has failed
	Writer    string `json:"writer,omitempty"`     // the name with which the leader has signed the target
}

func newContinuous(n *Node) *continuous {
	c := &continuous{n: n, cfg: n.cfg.Backup, asked: askedBackup{start: make(chan struct{}, 1)}}
	c.progress.Store(&BackupProgress{Time: time.Now()})
	return c
}

// ContinuousBackup returns what the continuous backup has, as far as this node knows; nil if there is none.
func (n *Node) ContinuousBackup() *BackupProgress {
	if n.continuous == nil {
		return nil
	}
	return n.continuous.progress.Load()
}

// Age returns how long the backup does not have everything.
func (p *BackupProgress) Age() time.Duration { return max(0, time.Since(p.Time)) }

// report changes the progress. Only the goroutine of run calls it, and flush after that has ended.
func (c *continuous) report(change func(*BackupProgress)) {
	p := *c.progress.Load()
	change(&p)
	c.progress.Store(&p)
}

func (c *continuous) checks() []Check {
	p := c.progress.Load()
	check := Check{Name: "backup", Detail: fmt.Sprintf("offset %d in %s", p.Offset, c.cfg.To.Name)}
	if p.Age() >= backupPatience {
		check.Warning = fmt.Sprintf("%s has nothing since %s", c.cfg.To.Name, p.Time.UTC().Format(time.RFC3339))
		if p.Error != "" {
			check.Warning += ": " + p.Error
		}
	}
	if unshared := c.unshared.Load(); unshared != nil {
		check.Warning = *unshared
	}
	full := Check{Name: "full_backup", Detail: "none has failed"}
	if p.FullError != "" {
		full.Warning = fmt.Sprintf("the last full backup to %s has failed: %s", c.cfg.To.Name, p.FullError)
	}
	return []Check{check, full}
}

func (c *continuous) run(ctx context.Context) {
	var w *backupWriter
	var asked time.Time
	for c.n.ClusterID() == "" || !c.n.caughtUp() {
		if !sleep(ctx, backupPoll) {
			return
		}
	}
	for ok := true; ok; ok = sleep(ctx, backupPeriod) {
		if !c.n.replica.Status().Leads || c.n.contested() != nil {
			if w != nil {
				w.close()
				w = nil
			}
			if time.Since(asked) >= backupFollow || c.progress.Load().Index == 0 {
				asked = time.Now()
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
			c.n.log.Warn("the target of the backup was emptied or replaced: continuing from what it has", "target", c.cfg.To.Name)
			c.report(func(p *BackupProgress) { p.Index, p.Offset, p.Writer = 0, 0, "" })
			w.close()
			w = nil
		}
		if err != nil && ctx.Err() == nil {
			c.report(func(p *BackupProgress) { p.Error = err.Error() })
		}
	}
	if w != nil {
		w.close()
	}
}

// follow asks the leader how far the backup is.
func (c *continuous) follow(ctx context.Context) {
	c.n.members(ctx)
	if said, _ := c.n.infos.get(c.n.replica.Status().Leader.ID); said.Backup != nil {
		c.progress.Store(said.Backup)
		c.n.replica.Snapshots.KeepLog(said.Backup.Index + 1)
	}
}

// checkShared looks for the leader's signature in this node's target.
func (c *continuous) checkShared(ctx context.Context) {
	writer := c.progress.Load().Writer
	if writer == "" { // the leader has not reached its target, or runs an older version
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	signed, err := c.cfg.To.Signed(ctx, writer)
	warning := fmt.Sprintf("%s is not shared with the leader: BACKUP_TO must be the same folder or bucket on all nodes, or each leader leaves only a part of the backup", c.cfg.To.Name)
	switch {
	case signed:
		c.unshared.Store(nil)
		return
	case err != nil:
		warning = fmt.Sprintf("this node could not continue the backup in %s: %v", c.cfg.To.Name, err)
	}
	c.unshared.Store(&warning)
}

// A node that stops writes the rest of the log, whether it leads or not: if all nodes stop at
// once, none may lead, but each write was applied by the node that answered it.
const (
	flushTime    = 3 * time.Second
	flushReserve = 750 * time.Millisecond // of the time to stop, for closing the log and the stores
	flushAsk     = 250 * time.Millisecond // to ask the leader how far the backup is
	flushTries   = 3
)

// flush writes what this node has applied and the backup lacks. It is called after run has
// returned.
func (c *continuous) flush(ctx context.Context) {
	if ctx.Err() != nil || c.n.failure.Load() != nil || c.n.ClusterID() == "" || c.n.contested() != nil {
		return
	}
	limit := flushTime
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)-flushReserve)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	saved := c.progress.Load().Index
	if !c.n.replica.Status().Leads {
		asking, cancel := context.WithTimeout(ctx, flushAsk)
		defer cancel()
		c.follow(asking)
		saved = max(saved, c.progress.Load().Index)
	}
	if saved >= c.n.replica.Status().AppliedIndex {
		return
	}
	err := c.writeRest(ctx, saved)
	for try := 1; err != nil && try < flushTries && ctx.Err() == nil; try++ {
		err = c.writeRest(ctx, 0)
	}
	if err != nil {
		c.n.log.Warn("the latest changes could not be written to the backup", "target", c.cfg.To.Name, "error", err)
	}
}

// writeRest writes the log after an index. With 0 it finds that index in the repository, which
// takes long if there are many runs.
func (c *continuous) writeRest(ctx context.Context, after uint64) error {
	w, err := c.openWriter(ctx)
	if err != nil {
		return err
	}
	defer w.close()
	if w.at = after; after == 0 {
		if err := w.locate(ctx); err != nil {
			return err
		}
	}
	if !w.logs() {
		return errors.New("there is no full backup yet")
	}
	if err := w.writeLog(ctx); err != nil || w.origin == nil {
		return err
	}
	return c.n.saveOrigin(ctx, w.repository, w.origin)
}
