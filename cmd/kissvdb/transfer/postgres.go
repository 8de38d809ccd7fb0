package transfer

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// dialectPostgres is the value of --dialect for the output of PostgreSQL's COPY ... CSV HEADER.
const dialectPostgres = "postgres"

var (
	// postgresNumber matches the finite numbers that PostgreSQL writes, all of which are valid JSON.
	postgresNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?(e[-+]\d+)?$`)
	// postgresInfinities and postgresBooleans map cells to SQL values.
	postgresInfinities = map[string]string{"Infinity": infinite, "-Infinity": "-" + infinite}
	postgresBooleans   = map[string]string{"t": "1", "f": "0"}
)

// A postgresTable reads the CSV of PostgreSQL. Unlike a table, it detects nothing about the syntax: the first
// line is the header, every row has all cells, and every character of a cell is data.
type postgresTable struct{ *table }

// open reads the header, chooses the conversion of each column, and rewinds to the first row.
func (t postgresTable) open() (err error) {
	if t.decimal != "" || t.quotes != "" || t.delimiter == " " {
		return &OptionError{"--dialect", "excludes --decimal, --quotes and a space as --delimiter"}
	}
	if t.dialect.delimiter, err = parseDelimiter(cmp.Or(t.delimiter, ",")); err != nil {
		return err
	}
	if err := t.readHeader(); err != nil {
		return err
	}
	if err := t.chooseConversions(); err != nil {
		return err
	}
	return t.rewind()
}

func (t postgresTable) readHeader() (err error) {
	t.in = t.records(t.dialect)
	t.names = t.columnNames
	if t.names == nil {
		t.header, err = t.in.read()
		if errors.Is(err, io.EOF) {
			return errors.New("the file is empty, but COPY ... CSV HEADER writes a header even for an empty table")
		}
		if err = cmp.Or(err, t.header.err); err != nil {
			return err
		}
		t.header.cells = slices.Clone(t.header.cells)
		for _, c := range t.header.cells {
			t.names = append(t.names, c.raw)
		}
		t.reportHeader()
	}
	if i := slices.Index(t.names, ""); i >= 0 {
		return fmt.Errorf("column %d has no name: export the table with HEADER, or name all columns with --columns", i+1)
	}
	t.used = t.names
	t.findID()
	return t.checkNames()
}

// chooseConversions decides how the columns without a declared type are read. The file has no types, so such a
// column is text unless all its values are numbers.
func (t postgresTable) chooseConversions() error {
	columns, isText, err := t.scanUndeclared()
	if err != nil {
		return err
	}
	for i, name := range t.names {
		how := conversion{columnType: cmp.Or(t.types.of(name), typeText)}
		summary := &columns[i].notations[decimalPoint]
		lossy := summary.significantZero().found() || t.sql != nil && summary.long.found()
		if t.types.of(name) == "" && columns[i].used && !isText[i] && !lossy {
			how.columnType = typeNumber
			fmt.Fprintf(t.notes, "Column %s has no declared type, and is read as numbers. "+
				"--types %[1]s=text reads it as text.\n", name)
		}
		t.conversions = append(t.conversions, how)
		t.template = append(t.template, newMember(name, nil))
		if t.sql != nil {
			t.sql.newTypes[name] = columns[i].sqlType(how)
		}
	}
	return nil
}

// scanUndeclared summarizes the columns without a declared type. isText tells which of them have a value that
// PostgreSQL would not write for a number.
func (t postgresTable) scanUndeclared() (columns []column, isText []bool, err error) {
	columns, isText = make([]column, len(t.names)), make([]bool, len(t.names))
	var undeclared []int
	for i, name := range t.names {
		if t.sql.column(name).untyped() {
			undeclared = append(undeclared, i)
		}
	}
	if undeclared == nil {
		return columns, isText, nil
	}
	err = t.eachRecord(func(r record) {
		if len(r.cells) != len(t.names) {
			return
		}
		for _, i := range undeclared {
			if c := r.cells[i]; !t.isNull(c) {
				columns[i].add(r.line, c.raw)
				isText[i] = isText[i] || !postgresNumber.MatchString(c.raw)
			}
		}
	})
	return columns, isText, err
}

func (t postgresTable) isNull(c cell) bool { return !c.quoted && c.raw == t.null }

func (t postgresTable) next() (row, error) {
	rec, err := t.in.read()
	// An empty line is a row only in a table of one column.
	for err == nil && len(t.names) > 1 && len(rec.cells) == 1 && rec.blank() {
		rec, err = t.in.read()
	}
	if err != nil || rec.err != nil {
		return row{line: rec.line, err: rec.err}, err
	}
	if len(rec.cells) != len(t.names) {
		return row{line: rec.line, err: t.widthError(rec)}, nil
	}
	r := row{line: rec.line, members: slices.Clone(t.template), columns: t.names}
	for i, c := range rec.cells {
		value, err := t.value(i, c)
		if err != nil {
			r.err = fmt.Errorf("column %s: %w", t.names[i], err)
		}
		if value == nil {
			value = jsontext.Value("null")
		}
		r.members[i].value = value
	}
	return r, nil
}

// value converts a cell of column i. It returns nil for NULL.
func (t postgresTable) value(i int, c cell) (jsontext.Value, error) {
	how, declared := t.conversions[i], t.sql.column(t.names[i])
	switch {
	case t.isNull(c):
		return nil, nil
	case how.columnType != typeText && c.raw == "", how.columnType == typeNumber && missing[c.raw]:
		return nil, fmt.Errorf("%s is not of the kind %s", quote(c.raw), how.columnType)
	case t.types.of(t.names[i]) != "":
		// --types overrides the declared type.
	case declared.blob:
		blob, ok := parseBytea(c.raw)
		if !ok {
			return nil, fmt.Errorf(`%s is not bytes such as \x00ff: export it with bytea_output = hex`, clip(quote(c.raw)))
		}
		return quoteBlob(blob), nil
	case declared.boolean && postgresBooleans[c.raw] != "":
		return jsontext.Value(postgresBooleans[c.raw]), nil
	case declared.numeric && postgresInfinities[c.raw] != "":
		return jsontext.Value(postgresInfinities[c.raw]), nil
	case declared.converts && postgresNumber.MatchString(c.raw):
		return jsontext.Value(c.raw), nil
	}
	return how.value(c.raw)
}

// parseBytea decodes PostgreSQL's hex format for bytes.
func parseBytea(text string) (blob []byte, ok bool) {
	encoded, ok := strings.CutPrefix(text, `\x`)
	if !ok {
		return nil, false
	}
	blob, err := hex.DecodeString(encoded)
	return blob, err == nil
}

// mayBePostgres reports whether PostgreSQL could have written the header of a file that is read without
// --dialect. PostgreSQL writes nothing above the header, and quotes a name only if it must.
func (t *table) mayBePostgres() bool {
	needlessQuotes := slices.ContainsFunc(t.header.cells, func(c cell) bool {
		return c.quoted && !strings.ContainsAny(c.raw, ",\"\r\n")
	})
	return t.dialect == dialect{delimiter: ","} && t.header.line == t.skipLines+1 && !t.padded && !needlessQuotes
}

// postgresDifference describes the first cell of r that is typical of PostgreSQL, and that --dialect postgres
// would import differently. It returns "" if there is no such cell.
func (t *table) postgresDifference(r record) string {
	if len(r.cells) != len(t.header.cells) {
		return ""
	}
	if t.isNullRow(r) {
		return fmt.Sprintf("line %d: a row without values is skipped, not read as NULL in every column", r.line)
	}
	for i, c := range r.cells {
		name := t.header.cells[i].raw
		declared := t.sql.column(name)
		_, isBytea := parseBytea(c.raw)
		var what string
		switch {
		// Other programs write "" too, but only to tell a row without values from an empty line.
		case c.raw == "" && c.quoted && (i > 0 || r.filled() > 0):
			what = `"" is read as a missing value, not as empty text`
		case c.raw == "" && declared.hasDefault && t.null == "" && r.filled() > 0:
			what = "an empty cell gets the column's default, not NULL"
		case declared.boolean && postgresBooleans[c.raw] != "":
			what = c.raw + " is read as text, not as " + postgresBooleans[c.raw]
		case declared.blob && isBytea:
			what = clip(c.raw) + " is read as text, not as bytes"
		default:
			continue
		}
		return fmt.Sprintf("line %d, column %s: %s", r.line, name, what)
	}
	return ""
}

// isNullRow reports whether r is how PostgreSQL writes a row in which every value is NULL. With one column, that is an
// empty line, which is common in lists and therefore counts only for an SQL table.
func (t *table) isNullRow(r record) bool {
	if t.null != "" || len(r.cells) == 1 && t.sql == nil {
		return false
	}
	hasValue := func(c cell) bool { return c.quoted || c.raw != "" }
	return !slices.ContainsFunc(r.cells, hasValue)
}
