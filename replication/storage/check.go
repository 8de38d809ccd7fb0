package storage

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

var errOutdated = errors.New("replication: the snapshot is outdated and about to be removed")

// outdated reports whether snapshot n is due for removal. A running check then stops, so that it does not
// delay the removal.
func (s *Snapshots) outdated(n snapshotName) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return n.compare(s.oldestKept) < 0
}

// check verifies the checksums of the newest snapshot, even if the snapshot is so damaged that List omits it. See
// Store.Check for the meaning of pace.
func (s *Snapshots) check(pace func() error) error {
	names, err := s.names()
	if err != nil || len(names) == 0 {
		return err
	}
	id := names[0].String()
	err = s.verify(id, nil, func() error {
		if s.outdated(names[0]) {
			return errOutdated
		}
		return pace()
	})
	switch {
	case errors.Is(err, errOutdated), err != nil && !s.exists(id):
		return nil // A newer snapshot has replaced the snapshot that was being checked.
	case errors.Is(err, fs.ErrNotExist):
		return asDamage("the newest snapshot", err)
	}
	return err
}

// check reads every log entry and verifies its checksum. It calls pace before each entry.
func (s *Log) check(pace func() error) error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	for i := first; i <= s.Last(); i++ {
		if err := pace(); err != nil {
			return err
		}
		if err := s.checkEntry(i); err != nil {
			return asDamage(fmt.Sprintf("entry %d of the log", i), err)
		}
	}
	return nil
}

// checkEntry verifies the entry at index, unless it was removed in the meantime.
func (s *Log) checkEntry(index uint64) error {
	var l raft.Log
	err := s.read(index, &l)
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, types.ErrClosed) {
		return nil
	}
	return err
}
