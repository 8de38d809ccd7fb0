package storage

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// DropObsoleteLog empties the log if it ends before the newest snapshot or conflicts with it. Raft does the same
// after installing a snapshot, but the node may have been killed before raft emptied the log, and the old entries
// may never have been committed. If the newest snapshot cannot be read, the log is kept for use with an older
// snapshot.
func (s *Store) DropObsoleteLog() error {
	snapshots, err := s.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	newest := snapshots[0]
	first, err := s.Log.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := s.Log.LastIndex()
	if err != nil {
		return err
	}
	if last >= newest.Index {
		if conflict, err := s.Log.conflictsWith(newest); err != nil || !conflict {
			return err
		}
	}
	_, r, err := s.Snapshots.Open(newest.ID)
	if err != nil {
		return nil //nolint:nilerr // Raft will report the error and use an older snapshot.
	}
	_, err = io.Copy(io.Discard, r)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil //nolint:nilerr // Raft will report the error and use an older snapshot.
	}
	// After a torn write, the last index may be lower than the first.
	if err := s.Log.DeleteRange(1, max(first, last)); err != nil {
		return fmt.Errorf("empty the log before snapshot %s: %w", newest.ID, err)
	}
	return nil
}

// conflictsWith reports whether the terms of the log show that it belongs to another history than the snapshot. If
// the snapshot's last entry is no longer in the log, the following entry decides, because terms never decrease.
func (s *Log) conflictsWith(snapshot *raft.SnapshotMeta) (bool, error) {
	index := snapshot.Index
	if s.Compacted(index) {
		index++
	}
	var l raft.Log
	switch err := s.read(index, &l); {
	case errors.Is(err, raft.ErrLogNotFound):
		return false, nil
	case err != nil:
		return false, asDamage(fmt.Sprintf("entry %d of the log", index), err)
	case index == snapshot.Index:
		return l.Term != snapshot.Term, nil
	}
	return l.Term < snapshot.Term, nil
}
