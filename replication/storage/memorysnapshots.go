package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// memorySnapshots is the snapshot store of an in-memory node. It discards snapshots, which raft takes only
// to shorten its log, except while a backup is being taken.
type memorySnapshots struct {
	raft.DiscardSnapshotStore
	taking sync.Mutex
	kept   atomic.Pointer[Snapshots] // the store that receives snapshots during a backup; nil otherwise
}

// Create implements raft.SnapshotStore.
func (s *memorySnapshots) Create(
	version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	if kept := s.kept.Load(); kept != nil {
		return kept.Create(version, index, term, configuration, configurationIndex, transport)
	}
	return s.DiscardSnapshotStore.Create(version, index, term, configuration, configurationIndex, transport)
}

// TakeTemporary creates a snapshot of an in-memory node by calling take(), and opens that snapshot. The snapshot is
// kept in a temporary directory until the returned reader is closed. The callback "from" and the returned files
// have the same meaning as in OpenSnapshot.
func (s *Store) TakeTemporary(
	take func() error, from func(SnapshotFile) int64,
) (index uint64, files []SnapshotFile, content io.ReadCloser, err error) {
	s.memory.taking.Lock()
	defer s.memory.taking.Unlock()
	dir, err := os.MkdirTemp("", "kissvdb-backup-")
	if err != nil {
		return 0, nil, nil, fmt.Errorf("a backup of data in memory needs a temporary folder: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	kept, err := newSnapshots(dir, 1, s.cfg.FreeSpace, s.cfg.Logger)
	if err != nil {
		return 0, nil, nil, err
	}
	s.memory.kept.Store(kept)
	err = take()
	s.memory.kept.Store(nil)
	if err != nil {
		return 0, nil, nil, err
	}
	list, err := kept.List()
	if err != nil {
		return 0, nil, nil, err
	}
	if len(list) == 0 {
		return 0, nil, nil, ErrNoSnapshot
	}
	m, content, err := kept.open(list[0].ID, from)
	return m.Index, m.Files, &temporary{content, dir}, err
}

// temporary is a snapshot whose directory is removed when it is closed.
type temporary struct {
	io.ReadCloser
	dir string
}

// Close implements io.Closer.
func (t *temporary) Close() error { return errors.Join(t.ReadCloser.Close(), os.RemoveAll(t.dir)) }
