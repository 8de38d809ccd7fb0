package transfer

import (
	"bufio"
	"errors"
	"io"
	"iter"
	"os"
	"strings"
)

// tableWriter writes a table that import reads as the same values. Texts are written as
// they are, unless they would be read as something else; then their column has JSON.
type tableWriter struct {
	delimiter string
	plain     bool      // formulas are not marked
	hasID     bool      // the first column has ids, among which 7 and "7" are the same
	sql       *sqlTable // that is exported; nil = none
	marked    int       // cells that were marked

	out     *bufio.Writer
	names   []string
	places  map[string]int // of the names
	columns []tableColumn
	merging bool // some cell has a line break and a tab, and could be taken for rows
}

type tableColumn struct {
	column // of the texts
	asJSON bool
}

// encode writes a column for each member that occurs. The rows are kept in a temporary
// file meanwhile, because the columns are known only after the last one.
func (t *tableWriter) encode(out *bufio.Writer, data iter.Seq2[row, error]) error {
	scratch, err := os.CreateTemp("", "kissvdb-export-")
	if err != nil {
		return err
	}
	defer os.Remove(scratch.Name())
	defer scratch.Close()
	t.out, t.places = out, map[string]int{}
	kept := bufio.NewWriterSize(scratch, headBytes)
	err = encodeJSON(kept, "", "\n", "\n", func(yield func(row, error) bool) {
		for r, err := range data {
			t.learn(&r)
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

func (t *tableWriter) learn(r *row) {
	for _, m := range r.members {
		i, ok := t.places[m.name]
		if !ok {
			i = len(t.names)
			t.places[m.name] = i
			t.names, t.columns = append(t.names, m.name), append(t.columns, tableColumn{})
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
		c.asJSON = c.asJSON || c.json.encoded() || !c.isText() && (i > 0 || !t.hasID)
		cells[i] = t.mark(name)
	}
	t.write(cells, t.merging && t.delimiter == "\t") // a quoted name shows that quotes are syntax
}

func (t *tableWriter) cells(r *row) []string {
	cells := make([]string, len(t.names))
	for _, m := range r.members {
		switch i := t.places[m.name]; {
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

// write writes a record. Cells with any character that could separate cells are quoted,
// so that only one can.
func (t *tableWriter) write(cells []string, quoteFirst bool) {
	for i, cell := range cells {
		if i > 0 {
			_, _ = t.out.WriteString(t.delimiter) // out keeps the error
		}
		if i == 0 && quoteFirst || strings.ContainsAny(cell, delimiters+"\"\r\n"+byteOrderMark) || strings.TrimSpace(cell) != cell {
			cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
		_, _ = t.out.WriteString(cell) // as above
	}
	_ = t.out.WriteByte('\n') // as above
}
