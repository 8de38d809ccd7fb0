package transfer

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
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

// Run exports the data and returns the number of rows. After an *IncompleteError, the file has all other data.
func (ex *Export) Run(ctx context.Context) (written int, err error) {
	bar := newBar(ex.Bar, 0)
	defer bar.clear()
	count := func() {
		written++
		bar.show(0, written)
	}
	notes := bar.above(ex.Report)
	model, format, err := ex.choose(ctx, notes)
	if err != nil {
		return 0, err
	}
	table := &tableWriter{delimiter: ",", plain: ex.Plain, postgres: ex.Dialect == dialectPostgres}
	if ids := model.ids(); ids != nil {
		table.idName = ids[0]
	}
	table.sql, _ = model.(*sqlTable)
	if format.isDump() {
		err := ex.dump(ctx, format, table.sql, notes, count)
		return written, err
	}
	data := func(yield func(row, error) bool) {
		for r, err := range model.read(ctx, ex.Client) {
			if err == nil {
				count()
				if r.vector != nil && format != formatNPY {
					r.members = slices.Insert(r.members, 1, vectorMember(r.vector))
				}
			}
			if !yield(r, err) {
				return
			}
		}
		if collection, ok := model.(*documents); ok && written == 0 {
			fmt.Fprintf(notes, "note: the collection %s has no documents; kissvdb doc list shows the others\n",
				collection.name)
		}
	}
	switch {
	case format == formatNPY:
		err = replaceFile(ex.File+sidecarSuffix, func(sidecar *os.File) error {
			return replaceFile(ex.File, func(f *os.File) error { return encodeNPY(f, sidecar, data) })
		})
	case ex.File == "-":
		err = encode(ex.Stdout, format, data, table)
	default:
		err = replaceFile(ex.File, func(f *os.File) error { return encode(f, format, data, table) })
	}
	if err != nil {
		return written, err
	}
	table.report(notes)
	return written, ex.checkTable(ctx, table.sql)
}

// choose validates the options and returns the model and the format.
func (ex *Export) choose(ctx context.Context, notes io.Writer) (model, format, error) {
	model, err := chooseModel(ex.From, "", notes)
	if err != nil {
		return nil, "", err
	}
	format, err := ex.chooseFormat(model)
	if err != nil {
		return nil, "", err
	}
	table, isTable := model.(*sqlTable)
	if !isTable || !format.isDump() {
		err = checkFormat(format, model)
	}
	if err == nil && ex.File == "-" && (format == formatNPY || format == formatSQLite) {
		err = usage.Invalid("--format", string(format)+" needs a file: name it with -o")
	}
	if err == nil && isTable {
		if err = table.describe(ctx, ex.Client); err == nil && len(table.columns) == 0 {
			err = &client.Error{Code: client.ErrNotFound, Message: "there is no table " + table.name, Operation: -1}
		}
	}
	return model, format, err
}

// chooseFormat returns the format of the file. A dialect implies CSV for standard output, and for a name that promises
// no other content, as .gz or .xlsx would.
func (ex *Export) chooseFormat(m model) (format, error) {
	f, err := findFormat(ex.Format, ex.File, m)
	extension := strings.ToLower(filepath.Ext(ex.File))
	switch {
	case ex.Dialect == "":
	case ex.Dialect != dialectPostgres:
		return "", usage.Invalidf("--dialect", "must be %s for an export, not %q", dialectPostgres, ex.Dialect)
	case ex.Format == "" && (extension == "" || extension == ".txt"):
		return findFormat(string(formatCSV), ex.File, m)
	case err == nil && f != formatCSV && f != formatTSV:
		return "", usage.Invalid("--dialect", "is for csv and tsv, but the --format is "+string(f))
	}
	return f, err
}

// dump writes a dump of table, or of the whole SQL database if table is nil. It calls
// count for each row of the table, or for each statement of the database.
func (ex *Export) dump(ctx context.Context, format format, table *sqlTable, notes io.Writer, count func()) error {
	var only []string
	if table != nil {
		only = []string{table.name}
	}
	db := cluster{ex.Client}
	objects, err := readSchema(ctx, db, only...)
	if err != nil {
		return err
	}
	split := sync.OnceFunc(func() {
		fmt.Fprintln(notes, "warning: the schema is too large for one query, so the tables are read at different "+
			"moments: for a consistent copy, pause the writes or take a backup")
	})
	stmts := func(yield func(dumpStatement, error) bool) {
		for c, err := range db.dump(ctx, objects, split, only...) {
			intoSequence := "INSERT INTO " + sqlite3.QuoteIdentifier(sequenceTable)
			if table == nil || c.values != nil && !strings.HasPrefix(c.sql, intoSequence) {
				count()
			}
			if !yield(c, err) {
				return
			}
		}
	}
	switch {
	case ex.File == "-":
		err = encodeSQL(ex.Stdout, stmts)
	case format == formatSQLite:
		err = replaceFile(ex.File, func(f *os.File) error { return encodeSQLite(f.Name(), stmts) })
	default:
		err = replaceFile(ex.File, func(f *os.File) error { return encodeSQL(f, stmts) })
	}
	return cmp.Or(err, checkComplete(objects))
}

// checkTable returns an *IncompleteError if the exported rows of a table lack their text. The table may be nil.
func (ex *Export) checkTable(ctx context.Context, table *sqlTable) error {
	// A full-text table has a hidden column with its own name.
	if table == nil || !table.hasHidden(table.name) {
		return nil
	}
	objects, err := readSchema(ctx, cluster{ex.Client}, table.name)
	return cmp.Or(err, checkComplete(objects))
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

// encode writes the rows in data in the given text format. table is used only for CSV and TSV.
func encode(to io.Writer, format format, data iter.Seq2[row, error], table *tableWriter) error {
	out := bufio.NewWriterSize(to, 64<<10)
	var err error
	switch format {
	case formatTSV:
		table.delimiter = "\t"
		err = table.encode(out, data)
	case formatCSV:
		err = table.encode(out, data)
	case formatJSON:
		err = encodeJSON(out, "[\n", ",\n", "\n]\n", data)
	default:
		err = encodeJSON(out, "", "\n", "\n", data)
	}
	return errors.Join(err, out.Flush())
}

// encodeJSON writes each row as a JSON object. The three string arguments are the text to write before the
// first object, between two objects, and after the last object.
func encodeJSON(out *bufio.Writer, before, between, after string, data iter.Seq2[row, error]) error {
	var object []byte
	for r, err := range data {
		if err != nil {
			return err
		}
		if object == nil {
			_, _ = out.WriteString(before) // a write error is reported by a later Write or Flush
		} else {
			_, _ = out.WriteString(between)
		}
		object = appendObject(object[:0], r.members)
		if _, err := out.Write(object); err != nil {
			return err
		}
	}
	if object == nil {
		if before != "" {
			_, _ = out.WriteString("[]\n") // a write error is reported by Flush
		}
		return nil
	}
	_, err := out.WriteString(after)
	return err
}
