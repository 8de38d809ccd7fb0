package replication

import (
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/storage"
)

// RewriteSnapshot changes the newest snapshot in a data directory that no process uses. It
// restores the newest intact snapshot into sm, calls change, writes the result as a
// snapshot of the same entry, and removes all others.
//
// Later entries of the log are then applied to the result, so the change must allow that.
// After a crash or an error, the old snapshots are still there, or the new one is. The
// error is ErrNoSnapshot if there is none, and wraps ErrDamaged if none is intact.
func RewriteSnapshot(dir string, sm StateMachine, log *slog.Logger, change func() error) error {
	s, err := storage.OpenSnapshots(dir, log)
	if err != nil {
		return err
	}
	meta, err := s.NewestVerified()
	if err != nil {
		return err
	}
	m := newOfflineMachine(sm)
	m.wholes.Store(1)
	_, r, err := s.Open(meta.ID)
	if err != nil {
		return err
	}
	if err := m.Restore(r); err != nil { // closes r
		return fmt.Errorf("restore snapshot %s: %w", meta.ID, err)
	}
	if err := change(); err != nil {
		return err
	}
	id, err := replaceSnapshot(s, meta, m)
	if err != nil {
		return err
	}
	return s.RemoveOthers(id)
}

// replaceSnapshot writes the state of m as a snapshot of the same entry as old.
func replaceSnapshot(s *storage.Snapshots, old *raft.SnapshotMeta, m *machine) (id string, err error) {
	frozen, err := m.Snapshot()
	if err != nil {
		return "", err
	}
	defer frozen.Release()
	sink, err := s.Create(old.Version, old.Index, old.Term, old.Configuration, old.ConfigurationIndex, nil)
	if err != nil {
		return "", err
	}
	return sink.ID(), frozen.Persist(sink)
}
