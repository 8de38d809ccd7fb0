package replay

import (
	"fmt"
	"log/slog"

	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// RewriteSnapshot changes the newest snapshot in a data directory that no process uses. It
// restores the newest intact snapshot into sm, calls change, writes the result as a
// snapshot of the same entry, and removes all others.
//
// Later entries of the log are then applied to the result, so the change must allow that.
// After a crash or an error, the old snapshots remain, or the new one is complete. The
// error is storage.ErrNoSnapshot if there is none, and wraps storage.ErrDamaged if none is intact.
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
