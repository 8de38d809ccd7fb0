package replication

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Replay drives a state machine without a cluster: it takes a backup, then the log behind
// it. What comes out can be written down as the beginning of another cluster, by Found. An
// error of the state machine ends each method and is returned.
type Replay struct {
	m      *machine
	failed error
	last   uint32 // sum of the last entry that came from a LogPart; 0 = none did
}

// NewReplay returns a Replay into sm.
func NewReplay(sm StateMachine) *Replay {
	p := &Replay{m: newOfflineMachine(sm)}
	p.m.fatal = func(err error) { p.failed = err }
	return p
}

// Index returns the index of the last entry that was applied.
func (p *Replay) Index() uint64 { return p.m.applied.position().Index }

// Cluster returns the id of the cluster whose backup or log was applied.
func (p *Replay) Cluster() string { return p.m.cluster.String() }

// Backup applies the content of a Backup, and closes it.
func (p *Replay) Backup(content io.ReadCloser) error { return p.m.Restore(content) }

func (p *Replay) entry(l *raft.Log) error {
	p.m.Apply(l)
	return p.failed
}

// Folder applies everything that the data directory of a Replica which is not running
// holds: the newest snapshot, and the log behind it to its end, with entries that are not
// known to be committed, since clients may have got answers to them. It works on a copy in
// the empty folder work.
func (p *Replay) Folder(dir, work string, log *slog.Logger) error {
	if err := storage.Copy(dir, work); err != nil {
		return fmt.Errorf("copy the log: %w", err)
	}
	s, err := openOffline(work, log)
	if err != nil {
		return err
	}
	return errors.Join(p.storage(s), s.Close())
}

// storage applies the newest snapshot that the state machine takes, and the log behind it;
// without a snapshot, a log that goes back to the first entry.
func (p *Replay) storage(s *storage.Store) error {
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
		return cmp.Or(refused, fmt.Errorf("%w: the log begins at entry %d, and there is no snapshot of %d. If the folder was copied while its node ran, take a backup instead, or stop the node first", storage.ErrDamaged, first, first-1))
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

// foundingTerm is the term of the snapshot that Found writes. The first election is for the
// next term, so no other snapshot has this one.
const foundingTerm = 1

// Found writes into the empty folder dir what a Replica starts a cluster of one
// from: one that has this id and begins with the state of sm, after the entry at index.
func Found(dir, cluster string, sm StateMachine, index uint64, log *slog.Logger) (err error) {
	m := newOfflineMachine(sm)
	if m.cluster, err = peer.ParseClusterID(cluster); err != nil {
		return err
	}
	s, err := openOffline(dir, log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.Stable.SetUint64([]byte("CurrentTerm"), foundingTerm); err != nil {
		return err
	}
	m.applied.advance(session.Position{Index: index, Term: foundingTerm})
	frozen, err := m.Snapshot()
	if err != nil {
		return err
	}
	defer frozen.Release()
	// It has no members: whoever opens it is the first (storage.Config.Self).
	sink, err := s.Snapshots.Create(1, index, foundingTerm, raft.Configuration{}, index, nil)
	if err != nil {
		return err
	}
	return frozen.Persist(sink)
}

// newOfflineMachine returns a machine whose sm is driven without raft.
func newOfflineMachine(sm StateMachine) *machine {
	return &machine{sm: sm, adopt: func(peer.ClusterID) error { return nil }, fatal: func(error) {},
		backlog: backlog{grown: make(chan struct{}, 1)}}
}

func openOffline(dir string, log *slog.Logger) (*storage.Store, error) {
	return storage.Open(storage.Config{
		Dir: dir, LogBytes: 1 << 30, Fatal: func(error) {}, Logger: log, WalLogger: newRaftLogger(log, "raft.wal"),
		FreeSpace: func(string) (uint64, error) { return math.MaxUint64, nil },
	})
}
