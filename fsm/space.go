package fsm

import (
	"context"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// NewSQLReclaimer returns the Reclaimer of the SQL database. If one of its steps meets a failure of the disk, the next
// Apply returns that error.
func (f *FSM) NewSQLReclaimer() *sqlite.Reclaimer {
	return f.view.SQL.NewReclaimer(func() {
		f.writer.lock()
		defer f.writer.unlock()
		if f.failed != nil || !f.started || f.view.Dropped != nil {
			return
		}
		if err := f.view.SQL.RunChore(); err != nil {
			f.failed = fmt.Errorf("return the free space of the SQL database: %w", err)
		}
	})
}

// ConvertSQL turns the SQL database into a file that shrinks, and raises the format so that programs which would
// damage it refuse the data. It must be called only after StartEpoch, by the restore that founds a cluster.
func (f *FSM) ConvertSQL(ctx context.Context) error {
	f.writer.lock()
	defer f.writer.unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	converted, err := f.view.SQL.Convert(ctx)
	if converted {
		f.format = max(f.format, sqlite.FormatShrinkingFile)
		f.view.Format = f.format
	}
	return err
}
