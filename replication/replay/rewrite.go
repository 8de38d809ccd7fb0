package replay

import (
	"fmt"
	"log/slog"

	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// RewriteSnapshot changes the newest snapshot in a data directory that no process uses. It restores the newest
// intact snapshot into sm, calls change, writes the result as a new snapshot with the same index and term, and
// removes all other snapshots.
//
// When the node starts, it applies the later log entries to the changed state, so change must leave a state to
// which these entries can be applied. After a crash or an error, either the old snapshots remain or the new
// snapshot is complete. The error is storage.ErrNoSnapshot if dir has no snapshot, and wraps storage.ErrDamaged if
// no snapshot is intact.
func RewriteSnapshot(dir string, sm machine.StateMachine, log *slog.Logger, change func() error) error {
	s, err := storage.OpenSnapshots(dir, log)
	if err != nil {
		return err
	}
	meta, err := s.NewestVerified()
	if err != nil {
		return err
	}
	m := machine.New(sm, machine.Config{})
	release := m.RequireWhole()
	defer release()
	_, r, err := s.Open(meta.ID)
	if err != nil {
		return err
	}
	if err := m.Restore(r); err != nil { // Restore closes r.
		return fmt.Errorf("restore snapshot %s: %w", meta.ID, err)
	}
	if err := change(); err != nil {
		return err
	}
	id, err := m.WriteSnapshot(s, meta)
	if err != nil {
		return err
	}
	return s.RemoveOthers(id)
}
