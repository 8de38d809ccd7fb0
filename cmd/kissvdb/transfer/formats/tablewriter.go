package formats

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// A tableWriter writes CSV or TSV that yields the same values when it is imported again. Text is written as
// is, unless it would be read back as another type; in that case its whole column is written as JSON.
type tableWriter struct {
	delimiter string
	postgres  bool           // whether a postgresWriter writes the lines instead
	idName    string         // the name of the first column if it holds ids, where 7 and "7" are equivalent
	plain     bool           // whether to leave formula-like cells unescaped
	sql       *DeclaredTable // the source table, or nil if the source is not SQL
	marked    int            // the number of formula-like cells escaped with an apostrophe

	out     *bufio.Writer
	names   []string
	indexes map[string]int // maps each column name to its index
	columns []tableColumn
	// merging is true if some cell contains both a line break and a tab, so that it could be mistaken for
	// several TSV rows.
	merging bool
}

type tableColumn struct {
	column // a summary of the column's string values
	asJSON bool
	// showsJSON is true if some value is neither a number nor a boolean, which are the same in JSON and plain text.
	showsJSON bool
}

// A lineWriter writes the lines of a table, once all rows have been observed.
type lineWriter interface {
	writeHeader()
	writeRow(r *row.Row)
}

// encode writes a column for each member name that occurs. It spools the rows to a
// temporary file, because the columns are known only after the last row.
func (t *tableWriter) encode(out *bufio.Writer, data iter.Seq2[row.Row, error]) error {
	scratch, err := os.CreateTemp("", "kissvdb-export-")
	if err != nil {
		return err
	}
	defer scratch.Close()
	// Unlink the file at once, because a closed pipe ends the process without running deferred calls.
	if err := os.Remove(scratch.Name()); err != nil {
		return err
	}
	t.out, t.indexes = out, map[string]int{}
	kept := bufio.NewWriterSize(scratch, HeadBytes)
	err = encodeJSON(kept, "", "\n", "\n", func(yield func(row.Row, error) bool) {
		for r, err := range data {
			t.observe(&r)
			if !yield(r, err) {
				return
			}
		}
	})
	var lines lineWriter = t
	if t.postgres {
		lines = postgresWriter{t}
		t.ensureHeader()
	}
	if err = errors.Join(err, kept.Flush()); err != nil || len(t.names) == 0 {
		return err
	}
	if _, err := scratch.Seek(0, io.SeekStart); err != nil {
		return err
	}
	lines.writeHeader()
	for in := (&jsonLines{text: bufio.NewReaderSize(scratch, HeadBytes)}); ; {
		r, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err = errors.Join(err, r.Err); err != nil {
			return err
		}
		lines.writeRow(&r)
	}
}

// ensureHeader names the columns of a source without rows.
func (t *tableWriter) ensureHeader() {
	switch {
	case len(t.names) > 0:
	case t.sql != nil:
		t.names = t.sql.insertable
	default:
		t.names = []string{t.idName}
	}
}

// omits reports whether m is written as an empty cell. That is the case for an SQL NULL, unless the column
// has a default value, because an import would then store the default instead of NULL.
func (t *tableWriter) omits(m row.Member) bool {
	return t.sql != nil && m.Value.Kind() == 'n' && !t.sql.column(m.Name).hasDefault
}

func (t *tableWriter) observe(r *row.Row) {
	for _, m := range r.Members {
		i, ok := t.indexes[m.Name]
		if !ok {
			i = len(t.names)
			t.indexes[m.Name] = i
			t.names = append(t.names, m.Name)
			t.columns = append(t.columns, tableColumn{})
		}
		c := &t.columns[i]
		switch kind := m.Value.Kind(); {
		case t.postgres: // The form of a cell does not depend on the rest of its column.
		case kind == '"':
			text := row.Unquote(m.Value)
			c.add(1, text)
			c.showsJSON = true
			c.asJSON = c.asJSON || strings.TrimSpace(text) == ""
			t.merging = t.merging || strings.Contains(text, "\n") && strings.Contains(text, "\t")
		case !t.omits(m):
			c.asJSON = true
			c.showsJSON = c.showsJSON || kind != '0' && kind != 't' && kind != 'f'
		}
	}
}

// writeHeader decides how each column is written, and writes the names.
func (t *tableWriter) writeHeader() {
	cells := make([]string, len(t.names))
	for i, name := range t.names {
		c := &t.columns[i]
		c.asJSON = c.asJSON || c.json.encoded() || !c.isText() && (i > 0 || t.idName == "") ||
			t.sql.column(name).takesAsNumbers(&c.column)
		cells[i] = t.mark(name)
	}
	// Quoting the first column name tells a later import that this TSV file uses CSV quoting.
	t.write(cells, t.merging && t.delimiter == "\t")
}

func (t *tableWriter) writeRow(r *row.Row) {
	cells := make([]string, len(t.names))
	for _, m := range r.Members {
		switch i := t.indexes[m.Name]; {
		case t.omits(m):
		case t.columns[i].asJSON:
			cells[i] = string(m.Value)
		default:
			cells[i] = t.mark(row.Unquote(m.Value))
		}
	}
	t.write(cells, strings.Join(cells, "") == "")
}

func (t *tableWriter) mark(text string) string {
	if t.plain || !needsMark(text) {
		return text
	}
	t.marked++
	return formulaMark + text
}

// write writes one record. It quotes cells that contain any possible delimiter, so that a later import
// detects the right delimiter.
func (t *tableWriter) write(cells []string, quoteFirst bool) {
	for i, cell := range cells {
		if i == 0 && quoteFirst || strings.ContainsAny(cell, delimiters+"\"\r\n"+ByteOrderMark) ||
			strings.TrimSpace(cell) != cell {
			cells[i] = quoteCell(cell)
		}
	}
	t.writeLine(cells)
}

func quoteCell(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }

// writeLine writes cells that are already quoted. Write errors are reported when t.out is flushed.
func (t *tableWriter) writeLine(cells []string) {
	_, _ = t.out.WriteString(strings.Join(cells, t.delimiter))
	_ = t.out.WriteByte('\n')
}

// Report tells the user about the cells that other programs do not read as the stored values.
func (e *Encoder) Report(notes io.Writer) {
	t := &e.table
	if t.marked > 0 {
		fmt.Fprintf(notes, "Marked %s with a ' so that spreadsheets do not run them as formulas. "+
			"Import removes the marks, and --plain leaves them out.\n", results.Count(t.marked, "cell"))
	}
	var encoded []string
	for i := range t.columns {
		if c := &t.columns[i]; c.asJSON && c.showsJSON {
			encoded = append(encoded, t.names[i])
		}
	}
	if encoded != nil {
		fmt.Fprintf(notes, "note: wrote %s as JSON, which puts quotes around text: %s. "+
			"For other programs, --dialect postgres writes text as it is.\n",
			results.Count(len(encoded), "column"), strings.Join(encoded, ", "))
	}
}
