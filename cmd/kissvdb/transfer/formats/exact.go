package formats

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Values of --dialect.
const (
	DialectPostgres = "postgres" // the output of COPY ... CSV HEADER
	DialectMySQL    = "mysql"    // the output of SELECT ... INTO OUTFILE, and COPY's text format
)

// An exactTable reads a file that a database has written. Unlike a table, it detects nothing about the syntax:
// every row has all cells, and every character of a cell is data.
type exactTable struct {
	*table
	kind    Kind
	columns []exactColumn
	whole   int // the index of the column that holds whole documents, or -1

	warnedAboutNull bool
}

// open names the columns, scans the file to choose their conversions, and rewinds to the first row.
func (t *exactTable) open() error {
	if err := t.setDelimiter(); err != nil {
		return err
	}
	t.in = t.records(t.dialect)
	if err := t.findNames(); err != nil {
		return err
	}
	t.declareColumns()
	if err := t.scanRows(); err != nil {
		return err
	}
	for i := range t.columns {
		if err := t.chooseConversion(i); err != nil {
			return err
		}
	}
	return t.rewind()
}

func (t *exactTable) setDelimiter() (err error) {
	if t.Decimal != "" || t.Quotes != "" || t.Delimiter == " " {
		return usage.Invalid("--dialect", "excludes --decimal, --quotes and a space as --delimiter")
	}
	usual := ","
	if t.dialect.escapes {
		usual = "\t"
		if t.Delimiter == `\` {
			return usage.Invalid("--delimiter", "cannot be the backslash, which begins the escapes of --dialect mysql")
		}
	}
	t.dialect.delimiter, err = parseDelimiter(cmp.Or(t.Delimiter, usual))
	return err
}

// findNames takes the names of the columns from --columns, the header or the SQL table.
func (t *exactTable) findNames() error {
	switch {
	case t.columnNames != nil:
		t.names = t.columnNames
	case !t.dialect.escapes:
		if err := t.readHeader(); err != nil {
			return err
		}
	case t.sql != nil && t.sql.insertable != nil:
		t.names = t.sql.insertable
	default:
		return usage.Invalid("--columns",
			"is required, because a file of --dialect mysql has no header, and no existing SQL table names its columns")
	}
	if i := slices.Index(t.names, ""); i >= 0 {
		return fmt.Errorf("column %d has no name: a header or --columns must name all columns", i+1)
	}
	t.used = t.names
	t.findID()
	return t.checkNames()
}

func (t *exactTable) readHeader() (err error) {
	t.header, err = t.in.read()
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("the file is empty, but COPY ... CSV HEADER writes a header even for an empty table")
	case err != nil:
		return err
	}
	t.warnAboutDelimiter(t.header)
	if t.header.err != nil {
		return fmt.Errorf("line %d: %w", t.header.line, t.header.err)
	}
	t.header.cells = slices.Clone(t.header.cells)
	for _, c := range t.header.cells {
		t.names = append(t.names, c.raw)
	}
	t.reportHeader()
	t.warnAboutTextFormat(t.header)
	return nil
}

// declareColumns records what --types and the destination say about each column.
func (t *exactTable) declareColumns() {
	t.whole = -1
	meta := -1
	switch t.kind {
	case KindDocuments:
		t.whole = row.FindColumn(t.names, row.WholeMember)
	case KindVectors:
		meta = row.FindColumn(t.names, row.MetaNames...)
	}
	t.columns = make([]exactColumn, len(t.names))
	for i, name := range t.names {
		t.columns[i] = exactColumn{
			given: t.types.of(name), declared: t.sql.column(name),
			holdsObjects: i == meta || i == t.whole, escapes: t.dialect.escapes,
		}
		t.template = append(t.template, row.NewMember(name, nil))
	}
}

// scanRows shows all values to their columns, and warns if the file seems to have another syntax.
func (t *exactTable) scanRows() error {
	var syntax outfileSyntax
	first := t.header.cells == nil
	err := t.eachRecord(func(r record) {
		if first && r.count() < len(t.names) {
			t.warnAboutDelimiter(r)
		}
		first = false
		t.warnAboutTextFormat(r)
		if r.count() != len(t.names) {
			return
		}
		if t.dialect.escapes {
			syntax.add(r, t.names)
		}
		for i, c := range r.cells {
			if text, ok := t.content(c); ok {
				t.columns[i].observe(r.line, text)
			}
		}
	})
	syntax.report(t.notes, t.names)
	return err
}

// content returns the text of a cell, or false if the cell is NULL.
func (t *exactTable) content(c cell) (text string, ok bool) {
	if t.dialect.escapes {
		return unescape(c.raw), c.raw != databaseNull && c.raw != cmp.Or(t.Null, databaseNull)
	}
	return c.raw, c.quoted || c.raw != t.Null
}

func (t *exactTable) Next() (row.Row, error) {
	rec, err := t.in.read()
	// An empty line is a row only in a table of one column.
	for err == nil && len(t.names) > 1 && len(rec.cells) == 1 && rec.blank() {
		rec, err = t.in.read()
	}
	if err != nil || rec.err != nil {
		return row.Row{Line: rec.line, Err: rec.err}, err
	}
	if rec.count() != len(t.names) {
		return row.Row{Line: rec.line, Err: t.widthError(rec)}, nil
	}
	r := row.Row{Line: rec.line, Members: slices.Clone(t.template), Columns: t.names}
	for i, c := range rec.cells {
		var value jsontext.Value
		if text, ok := t.content(c); ok {
			if value, err = t.columns[i].value(text); err != nil {
				r.Err = fmt.Errorf("column %s: %w", t.names[i], err)
			}
		}
		if value == nil {
			value = jsontext.Value("null")
		}
		r.Members[i].Value = value
	}
	if t.whole >= 0 {
		r.Members = wholeOrFields(r.Members, t.whole)
	}
	return r, nil
}

// wholeOrFields removes the members that a document does not use. A row has either a whole document, in the member
// with the given index, or the fields of a document, and has NULL in the other columns.
func wholeOrFields(members []row.Member, whole int) []row.Member {
	isNull := func(m row.Member) bool { return m.Value.Kind() == 'n' }
	if isNull(members[whole]) {
		return slices.Delete(members, whole, whole+1)
	}
	return slices.DeleteFunc(members, isNull)
}
