package sqlite

import (
	"cmp"

	"github.com/ncruces/go-sqlite3"
)

// A read transaction starts in two steps. Begin fixes the version of the database, and runs while commits are
// locked out. loadSchema takes time for every table, so it runs later, without the lock. It reads the schema
// within the transaction, and therefore gets the schema of that version, whatever has been committed since.

const (
	// sqlHold holds a read transaction open from its only row until it is reset. SQLite compiles and runs it
	// without the schema.
	sqlHold = "PRAGMA schema_version"
	// sqlCheckSchema makes SQLite load the schema if the connection has none or an older one. It always returns
	// a row, because the schema contains at least the store's internal table.
	sqlCheckSchema = "SELECT 1 FROM sqlite_schema"
)

// Begin starts a read transaction that lasts until Close. The caller holds the lock that excludes commits, so
// the caller knows the event offset of the data that r sees. The parameter now is the time of day for
// statements, in Unix ms. Begin does not read the schema, unless the database was replaced after Queries.Reader
// and r needs another connection.
func (r *Reader) Begin(now int64) error {
	if r.readers.replaced(r.generation) {
		r.drop()
		if err := r.connect(); err != nil {
			return err
		}
	}
	r.schemaChanges, r.schemaDue = r.readers.schemaChanges.Load(), true
	r.version = r.readers.journal.Version()
	r.c.host.Now = now
	return r.dropOnFailure(func() (err error) {
		r.hold, err = r.c.firstRow(sqlHold)
		return err
	})
}

// loadSchema gives the connection the schema of the read transaction. It must be called before a statement is
// compiled or reused, and does nothing after its first call. If it fails, r can only be closed.
func (r *Reader) loadSchema() error {
	if !r.schemaDue {
		return nil
	}
	r.schemaDue = false
	return r.dropOnFailure(func() error {
		if err := r.forgetOldSchema(); err != nil {
			return err
		}
		check, err := r.c.firstRow(sqlCheckSchema)
		if err != nil {
			return err
		}
		if check.Status(sqlite3.STMTSTATUS_REPREPARE, true) > 0 {
			r.c.statements.clear() // The schema has changed, and the cached statements would report their old columns.
		}
		return check.Reset()
	})
}

// forgetOldSchema makes the connection read the schema again if a commit has changed it. SQLite itself does not
// notice when another connection changes only the statistics.
func (r *Reader) forgetOldSchema() error {
	if r.c.schemaChanges == r.schemaChanges {
		return nil
	}
	r.c.schemaChanges = r.schemaChanges
	r.c.statements.clear()
	return r.c.db.Exec(sqlReloadSchema)
}

// dropOnFailure calls fn, and discards the connection if fn fails, because the engine might never try again to
// open a file after one failure.
func (r *Reader) dropOnFailure(fn func() error) error {
	err := recovering(fn)
	if err == nil {
		return nil
	}
	r.drop()
	if isEnginePanic(err) {
		return errLargeSchema
	}
	return explainOpen(err)
}

// firstRow starts an internal query that has a row in every intact database. The caller must reset it.
func (c *conn) firstRow(sql string) (*sqlite3.Stmt, error) {
	s, err := c.bind(sql, nil)
	if err != nil {
		return nil, err
	}
	if !s.Step() {
		return nil, cmp.Or(s.Reset(), errDiverged)
	}
	return s, nil
}
