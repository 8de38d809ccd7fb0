package storage

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// dropObsoleteLog empties the log if it does not belong to the newest snapshot. raft does so
// after it has installed a snapshot, but the node may have been killed in between. The old
// entries may never have been committed. If the snapshot cannot be read, the log is kept for
// an older one.
func (s *Store) dropObsoleteLog() error {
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
		var l raft.Log
		err := s.Log.GetLog(newest.Index, &l)
		if errors.Is(err, raft.ErrLogNotFound) || err == nil && l.Term == newest.Term {
			return nil
		}
		if err != nil {
			return err
		}
	}
	_, r, err := s.Snapshots.Open(newest.ID)
	if err != nil {
		return nil //nolint:nilerr // raft will report it, and use an older one
	}
	_, err = io.Copy(io.Discard, r)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil //nolint:nilerr // as above
	}
	if err := s.Log.DeleteRange(1, max(first, last)); err != nil { // a torn end may lie before first
		return fmt.Errorf("empty the log before snapshot %s: %w", newest.ID, err)
	}
	return nil
}
