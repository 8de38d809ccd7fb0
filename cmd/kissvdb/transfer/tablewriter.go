package transfer

import (
	"bufio"
	"errors"
	"io"
	"iter"
	"os"
	"strings"
)

// A tableWriter writes a table that imports as the same values. Text is written plainly,
// unless it would be read as another type; then its whole column is written as JSON.
type tableWriter struct {
	delimiter string
	plain     bool      // formulas are not marked
	hasID     bool      // the first column holds ids, for which 7 and "7" are the same
	sql       *sqlTable // the source; nil = not SQL
	marked    int       // number of cells marked

	out     *bufio.Writer
	names   []string
	indexes map[string]int // index of each name
	columns []tableColumn
	merging bool // some cell has a line break and a tab, and could be mistaken for rows
}

type tableColumn struct {
	column // summary of the strings
	asJSON bool
}

// encode writes a column for each member name that occurs. It spools the rows to a
// temporary file, because the columns are known only after the last row.
func (t *tableWriter) encode(out *bufio.Writer, data iter.Seq2[row, error]) error {
	scratch, err := os.CreateTemp("", "kissvdb-export-")
	if err != nil {
		return err
	}
	defer os.Remove(scratch.Name())
	defer scratch.Close()
	t.out, t.indexes = out, map[string]int{}
	kept := bufio.NewWriterSize(scratch, headBytes)
	err = encodeJSON(kept, "", "\n", "\n", func(yield func(row, error) bool) {
		for r, err := range data {
			t.observe(&r)
			if !yield(r, err) {
				return
			}
		}
	})
	if err = errors.Join(err, kept.Flush()); err != nil || len(t.names) == 0 {
		return err
	}
	if _, err := scratch.Seek(0, io.SeekStart); err != nil {
		return err
	}
	t.writeHeader()
	for in := (&jsonLines{text: bufio.NewReaderSize(scratch, headBytes)}); ; {
		r, err := in.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err = errors.Join(err, r.err); err != nil {
			return err
		}
		cells := t.cells(&r)
		t.write(cells, strings.Join(cells, "") == "")
	}
}

// omits reports whether a value is written as an empty cell: NULL is, unless an empty
// cell would be imported as the column's default.
func (t *tableWriter) omits(m member) bool {
	return t.sql != nil && m.value.Kind() == 'n' && !t.sql.column(m.name).hasDefault
}

func (t *tableWriter) observe(r *row) {
	for _, m := range r.members {
		i, ok := t.indexes[m.name]
		if !ok {
			i = len(t.names)
			t.indexes[m.name] = i
			t.names = append(t.names, m.name)
			t.columns = append(t.columns, tableColumn{})
		}
		switch c := &t.columns[i]; {
		case m.value.Kind() == '"':
			text := unquote(m.value)
			c.add(1, text)
			c.asJSON = c.asJSON || strings.TrimSpace(text) == ""
			t.merging = t.merging || strings.Contains(text, "\n") && strings.Contains(text, "\t")
		case !t.omits(m):
			c.asJSON = true
		}
	}
}

// writeHeader decides how each column is written, and writes the names.
func (t *tableWriter) writeHeader() {
	cells := make([]string, len(t.names))
	for i, name := range t.names {
		c := &t.columns[i]
		c.asJSON = c.asJSON || c.json.encoded() || !c.isText() && (i > 0 || !t.hasID) ||
			t.sql.column(name).takesAsNumbers(&c.column)
		cells[i] = t.mark(name)
	}
	t.write(cells, t.merging && t.delimiter == "\t") // a quoted name shows that quotes are syntax
}

func (t *tableWriter) cells(r *row) []string {
	cells := make([]string, len(t.names))
	for _, m := range r.members {
		switch i := t.indexes[m.name]; {
		case t.omits(m):
		case t.columns[i].asJSON:
			cells[i] = string(m.value)
		default:
			cells[i] = t.mark(unquote(m.value))
		}
	}
	return cells
}

func (t *tableWriter) mark(text string) string {
	if t.plain || !needsMark(text) {
		return text
	}
	t.marked++
	return formulaMark + text
}

// write writes a record. It quotes cells that contain any possible delimiter, so that
// delimiter detection finds only the real one.
func (t *tableWriter) write(cells []string, quoteFirst bool) {
	for i, cell := range cells {
		if i > 0 {
			_, _ = t.out.WriteString(t.delimiter) // bufio.Writer errors are sticky
		}
		if i == 0 && quoteFirst || strings.ContainsAny(cell, delimiters+"\"\r\n"+byteOrderMark) ||
			strings.TrimSpace(cell) != cell {
			cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
		_, _ = t.out.WriteString(cell) // as above
	}
	_ = t.out.WriteByte('\n') // as above
}
