package node

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication"
)

// shownBackups is how many of the newest backups are listed: each is a file to read.
const shownBackups = 50

// SavedBackups is what the continuous backup has.
type SavedBackups struct {
	Target  string          `json:"target"`
	Running bool            `json:"running"`         // this node makes the one that was asked for
	Error   string          `json:"error,omitempty"` // why there is no list, or not the one that was asked for
	Backups []archive.Saved `json:"backups"`         // the newest ones, the oldest of them first
}

// askedBackup is a full backup that somebody asked this node for.
type askedBackup struct {
	start   chan struct{}
	running atomic.Bool
	err     atomic.Pointer[error] // of the last one
}

func errNoBackupTarget() error {
	return fault.New(fault.NotEnabled, "this cluster has no continuous backup: start its nodes with BACKUP_TO, or use kissvdb backup TARGET")
}

// SavedBackups lists the backups in the target of the continuous backup.
func (n *Node) SavedBackups(ctx context.Context) (*SavedBackups, error) {
	if n.continuous == nil {
		return nil, errNoBackupTarget()
	}
	asked := &n.continuous.asked
	saved := &SavedBackups{Target: n.continuous.cfg.To.Name, Running: asked.running.Load()}
	if err := asked.err.Load(); err != nil && !saved.Running {
		saved.Error = (*err).Error()
	}
	list, err := listBackups(ctx, n.continuous.cfg.To)
	if err != nil {
		saved.Error = err.Error()
	}
	saved.Backups = append([]archive.Saved{}, list...) // [] in JSON if there are none
	return saved, nil
}

func listBackups(ctx context.Context, in archive.Target) ([]archive.Saved, error) {
	repository, err := archive.Open(ctx, in)
	if errors.Is(err, archive.ErrEmpty) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer repository.Close()
	return repository.Saved(ctx, shownBackups)
}

// StartBackup begins a full backup to the target of the continuous backup, unless one is
// under way that this node was asked for.
func (n *Node) StartBackup() error {
	if n.continuous == nil {
		return errNoBackupTarget()
	}
	if n.continuous.asked.running.CompareAndSwap(false, true) {
		n.continuous.asked.start <- struct{}{}
	}
	return nil
}

// makeAsked makes a backup that StartBackup was called for.
func (c *continuous) makeAsked(ctx context.Context) {
	repository, err := archive.Create(ctx, c.cfg.To)
	if err == nil {
		err = c.n.saveBackup(ctx, repository, func(uint64) {})
		repository.Close()
	}
	if err != nil {
		c.n.log.Warn("the backup that was asked for failed", "error", err)
		c.asked.err.Store(&err)
	} else {
		c.asked.err.Store(nil)
	}
	c.asked.running.Store(false)
}

// saveBackup adds a backup to a repository. It calls began with the index up to which that has
// the log.
func (n *Node) saveBackup(ctx context.Context, to *archive.Repository, began func(index uint64)) error {
	_, _, err := to.Save(ctx, func(stored archive.Stored) (*archive.Backup, error) {
		b, err := n.BackupChanges(ctx, stored)
		if err == nil {
			b.Continuous = true
			began(b.Index)
		}
		return b, err
	})
	return err
}

// saveOrigin adds the state with which the cluster began to a repository.
func (n *Node) saveOrigin(ctx context.Context, to *archive.Repository, origin *replication.Origin) error {
	_, _, err := to.Save(ctx, func(stored archive.Stored) (*archive.Backup, error) {
		b, err := n.originBackup(origin, stored)
		if err == nil {
			b.Continuous = true
		}
		return b, err
	})
	return err
}
