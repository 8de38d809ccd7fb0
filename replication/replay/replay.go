// Package replay drives a state machine without a cluster, from backups and from the data
// directories of stopped nodes. A running replica does not use it.
package replay

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/logpart"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Replay applies a backup and the subsequent log to a state machine. The function Found can then start a
// new cluster from the result. Each method stops at the first error of the state machine and returns it.
type Replay struct {
	m      *machine.Machine
	failed error
	last   uint32 // checksum of the last entry applied from a logpart.Part, or 0 if there was none
	known  uint64 // the highest index that the source node is known to have applied
	stored uint64 // the highest index that the source node is known to have stored
}

// New returns a Replay that applies entries to sm.
func New(sm machine.StateMachine) *Replay {
	p := &Replay{}
	p.m = machine.New(sm, machine.Config{Fatal: func(err error) { p.failed = err }})
	return p
}

// Index returns the index of the last entry that was applied.
func (p *Replay) Index() uint64 { return p.m.Applied.Index() }

// SourceApplied reports whether the node that wrote the log is known to have applied the entry at index,
// and so may have acknowledged its writes.
func (p *Replay) SourceApplied(index uint64) bool { return index <= p.known }

// Shortened reports, after Folder has applied the whole log, whether damage has removed entries from its end.
func (p *Replay) Shortened() bool { return p.Index() < max(p.known, p.stored) }

// Cluster returns the id of the cluster whose backup or log was applied.
func (p *Replay) Cluster() string { return p.m.Cluster().String() }

// Backup applies the content of a backup, and closes it.
func (p *Replay) Backup(content io.ReadCloser) error { return p.m.Restore(content) }

func (p *Replay) entry(l *raft.Log) error {
	p.m.Apply(l)
	return p.failed
}

// ErrOtherHistory is returned for a logpart.Part that comes from a diverged log, and so does not continue the
// entries that were already applied.
var ErrOtherHistory = errors.New("this part of the log does not follow the one before")

// Log applies the entries of part that are not applied yet. It returns ErrOtherHistory if the checksums
// show that part does not continue from the last applied entry. Checksums are needed because a diverged
// copy of a data directory has the same cluster id and the same indexes.
func (p *Replay) Log(part *logpart.Part) error {
	if part.First > p.Index()+1 {
		return logpart.ErrMalformed
	}
	p.known = max(p.known, part.Last)
	return part.Walk(func(l *raft.Log, sum, previous uint32) error {
		if l.Index != p.Index()+1 {
			return nil
		}
		if p.last != 0 && previous != 0 && p.last != previous {
			return fmt.Errorf("entry %d: %w", l.Index, ErrOtherHistory)
		}
		if err := p.entry(l); err != nil {
			return err
		}
		p.last = sum
		return nil
	})
}

// Folder applies the newest snapshot in the data directory of a stopped replica, and then the whole log after that
// snapshot. It applies even the entries that are not known to be committed, because their writes may have been
// acknowledged to clients. Folder leaves dir unchanged: it copies dir into the directory "work", which must be
// empty, and opens the copy.
func (p *Replay) Folder(dir, work string, log *slog.Logger) error {
	if err := storage.Copy(dir, work); err != nil {
		return fmt.Errorf("copy the log: %w", err)
	}
	s, err := openStorage(work, log)
	if err != nil {
		return err
	}
	if err := p.readProgress(s); err != nil {
		return errors.Join(err, s.Close())
	}
	return errors.Join(p.storage(s), s.Close())
}

// readProgress reads how far the node had come. The applied position is current, but a power failure can lose it.
// identity.State.Stored is synced, but only every few seconds.
func (p *Replay) readProgress(s *storage.Store) error {
	p.known, _ = s.Applied.Position()
	saved, _, err := identity.Read(s.Stable)
	if err != nil {
		return err
	}
	snapshot, end, err := s.Extent()
	if err != nil {
		return err
	}
	p.stored = snapshot
	// An intact log counts only as far as it is replayed, because an installed snapshot may have made it obsolete.
	if end < saved.Stored {
		p.stored = saved.Stored
	}
	return nil
}

// storage applies the newest snapshot in s that the state machine accepts, and the log after it. Without
// such a snapshot, the log must begin at the first entry.
func (p *Replay) storage(s *storage.Store) error {
	if err := s.DropObsoleteLog(); err != nil {
		return err
	}
	snapshots, err := s.Snapshots.List()
	if err != nil {
		return err
	}
	var refused error
	for _, meta := range snapshots {
		_, content, err := s.Snapshots.Open(meta.ID)
		if err == nil {
			err = p.Backup(content)
		}
		if err == nil {
			refused = nil
			break
		}
		refused = cmp.Or(refused, fmt.Errorf("snapshot of entry %d: %w", meta.Index, err))
	}
	next := p.Index() + 1
	first, err := s.Log.FirstIndex()
	if err != nil {
		return err
	}
	if first > next || first == 0 && refused != nil {
		return cmp.Or(refused, fmt.Errorf("%w: the log begins at entry %d, and there is no snapshot of %d. "+
			"If the folder was copied while its node ran, take a backup instead, or stop the node first",
			storage.ErrDamaged, first, first-1))
	}
	for ; first > 0 && next <= s.Log.Last(); next++ {
		var l raft.Log
		if err := s.Log.GetLog(next, &l); err != nil {
			return fmt.Errorf("read entry %d: %w", next, err)
		}
		if err := p.entry(&l); err != nil {
			return err
		}
	}
	return nil
}

// Found initializes the empty directory dir, so that a replica that opens it starts a single-node cluster
// with the given cluster id. The state of sm is stored as the snapshot at index.
func Found(dir, cluster string, sm machine.StateMachine, index uint64, log *slog.Logger) (err error) {
	id, err := peer.ParseClusterID(cluster)
	if err != nil {
		return err
	}
	s, err := openStorage(dir, log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.Stable.SetUint64([]byte("CurrentTerm"), storage.FoundingTerm); err != nil {
		return err
	}
	m := machine.New(sm, machine.Config{
		Cluster: id, Applied: session.Position{Index: index, Term: storage.FoundingTerm},
	})
	// The snapshot lists no members. The node that opens it becomes the first member; see
	// storage.Config.Self.
	meta := &raft.SnapshotMeta{Version: 1, Index: index, Term: storage.FoundingTerm, ConfigurationIndex: index}
	_, err = m.WriteSnapshot(s.Snapshots, meta)
	return err
}

func openStorage(dir string, log *slog.Logger) (*storage.Store, error) {
	return storage.Open(storage.Config{
		Dir: dir, LogBytes: 1 << 30, Fatal: func(error) {},
		Logger: log, WalLogger: consensus.NewLogger(log, "raft.wal"),
		FreeSpace: func(string) (uint64, error) { return math.MaxUint64, nil },
	})
}
