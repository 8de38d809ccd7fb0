package transfer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// Values of --quotes.
const (
	quotesCSV  = "csv"
	quotesNone = "none"
)

// tableOptions holds what is known about a table besides its file; empty = detect.
type tableOptions struct {
	delimiter   string
	decimal     string
	quotes      string
	types       columnTypes
	columnNames []string  // if the file has no header
	null        string    // the cell that stands for null
	plain       bool      // the file has no formula marks
	ids         []string  // columns that may hold the id, in order of preference
	sql         *sqlTable // the destination; nil = not SQL
	notes       io.Writer
	progress    func() // called periodically while the file is scanned
}

// A table reads the rows of CSV and similar delimited text.
type table struct {
	*tableOptions
	src     *source
	dialect dialect
	in      *recordReader

	header      record
	preamble    bool // a preamble above the header is skipped
	otherHeader int  // a later line that may be the real header; 0 = none
	padded      bool // space around the cells is only alignment
	marked      bool // formulas are marked as text
	names       []string
	used        []string // the names that are not empty
	id          int      // index of the id column; -1 = none
	anonymousID bool     // that column has no name in the file
	conversions []conversion
	template    []member // a member for each column
	trimmed     bool     // the note about trimmed space was printed
}

// openTable scans a whole table to infer its dialect and types, and rewinds to its first
// row.
func openTable(src *source, o *tableOptions) (*table, error) {
	head, err := src.text().Peek(headBytes)
	if err == nil { // the file continues, so the last line may be incomplete
		head = head[:bytes.LastIndexByte(head, '\n')+1]
	} else if !errors.Is(err, io.EOF) {
		return nil, err
	}
	t := &table{tableOptions: o, src: src, dialect: dialect{noQuotes: o.quotes == quotesNone}}
	if t.dialect.delimiter, err = chooseDelimiter(head, o); err != nil {
		return nil, err
	}
	columns, err := t.scan(head)
	if o.quotes == "" && t.quotesAreLiteral() {
		t.dialect.noQuotes = true
		columns, err = t.scan(head)
	}
	if err != nil {
		return nil, err
	}
	t.reportHeader()
	if t.marked {
		fmt.Fprintln(t.notes, "The ' that marks a formula as text is removed. --plain keeps it.")
	}
	if err := t.nameColumns(columns); err != nil {
		return nil, err
	}
	if err := t.inferTypes(columns); err != nil {
		return nil, err
	}
	return t, t.rewind()
}

// infer returns the conversions of the columns under some options, and the columns that are ambiguous.
func (t *table) infer(o *tableOptions, columns []column) (conversions []conversion, open []*ambiguity) {
	f := &inference{tableOptions: o, semicolons: t.dialect.delimiter == ";"}
	for i, name := range t.names {
		if i != t.id && cmp.Or(o.types.of(name), t.sql.column(name).columnType) != typeText {
			f.evidence = append(f.evidence, &columns[i])
		}
	}
	for i, name := range t.names {
		r, doubt := f.choose(&columns[i], name, i == t.id)
		if conversions = append(conversions, r); doubt != nil {
			open = append(open, doubt)
		}
	}
	return conversions, open
}

func (t *table) inferTypes(columns []column) error {
	var open []*ambiguity
	if t.conversions, open = t.infer(t.tableOptions, columns); open != nil {
		return t.ambiguityError(columns, open)
	}
	for i, name := range t.names {
		r := t.conversions[i]
		if null := columns[i].null; null.found() && r.columnType == typeText && t.types.of(name) == "" {
			fmt.Fprintf(t.notes, "warning: line %d, column %s: %s is read as text: --null '%[3]s' reads it as null\n",
				null.line, name, null.cell)
		}
		if t.sql != nil {
			t.sql.newTypes[name] = columns[i].sqlType(r)
		}
		t.template = append(t.template, newMember(name, nil))
	}
	return nil
}

// records returns a reader of all records.
func (t *table) records(d dialect) *recordReader {
	in := &recordReader{dialect: d, text: t.src.text()}
	if head, _ := in.text.Peek(headBytes); delimiterLine.Match(head) { // the next read repeats an error
		_, _ = in.nextLine() // it is in the buffer
	}
	return in
}

// rewind starts again after the header.
func (t *table) rewind() error {
	t.in = t.records(t.dialect)
	for t.in.line < t.header.line {
		if _, err := t.in.read(); err != nil {
			return err
		}
	}
	return nil
}

// scan finds the header and summarizes the columns.
func (t *table) scan(head []byte) (columns []column, err error) {
	t.in = t.records(t.dialect)
	if t.columnNames == nil {
		if err := t.findHeader(head); err != nil {
			return nil, err
		}
	}
	if err := t.rewind(); err != nil {
		return nil, err
	}
	columns = make([]column, len(t.columnNames)+len(t.header.cells))
	t.padded = len(t.header.cells) > 1 &&
		!slices.ContainsFunc(t.header.cells[1:], func(c cell) bool { return !c.padded })
	var formulas formulaUsage
	for _, c := range t.header.cells {
		formulas.add(c.text())
	}
	for n := 1; ; n++ {
		if n%batchRows == 0 {
			t.progress()
		}
		r, err := t.in.read()
		if errors.Is(err, io.EOF) || errors.As(err, new(unclosedQuote)) { // next reports it at its line
			t.marked = !t.plain && formulas.marked && !formulas.unmarked
			return columns, nil
		} else if err != nil {
			return nil, err
		}
		if r.err != nil || r.width() > len(columns) {
			continue // The row will be rejected, so it must not affect the types.
		}
		for i, c := range r.cells[:min(len(r.cells), len(columns))] {
			if !t.isNull(c) {
				columns[i].add(r.line, c.text())
				if c.quoted && missing[c.raw] {
					columns[i].quotedPlaceholder = true
				}
				formulas.add(c.text())
			}
		}
	}
}

// quotesAreLiteral reports, after a scan, whether the quotes in the file are ordinary
// characters, as the TSV format specifies.
func (t *table) quotesAreLiteral() (ordinary bool) {
	q, tabs := t.in.quotes, t.dialect.delimiter == "\t"
	quotedHeader := slices.ContainsFunc(t.header.cells, func(c cell) bool { return c.quoted })
	switch {
	case quotedHeader, q.doubled && !q.malformed && !q.bare:
	case tabs && (q.malformed || q.bare || q.merging > 0) && t.rectangular():
		fmt.Fprintln(t.notes, "Quotes are read as ordinary characters. --quotes csv reads them as enclosing cells.")
		return true
	case q.merging > 0 && (tabs || t.rectangular()):
		fmt.Fprintf(t.notes, "warning: line %d: a quoted cell includes lines that look like rows: %s\n",
			q.merging, quotesHint)
	}
	return false
}

// rectangular reports whether all lines from the header on have the same number of cells
// if quotes are ordinary characters.
func (t *table) rectangular() bool {
	in, width := t.records(dialect{t.dialect.delimiter, true}), 0
	for {
		r, err := in.read()
		switch {
		case err != nil:
			return errors.Is(err, io.EOF)
		case r.line < t.header.line, r.blank():
		case width == 0:
			width = len(r.cells)
		case width != len(r.cells):
			return false
		}
	}
}

func (t *table) isNull(c cell) bool { return t.null != "" && !c.quoted && c.text() == t.null }

func (t *table) unmark(cell string) string {
	if t.marked && isMarked(cell) {
		return cell[1:]
	}
	return cell
}

func (t *table) next() (row, error) {
	rec, err := t.in.read()
	for err == nil && rec.blank() {
		rec, err = t.in.read()
	}
	if err != nil || rec.err != nil {
		return row{line: rec.line, err: rec.err}, err
	}
	r := row{line: rec.line, members: make([]member, 0, len(rec.cells)), columns: t.used}
	for i, c := range rec.cells {
		if i >= len(t.names) {
			if c.text() != "" {
				r.err = fmt.Errorf("has %s, the header has %d", results.Count(len(rec.cells), "cell"), len(t.names))
			}
			continue
		}
		text := t.content(rec.line, i, c)
		if text == "" {
			continue
		}
		m := t.template[i]
		if t.isNull(c) {
			m.value = jsontext.Value("null")
		} else if m.value, err = t.conversions[i].value(text); err != nil {
			r.err = fmt.Errorf("column %s: %w", m.name, err)
		}
		if m.value != nil {
			r.members = append(r.members, m)
		}
	}
	return r, nil
}

// content returns the text of a cell. It prints a note for the first text that it trims.
func (t *table) content(line, column int, c cell) string {
	text := c.text()
	switch how := t.conversions[column]; {
	case t.padded, text == c.raw, t.names[column] == "":
	case how.verbatim && column != t.id:
		text = c.raw
	case how.columnType == typeText && column != t.id && !t.trimmed:
		t.trimmed = true
		fmt.Fprintf(t.notes, "Space around text is removed, first in line %d. --types %s=text keeps it.\n",
			line, t.names[column])
	}
	return t.unmark(text)
}

// splitNames returns the names in the value of --columns; nil if it is empty.
func splitNames(list string) (names []string) {
	if list == "" {
		return nil
	}
	for name := range strings.SplitSeq(list, ",") {
		names = append(names, strings.TrimSpace(name))
	}
	return names
}
