package transfer

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldump"
)

// An Export writes data from a cluster to a file.
type Export struct {
	Client *client.Client
	From   string // what to export: state, doc/NAME, vector/NAME, sql or sql/TABLE
	// File is the output file, which is replaced atomically. The name "-" means Stdout.
	File   string
	Stdout io.Writer
	// Format is the file format. If it is empty, the extension of File decides.
	Format string
	// Dialect is "postgres" for the CSV of PostgreSQL's COPY, which implies Plain, or empty.
	Dialect string
	// Plain turns off the escaping of CSV and TSV cells that a spreadsheet would evaluate as formulas.
	Plain  bool
	Report io.Writer // receives notes and warnings
	Bar    io.Writer // the terminal for the progress bar, or nil for no bar
}

// Run exports the data and returns the number of rows. After an *sqldb.IncompleteError, the file has all other data.
func (ex *Export) Run(ctx context.Context) (written int, err error) {
	bar := bulk.NewBar(ex.Bar)
	defer bar.Clear()
	count := func() {
		written++
		bar.Show(0, written)
	}
	notes := bar.Above(ex.Report)
	model, target, err := chooseModel(ex.From, "", "", notes)
	if err != nil {
		return 0, err
	}
	encoder, err := formats.NewEncoder(ex.File, formats.Options{Format: ex.Format, Dialect: ex.Dialect, Plain: ex.Plain}, target)
	if err != nil {
		return 0, err
	}
	table, isTable := model.(*sqlTable)
	if isTable {
		if err := table.describe(ctx, ex.Client); err != nil {
			return 0, err
		}
		if !table.HasColumns() {
			return 0, &client.Error{Code: client.ErrNotFound, Message: "there is no table " + table.Name, Operation: -1}
		}
	}
	if encoder.Format.IsDump() {
		err := ex.dump(ctx, encoder.Format, table, notes, count)
		return written, err
	}
	data := func(yield func(row.Row, error) bool) {
		for r, err := range model.(bulk.Lister).Read(ctx, ex.Client) {
			if err == nil {
				count()
			}
			if !yield(r, err) {
				return
			}
		}
		if collection, ok := model.(*bulk.Documents); ok && written == 0 {
			fmt.Fprintf(notes, "note: the collection %s has no documents; kissvdb doc list shows the others\n",
				collection.Name)
		}
	}
	switch {
	case encoder.Format == formats.NPY:
		err = replaceFile(ex.File+formats.SidecarSuffix, func(sidecar *os.File) error {
			return replaceFile(ex.File, func(f *os.File) error { return formats.EncodeNPY(f, sidecar, data) })
		})
	case ex.File == "-":
		err = encoder.Encode(ex.Stdout, data)
	default:
		err = replaceFile(ex.File, func(f *os.File) error { return encoder.Encode(f, data) })
	}
	if err != nil {
		return written, err
	}
	encoder.Report(notes)
	return written, ex.checkTable(ctx, table)
}

// dump writes a dump of table, or of the whole SQL database if table is nil. It calls
// count for each row of the table, or for each statement of the database.
func (ex *Export) dump(ctx context.Context, format formats.Format, table *sqlTable, notes io.Writer, count func()) error {
	var only []string
	if table != nil {
		only = []string{table.Name}
	}
	db := sqldb.Cluster{Client: ex.Client}
	objects, err := sqldb.ReadSchema(ctx, db, only...)
	if err != nil {
		return err
	}
	split := sync.OnceFunc(func() {
		fmt.Fprintln(notes, "warning: the schema is too large for one query, so the tables are read at different "+
			"moments: for a consistent copy, pause the writes or take a backup")
	})
	stmts := func(yield func(row.Statement, error) bool) {
		for c, err := range sqldump.OfCluster(ctx, db, objects, split, only...) {
			intoSequence := "INSERT INTO " + sqlite3.QuoteIdentifier(sqldb.SequenceTable)
			warnIfTooLarge(notes, c.Table, c.Values)
			if table == nil || c.Values != nil && !strings.HasPrefix(c.SQL, intoSequence) {
				count()
			}
			if !yield(c, err) {
				return
			}
		}
	}
	switch {
	case ex.File == "-":
		err = sqldump.WriteScript(ex.Stdout, stmts)
	case format == formats.SQLite:
		err = replaceFile(ex.File, func(f *os.File) error { return sqldump.WriteFile(f.Name(), stmts) })
	default:
		err = replaceFile(ex.File, func(f *os.File) error { return sqldump.WriteScript(f, stmts) })
	}
	return cmp.Or(err, sqldb.CheckComplete(objects))
}

// warnIfTooLarge names a row of a table if no import could store it.
func warnIfTooLarge(notes io.Writer, table string, values []jsontext.Value) {
	if row.ExceedsRowLimit(values) {
		fmt.Fprintf(notes, "warning: the row of %s that begins with %s has more than %d MiB, so it cannot be imported\n",
			table, row.Clip(row.Literal(values[0])), row.MaxRowBytes>>20)
	}
}

// checkTable returns an *sqldb.IncompleteError if the exported rows of a table lack their text. The table may be nil.
func (ex *Export) checkTable(ctx context.Context, table *sqlTable) error {
	// A full-text table has a hidden column with its own name.
	if table == nil || !table.HasHidden(table.Name) {
		return nil
	}
	objects, err := sqldb.ReadSchema(ctx, sqldb.Cluster{Client: ex.Client}, table.Name)
	return cmp.Or(err, sqldb.CheckComplete(objects))
}

// replaceFile replaces a file atomically once its new content is synced. Anything other
// than a regular file, such as a pipe, is written directly.
func replaceFile(path string, write func(*os.File) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	}
	part := fmt.Sprintf("%s.part-%d", path, os.Getpid())
	f, err := os.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o666) // the umask restricts these permissions
	if err != nil {
		return err
	}
	if err = errors.Join(write(f), f.Sync(), f.Close()); err == nil {
		err = os.Rename(part, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(part))
	}
	return nil
}
