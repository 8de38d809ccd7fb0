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
)

// continuous is one node's part in the continuous backup.
type continuous struct {
	n        *Node
	cfg      ContinuousBackup
	progress atomic.Pointer[BackupProgress]
	asked    askedBackup
}

// BackupProgress says what the continuous backup has.
type BackupProgress struct {
	Index  uint64    `json:"index"`  // of the newest log entry in it
	Offset uint64    `json:"offset"` // of the newest change in it; 0 = there is no full backup yet
	Time   time.Time `json:"time"`   // when this was all there was; at first, when the node started
	Error  string    `json:"error,omitempty"`

	FullError string `json:"full_error,omitempty"` // why the last full backup has failed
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

// report changes the progress. Only the goroutine of run calls it.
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
	full := Check{Name: "full_backup", Detail: "none has failed"}
	if p.FullError != "" {
		full.Warning = fmt.Sprintf("the last full backup to %s has failed: %s", c.cfg.To.Name, p.FullError)
	}
	return []Check{check, full}
}

func (c *continuous) run(ctx context.Context) {
	var w *backupWriter
	var asked time.Time
	for sleep(ctx, backupPeriod) {
		if !c.n.replica.Status().Leads {
			if w != nil {
				w.close()
				w = nil
			}
			if time.Since(asked) >= backupFollow {
				asked = time.Now()
				c.follow(ctx)
			}
			continue
		}
		var err error
		if w == nil {
			w, err = c.takeOver(ctx)
		}
		if err == nil {
			err = w.step(ctx)
		}
		if errors.Is(err, archive.ErrGone) {
			c.n.log.Warn("the target of the backup was emptied or replaced: continuing from what it has", "target", c.cfg.To.Name)
			c.report(func(p *BackupProgress) { p.Index, p.Offset = 0, 0 })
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
		c.n.replica.KeepLog(said.Backup.Index + 1)
	}
}
