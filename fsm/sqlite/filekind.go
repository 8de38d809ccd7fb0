package sqlite

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// There are two kinds of database files. A shrinking file has auto_vacuum=INCREMENTAL, and a plain file does not.
// See docs/decisions/0049-disk-space.md.

// FormatShrinkingFile is the record format that the log must have reached before the database may use
// incremental auto-vacuum, which lets its file shrink. Releases that predate this format would damage such
// a file when they drop a table.
const FormatShrinkingFile = record.FormatShrinkingFile

const sqlShrinking = "PRAGMA auto_vacuum=INCREMENTAL"

// FollowFormat decides whether the database file uses incremental auto-vacuum, given the newest record
// format in the log. It has no effect once any SQL has been applied. It must be called before the first
// entry, after Commit and after a restore, while readers are locked out.
func (s *Store) FollowFormat(format uint64) error {
	if s.at.entry != 0 || !s.writerIsFree() {
		return nil
	}
	s.shrinking = rulesOf(format).shrinkingFile
	if s.w == nil || s.w.shrinks() == s.shrinking {
		return nil
	}
	return s.fatal(s.replaceDatabase(s.location.Remove))
}

// writerIsFree reports whether the writing connection is available: no SQL is running on it in the
// background, and the store is not replaying entries that the database already contains. It is called
// between entries.
func (s *Store) writerIsFree() bool {
	return s.replayUntil == 0 && (s.lane == nil || s.lane.done == nil)
}

// shrinks reports whether the database file uses incremental auto-vacuum.
func (w *writer) shrinks() bool { return w.c.host.Shrinking }

// Convert rewrites a plain file as a shrinking (auto-vacuum) file with the same content, and reports
// whether it has done so. If the copy fails, it logs the reason and keeps the plain file. It is not atomic,
// and must be called only at the end of a restore that creates a new cluster.
func (s *Store) Convert(ctx context.Context) (converted bool, err error) {
	if s.at.entry == 0 || s.location.Path == "" || s.w.shrinks() {
		return false, nil
	}
	target := dbfile.Location{Path: s.location.Path + dbfile.RestoreSuffix}
	err = s.replaceDatabase(func() error {
		if err := copyAsShrinking(ctx, s.location, target); err != nil {
			s.log.Warn("the SQL database is restored, but cannot be converted to a file that shrinks", "error", err)
			return cmp.Or(ctx.Err(), target.Remove())
		}
		if err := s.location.Remove(); err != nil {
			return err
		}
		converted = true
		return os.Rename(target.Path, s.location.Path)
	})
	s.replayUntil = 0
	s.Queries.replaying.Store(false)
	return converted, s.fatal(err)
}

// copyAsShrinking copies a database to a new file that uses incremental auto-vacuum, and verifies the copy.
func copyAsShrinking(ctx context.Context, from, to dbfile.Location) error {
	var schema []schemaRow
	err := unrestricted(ctx, from, func(c *conn) (err error) {
		if schema, err = c.schemaRows(); err != nil {
			return err
		}
		// Unlike VACUUM, VACUUM INTO preserves all row ids.
		return c.db.Exec(sqlShrinking + "; VACUUM INTO " + sqlite3.Quote(dbfile.URI(to.Path, nil)))
	})
	if err != nil {
		return err
	}
	if err := writeChecksums(to.Path); err != nil {
		return err
	}
	if err := unrestricted(ctx, to, func(c *conn) error { return c.restoreSchemaRows(schema) }); err != nil {
		return err
	}
	want, err := digestOfFile(ctx, from)
	if err != nil {
		return err
	}
	if got, err := digestOfFile(ctx, to); err != nil || got != want {
		return cmp.Or(err, errors.New("the copy differs from the database"))
	}
	return nil
}

// unrestricted calls fn with a connection that lacks the restrictions for the statements of clients.
func unrestricted(ctx context.Context, loc dbfile.Location, fn func(*conn) error) error {
	space, err := writerSpaceWithin(addressLimit())
	if err != nil {
		return err
	}
	c, err := open(loc, space)
	if err != nil {
		return err
	}
	err = recovering(func() error {
		c.db.SetInterrupt(ctx)
		c.db.Limit(sqlite3.LIMIT_ATTACHED, 1)
		c.db.Limit(sqlite3.LIMIT_LENGTH, math.MaxInt32)
		c.db.Limit(sqlite3.LIMIT_SQL_LENGTH, math.MaxInt32)
		c.host.SuspendDefensive()
		if err := c.db.SetAuthorizer(nil); err != nil {
			return err
		}
		return fn(c)
	})
	return errors.Join(err, c.abandon())
}

func digestOfFile(ctx context.Context, loc dbfile.Location) (uint64, error) {
	d := xxhash.New()
	err := unrestricted(ctx, loc, func(c *conn) error {
		z := &Frozen{view: &Reader{c: c}}
		return z.digest(z.storedColumns, func(b []byte) error {
			_, err := d.Write(b)
			return err
		})
	})
	return d.Sum64(), err
}

// writeChecksums stores the checksum in every page of the database file at path. This is needed because, in
// a new file, the engine starts adding checksums only once it has written page 1.
func writeChecksums(path string) error {
	f, err := durable.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, blockBytes)
	for at := int64(0); ; at += blockBytes {
		n, err := f.ReadAt(buf, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if n == 0 {
			return f.Sync()
		}
		for page := range slices.Chunk(buf[:n], pageSize) {
			binary.LittleEndian.PutUint64(page[pageSize-8:], dbfile.Checksum(page))
		}
		if _, err := f.WriteAt(buf[:n], at); err != nil {
			return err
		}
	}
}

// schemaRow is a row of the schema table.
type schemaRow struct {
	id              uint64
	kind, name, sql string
}

func (c *conn) schemaRows() (rows []schemaRow, err error) {
	err = c.queryEach("SELECT rowid, type, name, sql FROM sqlite_schema", func(s *sqlite3.Stmt) error {
		rows = append(rows, schemaRow{uint64(s.ColumnInt64(0)), s.ColumnText(1), s.ColumnText(2), s.ColumnText(3)})
		return nil
	})
	return rows, err
}

// restoreSchemaRows resets the schema table to the given rows, which were read before a VACUUM. This is
// needed because VACUUM sorts the rows by type, and drops sqlite_sequence if no table uses it.
func (c *conn) restoreSchemaRows(rows []schemaRow) error {
	script := "BEGIN;"
	if slices.ContainsFunc(rows, func(r schemaRow) bool { return r.name == "sqlite_sequence" }) {
		name := sqlite3.QuoteIdentifier(c.scratch.name) // this name is random, so no table has it
		script += fmt.Sprintf("CREATE TABLE %s(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE %[1]s;", name)
	}
	if err := c.db.Exec(script + "PRAGMA writable_schema=ON; UPDATE sqlite_master SET rowid = -rowid"); err != nil {
		return err
	}
	const update = "UPDATE sqlite_master SET rowid = ?, sql = nullif(CAST(? AS TEXT), '') " +
		"WHERE type = CAST(? AS TEXT) AND name = CAST(? AS TEXT)"
	for _, r := range rows {
		if err := c.exec(update, r.id, []byte(r.sql), []byte(r.kind), []byte(r.name)); err != nil {
			return err
		}
	}
	return c.db.Exec(sqlCommit)
}
