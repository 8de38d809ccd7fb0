package fsm

import (
	"context"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// NewSQLReclaimer returns a Reclaimer, which returns the free space of the SQL database to the file system.
// If one of its steps hits a disk error, the next Apply returns that error.
func (f *FSM) NewSQLReclaimer() *sqlite.Reclaimer {
	return f.db.NewReclaimer(f.RunSQLChore)
}

// RunSQLChore calls sqlite.Store.RunChore between two entries. If that fails, the next Apply returns the error.
func (f *FSM) RunSQLChore() {
	f.writer.lock()
	defer f.writer.unlock()
	if f.failed != nil || !f.started || f.view.Dropped != nil {
		return
	}
	if err := f.db.RunChore(); err != nil {
		f.failed = fmt.Errorf("return the free space of the SQL database: %w", err)
	}
}

// ConvertSQL converts the SQL database to a file that can shrink. It also raises the record format, so that
// older releases, which would damage such a file, refuse the data. It must be called only after StartEpoch,
// by a restore that creates a new cluster.
func (f *FSM) ConvertSQL(ctx context.Context) error {
	f.writer.lock()
	defer f.writer.unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	converted, err := f.db.Convert(ctx)
	if converted {
		f.format = max(f.format, sqlite.FormatShrinkingFile)
		f.view.Format = f.format
	}
	return err
}

// FreeReplacedDocuments frees the old versions of documents that the index of documents keeps alive. It blocks
// readers and the writer only for moments.
func (f *FSM) FreeReplacedDocuments() {
	compact := func(from string) (next string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.view.Docs.Compact(from)
	}
	const maxSteps = 256 // Writes may replace documents as fast as they are freed.
	for next, steps := compact(""), 1; next != "" && steps < maxSteps; steps++ {
		next = compact(next)
	}
}
