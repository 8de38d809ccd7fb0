package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication"
)

// Backup returns the data as it is now, or a moment later. It must be closed.
func (n *Node) Backup(ctx context.Context) (*archive.Backup, error) { return n.backup(ctx, nil) }

// BackupChanges is Backup for a repository. It leaves out what is stored there.
func (n *Node) BackupChanges(ctx context.Context, stored archive.Stored) (*archive.Backup, error) {
	return n.backup(ctx, storedBytes(stored))
}

// storedBytes returns a function that says how many of the first bytes of a file are stored.
func storedBytes(stored archive.Stored) func(replication.BackupFile) int64 {
	return func(f replication.BackupFile) int64 { return stored.From(f.ID, f.Size, f.Sum) }
}

// originBackup is BackupChanges for the state with which the cluster began.
func (n *Node) originBackup(origin *replication.Origin, stored archive.Stored) (*archive.Backup, error) {
	if origin.Index == 0 {
		info := archive.Info{Cluster: n.ClusterID(), Node: n.cfg.ID, Version: n.cfg.Version, TimeMS: origin.Time.UnixMilli()}
		return &archive.Backup{Info: info, ReadCloser: io.NopCloser(&bytes.Reader{})}, nil
	}
	content, err := n.replica.Backups.OpenOrigin(origin, storedBytes(stored))
	if err != nil {
		return nil, err
	}
	return n.describeBackup(content, true)
}

func (n *Node) backup(ctx context.Context, from func(replication.BackupFile) int64) (*archive.Backup, error) {
	if err := n.Await(ctx, Read{}); err != nil {
		return nil, err
	}
	defer n.fsm.BeginBackup()()
	content, err := n.replica.Backups.Create(ctx, from)
	if err != nil {
		return nil, err
	}
	return n.describeBackup(content, from != nil)
}

// describeBackup reads the position of a snapshot. It closes content if that fails.
func (n *Node) describeBackup(content *replication.Backup, withFiles bool) (_ *archive.Backup, err error) {
	var beginning bytes.Buffer
	head := io.TeeReader(content, &beginning)
	var at fsm.Position
	if err = replication.SkipHeader(head); err == nil {
		at, err = fsm.ReadPosition(head)
	}
	if err != nil {
		return nil, errors.Join(err, content.Close())
	}
	b := &archive.Backup{
		Info: archive.Info{Cluster: n.ClusterID(), Node: n.cfg.ID, Index: content.Index, Offset: at.Offset, Version: n.cfg.Version,
			TimeMS: cmp.Or(at.Time, n.fsm.Now())}, // there is no time before the first write
		ReadCloser: &begun{io.MultiReader(&beginning, content), content},
		Unpack:     UnpackBackup,
	}
	if withFiles {
		for _, f := range content.Files {
			b.Files = append(b.Files, archive.File{ID: f.ID, Size: f.Size, Sum: f.Sum, From: f.From})
		}
	}
	return b, nil
}

// begun is a reader whose beginning was read before.
type begun struct {
	io.Reader
	io.Closer
}

// UnpackBackup returns the first file of a backup without its compression. So backups that
// follow each other differ only where the data does.
func UnpackBackup(content io.Reader) (io.ReadCloser, error) {
	var header bytes.Buffer
	if err := replication.SkipHeader(io.TeeReader(content, &header)); err != nil {
		return nil, err
	}
	unpacked, err := fsm.Unpack(content)
	if err != nil {
		return nil, err
	}
	return &begun{io.MultiReader(&header, unpacked), unpacked}, nil
}
