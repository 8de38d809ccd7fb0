package formats

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// Values of --quotes.
const (
	quotesCSV  = "csv"
	quotesNone = "none"
)

// tableOptions holds the options for reading a CSV or TSV file. Syntax options that are empty are detected
// from the file.
type tableOptions struct {
	Options
	types       columnTypes
	columnNames []string       // the column names for a file without a header
	ids         []string       // columns that may hold the id, in order of preference
	sql         *DeclaredTable // the destination table, or nil if the destination is not SQL
	notes       io.Writer
	progress    func() // called periodically while the file is scanned
}

// A tableReader yields the rows of a CSV or TSV file, once open has succeeded.
type tableReader interface {
	row.Reader
	open() error
}

// A table reads the rows of CSV and similar delimited text.
type table struct {
	*tableOptions
	src     *Input
	dialect dialect
	in      *recordReader

	header      record
	preamble    bool // whether introductory lines above the header are skipped
	otherHeader int  // the number of a later line that may be the real header, or 0
	padded      bool // whether spaces around cells only serve to align the columns
	marked      bool // whether the file escapes formulas with a leading apostrophe
	names       []string
	used        []string // the non-empty column names
	id          int      // the index of the id column, or -1 if there is none
	anonymousID bool     // whether the id column has no name in the header
	conversions []conversion
	template    []row.Member // a JSON member with the name of each column and no value
	trimmed     bool         // whether the note about trimmed whitespace has been printed
	// postgresHint describes the first cell that suggests --dialect postgres, or is empty.
	postgresHint string
	mysqlHint    mysqlHint
}

// open scans the whole table to infer its dialect and types, and rewinds to its first row.
func (t *table) open() error {
	head, err := t.src.Text().Peek(HeadBytes)
	// The file is longer than head, so drop the last line, which may be incomplete.
	if err == nil {
		head = head[:bytes.LastIndexByte(head, '\n')+1]
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	t.dialect.noQuotes = t.Quotes == quotesNone
	if t.dialect.delimiter, err = chooseDelimiter(head, t.tableOptions); err != nil {
		return err
	}
	columns, err := t.scan(head)
	if t.Quotes == "" && t.quotesAreLiteral() {
		t.dialect.noQuotes = true
		columns, err = t.scan(head)
	}
	if err != nil {
		return err
	}
	t.reportHeader()
	if t.Delimiter != "" {
		t.warnAboutDelimiter(t.header)
	}
	if t.marked {
		fmt.Fprintln(t.notes, "The ' that marks a formula as text is removed. --plain keeps it, "+
			"as does --dialect postgres.")
	}
	if t.postgresHint != "" {
		fmt.Fprintf(t.notes, "warning: %s: if PostgreSQL wrote the file, import it with --dialect postgres\n",
			t.postgresHint)
	}
	t.mysqlHint.report(t.notes, t.Null)
	if err := t.nameColumns(columns); err != nil {
		return err
	}
	if err := t.inferTypes(columns); err != nil {
		return err
	}
	return t.rewind()
}

// infer chooses a conversion for each column under the options o. It also returns the ambiguities that
// remain unresolved.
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
			t.sql.NewTypes[name] = columns[i].sqlType(r)
		}
		t.template = append(t.template, row.NewMember(name, nil))
	}
	return nil
}

// records returns a reader that parses the file from its beginning with dialect d.
func (t *table) records(d dialect) *recordReader {
	in := &recordReader{dialect: d, text: t.src.Text(), line: t.SkipLines}
	// Skip Excel's "sep=" line. An error from Peek can be ignored, because the next read returns it again.
	if head, _ := in.text.Peek(HeadBytes); !t.src.exact && delimiterLine.Match(head) {
		_, _ = in.nextLine() // cannot fail, because Peek has buffered the line
	}
	return in
}

// rewind positions t.in at the first record after the header.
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
	mayBePostgres := t.mayBePostgres()
	err = t.eachRecord(func(r record) {
		t.mysqlHint.add(r)
		if r.width() > len(columns) {
			return // The row will be rejected, so it must not affect the types.
		}
		if mayBePostgres && t.postgresHint == "" {
			t.postgresHint = t.postgresDifference(r)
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
	})
	t.marked = !t.Plain && formulas.marked && !formulas.unmarked
	return columns, err
}

// eachRecord calls visit for each remaining record that has no syntax error. An unclosed quote ends the scan
// without an error, because the import reports it when it reaches that line.
func (t *table) eachRecord(visit func(record)) error {
	const progressInterval = 256
	for n := 1; ; n++ {
		if n%progressInterval == 0 {
			t.progress()
		}
		r, err := t.in.read()
		switch {
		case errors.Is(err, io.EOF), errors.As(err, new(unclosedQuote)):
			return nil
		case err != nil:
			return err
		case r.err == nil:
			visit(r)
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
	in, width := t.records(dialect{delimiter: t.dialect.delimiter, noQuotes: true}), 0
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

func (t *table) isNull(c cell) bool { return t.Null != "" && !c.quoted && c.text() == t.Null }

func (t *table) unmark(cell string) string {
	if t.marked && isMarked(cell) {
		return cell[1:]
	}
	return cell
}

func (t *table) Next() (row.Row, error) {
	rec, err := t.in.read()
	for err == nil && rec.blank() {
		rec, err = t.in.read()
	}
	if err != nil || rec.err != nil {
		return row.Row{Line: rec.line, Err: rec.err}, err
	}
	r := row.Row{Line: rec.line, Members: make([]row.Member, 0, rec.filled()), Columns: t.used}
	for i, c := range rec.cells {
		if i >= len(t.names) {
			if c.text() != "" {
				r.Err = t.widthError(rec)
			}
			continue
		}
		text := t.content(rec.line, i, c)
		if text == "" {
			continue
		}
		m := t.template[i]
		if t.isNull(c) {
			m.Value = jsontext.Value("null")
		} else if m.Value, err = t.conversions[i].value(text); err != nil {
			r.Err = fmt.Errorf("column %s: %w", m.Name, err)
		}
		if m.Value != nil {
			r.Members = append(r.Members, m)
		}
	}
	return r, nil
}

func (t *table) widthError(r record) error {
	cells := results.Count(r.count(), "cell")
	switch {
	case t.columnNames != nil:
		return fmt.Errorf("has %s, --columns names %d", cells, len(t.names))
	case t.dialect.escapes:
		return fmt.Errorf("has %s, the table takes %d: --columns and --delimiter describe the file", cells, len(t.names))
	}
	return fmt.Errorf("has %s, the header has %d", cells, len(t.names))
}

// content returns the text to import for cell c. The first time that it trims whitespace from a text cell,
// it prints a note.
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

// splitNames splits the comma-separated value of --columns. It returns nil if list is empty.
func splitNames(list string) (names []string) {
	if list == "" {
		return nil
	}
	for name := range strings.SplitSeq(list, ",") {
		names = append(names, strings.TrimSpace(name))
	}
	return names
}
