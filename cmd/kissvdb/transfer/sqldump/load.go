package sqldump

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// The cluster runs a script more strictly than the sqlite3 shell does: it enforces foreign keys, allows no
// savepoints, and treats a double-quoted string as an identifier. To accept scripts written for that shell,
// the import first runs ("stages") a script in a temporary SQLite file, and then imports that file. Only a
// script that depends on the cluster's tables is sent unchanged.

const (
	// MaxScript is the size limit, in bytes, for a script that is sent as a single request and is therefore
	// imported atomically.
	MaxScript = 8 << 20
	// MaxDump is the size limit for a generated dump that is sent as a single request. It is larger than
	// MaxScript because a script is first run in a temporary database, whose dump can be longer than the
	// script.
	MaxDump = MaxScript + MaxScript/4
	// maxStatement is the nodes' limit for the text of a statement.
	maxStatement = 2 << 20
)

var errDumpTooLarge = errors.New("the dump does not fit in a request")

// A Loader imports an SQL script or a SQLite file.
type Loader struct {
	*bulk.Writer
	Input *formats.Input
	Bar   *bulk.Bar
	// Merge copies those rows and objects of a file that the cluster lacks. It is called if SkipExisting is set.
	Merge  func(context.Context, *sqldb.File, *bulk.Writer, *bulk.Bar) error
	Limits Limits // the zero value selects the defaults

	// incomplete is the *sqldb.IncompleteError with which an otherwise successful import ends, or nil.
	incomplete error
}

// Load imports the input. After an *sqldb.IncompleteError, all other data has been written.
func (l *Loader) Load(ctx context.Context) (err error) {
	if l.Input.Format == formats.SQLite {
		err = l.withSchemaWarnings(ctx, l.loadSQLite)
	} else {
		err = explainForeignSQL(l.Input, l.withSchemaWarnings(ctx, l.loadScript))
	}
	return cmp.Or(err, l.incomplete)
}

// loadSQLite imports a SQLite file.
func (l *Loader) loadSQLite(ctx context.Context) error {
	f, err := l.openSQLite(l.Input.Name(), "ro")
	if err != nil {
		return err
	}
	if err := l.checkExtensions(ctx, f); err != nil {
		return err
	}
	objects, err := sqldb.ReadSchema(ctx, f)
	if err != nil {
		return err
	}
	l.incomplete = sqldb.CheckComplete(objects)
	if l.SkipExisting {
		return l.Merge(ctx, f, l.Writer, l.Bar)
	}
	if err := l.sendDump(ctx, f); !errors.Is(err, errDumpTooLarge) {
		return err
	}
	return l.sendParts(ctx, f)
}

func (l *Loader) openSQLite(path, mode string) (*sqldb.File, error) {
	f, err := sqldb.OpenFile(path, mode)
	if err == nil {
		l.Input.OnClose(f.Close)
	}
	return f, err
}

// loadScript imports a script, such as a dump.
func (l *Loader) loadScript(ctx context.Context) error {
	if err := refuseForeignDump(l.Input); err != nil {
		return err
	}
	s, err := l.stage(ctx)
	switch {
	case err != nil:
		return err
	case l.SkipExisting && s == nil:
		return usage.Invalid("--skip-existing",
			"needs a dump: a script that creates its tables, and runs without an error in an empty database")
	case l.SkipExisting:
		l.reportRejected(s)
		return l.Merge(ctx, s.file, l.Writer, l.Bar)
	case s == nil:
		return l.sendScript(ctx)
	}
	l.Checkpoint.Staged = true
	if l.isSmall() {
		err := l.sendDump(ctx, s.file)
		switch {
		case err == nil:
			l.Checkpoint.Written = s.statements
			return nil
		case sqldb.WasAborted(err):
			return err
		// The cluster has refused the dump of the temporary database, so try the original script. The
		// script might rely on foreign key actions such as ON DELETE CASCADE, which were disabled in the
		// temporary database.
		case errors.Is(err, client.ErrSQLite):
			if l.sendScript(ctx) == nil {
				return nil
			}
			return err
		case !errors.Is(err, errDumpTooLarge):
			return err
		// The dump is too large for one request, and its data violates a foreign key. Importing it in
		// several transactions would fail partway, so send the original script in one request.
		case !l.KeepOrphans && s.file.Exists(ctx, "SELECT 1 FROM pragma_foreign_key_check"):
			return l.sendScript(ctx)
		}
	}
	if l.Checkpoint.Rows == 0 {
		l.reportRejected(s)
	}
	return l.sendParts(ctx, s.file)
}

func (l *Loader) reportRejected(s *staged) {
	l.Checkpoint.Rejected = len(s.rejected)
	for _, r := range s.rejected {
		fmt.Fprintf(l.Notes, "line %d: %v\n", r.Line, r.Err)
	}
}

// sendDump imports a file in one request, or returns errDumpTooLarge.
func (l *Loader) sendDump(ctx context.Context, f *sqldb.File) error {
	var text strings.Builder
	size := 0
	err := WriteScript(&text, func(yield func(row.Statement, error) bool) {
		for c, err := range OfFile(ctx, f, false) {
			c = row.Statement{SQL: c.Text()}
			size += len(c.SQL)
			if size > MaxDump || len(c.SQL) > maxStatement {
				err = errDumpTooLarge
			}
			if !yield(c, err) {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return l.run(ctx, text.String())
}

// sendParts imports a file in as many transactions as needed.
func (l *Loader) sendParts(ctx context.Context, f *sqldb.File) error {
	l.Unit = "statement"
	return l.CopyAll(ctx, statementRows(OfFile(ctx, f, true)))
}

// statementRows wraps each statement in a row whose line is the statement's 1-based position.
func statementRows(stmts iter.Seq2[row.Statement, error]) iter.Seq2[row.Row, error] {
	return func(yield func(row.Row, error) bool) {
		n := 0
		for stmt, err := range stmts {
			if n++; !yield(row.Row{Line: n, Statement: &stmt}, err) {
				return
			}
		}
	}
}

func (l *Loader) run(ctx context.Context, script string) error {
	added := 0
	if l.KeepOrphans {
		// Replace the PRAGMA with which a dump begins, so that its statements keep their numbers.
		rest, replaced := strings.CutPrefix(script, bulk.CheckKeysLast+";")
		if script = bulk.UncheckedKeys + ";" + rest; !replaced {
			added = 1
		}
	}
	done, err := sqldb.WithMaxTimeout(l.Client).Script(ctx, script, nil)
	if err == nil {
		l.Checkpoint.Written = done.Statements - added
	} else if refused, ok := errors.AsType[*client.Error](err); ok && added > 0 && refused.Code == client.ErrSQLite {
		refused.Operation = max(refused.Operation-added, -1)
		return fmt.Errorf("%w (--keep-orphans has added one statement before the script)", err)
	}
	return err
}

// staged is the result of running an SQL script in a temporary SQLite database.
type staged struct {
	file       *sqldb.File
	statements int
	rejected   []row.Row // INSERTs of a large script that violate a constraint
	// writesSchema is true for a dump of the sqlite3 shell that has virtual tables, and fills their shadow tables.
	writesSchema bool
}

// stage runs the script in a temporary SQLite database. It returns nil if the script must be sent to the
// cluster unchanged, because it depends on existing tables or fails with an error that the cluster should
// report.
func (l *Loader) stage(ctx context.Context) (*staged, error) {
	if l.Checkpoint.Resumed && !l.Checkpoint.Staged {
		return nil, nil
	}
	var existing *regexp.Regexp
	if !l.Checkpoint.Resumed && !l.SkipExisting {
		var err error
		if existing, err = namesPattern(ctx, sqldb.Cluster{Client: l.Client}); err != nil {
			return nil, err
		}
	}
	dir, err := os.MkdirTemp("", "kissvdb-import-")
	if err != nil {
		return nil, err
	}
	l.Input.OnClose(func() error { return os.RemoveAll(dir) })
	path := filepath.Join(dir, "staged.db")
	s, err := l.runLocally(ctx, path, existing)
	if s == nil {
		return nil, errors.Join(err, ctx.Err())
	}
	// Reopen the file. A dump creates virtual tables by writing directly to sqlite_schema, and only a new
	// connection sees them.
	if s.file, err = l.openSQLite(path, "rw"); err != nil {
		return nil, err
	}
	objects, err := sqldb.ReadSchema(ctx, s.file)
	if err != nil || len(objects) == 0 {
		return nil, ctx.Err()
	}
	incomplete := sqldb.CheckComplete(objects)
	if incomplete != nil && !s.writesSchema && !l.SkipExisting {
		return nil, nil // The script has the text that the temporary database has not kept.
	}
	l.incomplete = incomplete
	return s, nil
}

var (
	creation     = regexp.MustCompile(`(?i)^CREATE\b[^(]*|^DROP\b(?s:.*)`)
	schemaInsert = regexp.MustCompile(`^INSERT INTO sqlite_(schema|master)\b`)
)

// runLocally runs the script in a new SQLite database at path. It returns nil if a statement fails, or if
// the script creates or drops an object that exists in the cluster. The regular expression passed as
// existing matches the names of the cluster's objects.
func (l *Loader) runLocally(ctx context.Context, path string, existing *regexp.Regexp) (*staged, error) {
	f, err := sqldb.OpenFile(path, "rwc")
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // the file is temporary, and is read again
	f.Conn.SetInterrupt(ctx)
	const pragmas = "PRAGMA foreign_keys=OFF; PRAGMA synchronous=OFF; " +
		"PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=MEMORY"
	if err := f.Conn.Exec(pragmas); err != nil {
		return nil, err
	}
	s, last := &staged{}, ""
	failedCopy := false // whether a rejected statement was to copy rows, whose originals must then stay
	for in := newScriptReader(l.Input); ; s.statements++ {
		r, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		l.Progress()
		last = r.Statement.SQL
		if hasNoEffect(last) {
			continue
		}
		if existing != nil && existing.MatchString(creation.FindString(last)) || failedCopy && effectsOf(last).deletes {
			return nil, nil
		}
		s.writesSchema = s.writesSchema || schemaInsert.MatchString(last)
		r.Err = f.Exec(last)
		switch {
		case r.Err == nil, fillsVocabulary(last, r.Err):
		case errors.Is(r.Err, sqlite3.CONSTRAINT) && !r.Required() && !l.isSmall():
			failedCopy = failedCopy || syntax.HasToken(last, "FROM")
			s.rejected = append(s.rejected, row.Row{Line: r.Line, Err: r.Err})
		case errors.Is(r.Err, sqlite3.FULL), errors.Is(r.Err, sqlite3.IOERR):
			return nil, fmt.Errorf("%s: %w", path, r.Err)
		case lacking(r.Err) != "":
			// The cluster will refuse the statement too, but its error does not name the object.
			fmt.Fprintf(l.Notes, "line %d: %s: %s\n", r.Line, row.Clip(last), lacking(r.Err))
			return nil, nil
		default:
			return nil, nil
		}
	}
	if !f.Conn.GetAutocommit() || verbOf(last) == syntax.VerbRollback {
		return nil, errUnfinished
	}
	return s, nil
}

// namesPattern returns a pattern that matches the name of any user-defined object in db, or nil if there
// are no such objects.
func namesPattern(ctx context.Context, db sqldb.DB) (*regexp.Regexp, error) {
	names, err := sqldb.QueryTexts(ctx, db,
		"SELECT name FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' AND name <> '"+sqldb.InternalTable+"'")
	if names == nil {
		return nil, err
	}
	for i, name := range names {
		names[i] = regexp.QuoteMeta(name)
	}
	return regexp.Compile(`(?i)\W(` + strings.Join(names, "|") + `)(\W|$)`)
}

var termInsert = regexp.MustCompile(`^INSERT INTO ("[^"]*")+\("term",`)

// fillsVocabulary reports whether a statement has failed with err because it inserts into an fts5vocab table, as the
// dumps of releases before 0.9 do. Nothing is lost, because that table derives its rows from a full-text table.
func fillsVocabulary(sql string, err error) bool {
	return sqltext.IsReadOnlyTable(err) && termInsert.MatchString(sql)
}
