package formats

import (
	"encoding/json/jsontext"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// A columnType is the type of a column's cells. The empty string means that the type is unknown.
type columnType string

const (
	typeText    columnType = "text"
	typeNumber  columnType = "number"
	typeBoolean columnType = "boolean"
	// typeJSON accepts any JSON value, as well as spreadsheet spellings such as TRUE and 1,5.
	typeJSON columnType = "json"
)

// columnTypes maps column names to the types given by --types. The entry for "" applies to all other
// columns.
type columnTypes map[string]columnType

func parseTypes(list string) (columnTypes, error) {
	types := columnTypes{}
	if list == "" {
		return types, nil
	}
	parts := strings.Split(list, ",")
	for n, part := range parts {
		i := strings.LastIndexByte(part, '=')
		name, t := strings.TrimSpace(part[:max(i, 0)]), columnType(strings.TrimSpace(part[i+1:]))
		if t != typeText && t != typeJSON && t != typeNumber && t != typeBoolean {
			if i < 0 && n+1 < len(parts) { // The comma is part of a column's name.
				parts[n+1] = part + "," + parts[n+1]
				continue
			}
			return nil, usage.Invalidf("--types", "accepts text, number, boolean and json, not %q", t)
		}
		types[name] = t
	}
	return types, nil
}

func (t columnTypes) of(column string) columnType {
	if named, ok := t[column]; ok {
		return named
	}
	return t[""]
}

// A conversion turns the cells of a column into JSON values.
type conversion struct {
	columnType
	notation notation
	verbatim bool // keep leading and trailing space
}

// value converts a non-empty cell. It returns nil for a missing value.
func (r conversion) value(cell string) (jsontext.Value, error) {
	switch {
	case !utf8.ValidString(cell):
		return nil, fmt.Errorf("%s is not UTF-8", row.Quote(cell))
	case r.columnType == typeText:
		return row.Quote(cell), nil
	case r.columnType == typeBoolean:
		return parseBoolean(cell)
	}
	if n, ok := parseNumber(strings.TrimSpace(cell), r.notation); ok {
		return jsontext.Value(n.String()), nil
	}
	value := literalValue(cell)
	switch {
	case r.columnType == typeNumber && (missing[cell] || value.Kind() == 'n'):
		return nil, nil
	case r.columnType == typeNumber:
		return nil, fmt.Errorf("%s is not a number", row.Quote(cell))
	case value != nil:
		return value, nil
	case jsontext.Value(cell).IsValid():
		return jsontext.Value(cell), nil
	}
	return nil, fmt.Errorf("%s is not a JSON value", row.Quote(cell))
}

// parseBoolean converts a cell of the kind boolean. It ignores case, because spreadsheets write TRUE and FALSE.
func parseBoolean(cell string) (jsontext.Value, error) {
	switch strings.ToLower(cell) {
	case "t", "true", "1":
		return jsontext.Value("true"), nil
	case "f", "false", "0":
		return jsontext.Value("false"), nil
	}
	return nil, fmt.Errorf("%s is not a boolean: t, f, true, false, 1 or 0", row.Clip(row.Quote(cell)))
}

// An inference chooses how the cells of each CSV column are converted. A column's type is taken from
// --types if given, then from the destination SQL table, and is otherwise inferred from the cells. A
// conversion is silent only if it is lossless or unambiguous; otherwise a warning or an error tells the
// user which flag to set.
type inference struct {
	*tableOptions
	evidence   []*column // columns that may reveal the file's decimal separator
	semicolons bool      // the delimiter is ";", as is usual with decimal commas
}

// choose decides how to convert the cells of column c. It returns an ambiguity if the user has to decide.
func (f *inference) choose(c *column, name string, isID bool) (conversion, *ambiguity) {
	given, declared := f.types.of(name), f.sql.column(name)
	switch {
	case given == typeText:
		return conversion{columnType: typeText, verbatim: true}, nil
	case given == typeBoolean:
		return conversion{columnType: typeBoolean}, nil
	case given != "":
		in, doubt := f.notation(c, name)
		return conversion{columnType: given, notation: in}, doubt
	case declared.encodes(&c.json):
		fmt.Fprintf(f.notes, "Column %s is read as JSON, as export writes it. --types %[1]s=text keeps its quotes.\n",
			name)
		return conversion{columnType: typeJSON}, nil
	case declared.columnType == typeText:
		return conversion{columnType: typeText, verbatim: true}, nil
	case isID && c.json.numbers == c.json.cells:
		return conversion{columnType: typeJSON}, nil
	case declared.takesAsNumbers(c):
		in, doubt := f.notation(c, name)
		if c.addresses > 0 {
			f.warnSeparated(c, name, in)
		}
		if c.notations[in].invalid.found() || c.placeholder.found() {
			return conversion{columnType: typeNumber, notation: in}, doubt
		}
		return conversion{columnType: typeJSON, notation: in}, doubt
	case isID:
		// Warn about a non-numeric id among numeric ids, because it may belong to a row of totals.
		if invalid := c.notations[decimalPoint].invalid; invalid.found() && !c.textual(decimalPoint) {
			fmt.Fprintf(f.notes, "warning: line %d, column %s: %s is not a number, so all ids are read as text: "+
				"--types %[2]s=text confirms it\n", invalid.line, name, row.Clip(invalid.cell))
		}
		return conversion{columnType: typeText}, nil
	case c.isText():
		return conversion{columnType: typeText}, nil
	}
	return f.guess(c, name)
}

// guess infers the conversion of column c from its cells alone. It is used for columns that are not clearly
// text.
func (f *inference) guess(c *column, name string) (conversion, *ambiguity) {
	in, doubt := f.notation(c, name)
	s := &c.notations[in]
	invalid := s.invalid
	if !invalid.found() && !c.nulledBy(f.Null) {
		invalid = c.placeholder
	}
	switch {
	case doubt != nil, c.textual(in):
		return conversion{columnType: typeText}, doubt
	case invalid.found():
		return conversion{}, &ambiguity{column: c, name: name, at: invalid, among: s}
	case f.sql != nil && s.long.found() && s.numbers == c.cells:
		fmt.Fprintf(f.notes, "Column %s is read as text, because a number in SQL cannot keep all digits of %s.\n",
			name, s.long.cell)
		return conversion{columnType: typeText}, nil
	case s.separated.found() && !f.confirms(c, in):
		f.warnSeparated(c, name, in)
	case s.significantZero().found():
		at := s.significantZero()
		n, _ := parseNumber(at.cell, in)
		n.fraction = strings.TrimRight(n.fraction, "0")
		warnNumber(f.notes, at, name, n)
	}
	return conversion{columnType: typeJSON, notation: in}, nil
}

// notation decides whether the numbers in column c use a decimal point or a decimal comma. It returns an
// ambiguity if it cannot tell.
func (f *inference) notation(c *column, name string) (notation, *ambiguity) {
	point, comma := c.notations[decimalPoint].exclusive, c.notations[decimalComma].exclusive
	if point == comma && c.ambiguous.found() {
		point, comma = f.implied(decimalPoint, c), f.implied(decimalComma, c)
	}
	switch cell := c.ambiguous.cell; {
	case f.Decimal == ",", f.Decimal == "" && comma && !point:
		return decimalComma, nil
	case f.Decimal == "" && point == comma && c.ambiguous.found() && (f.semicolons || strings.Contains(cell, ",")):
		return 0, &ambiguity{column: c, name: name, at: c.ambiguous}
	}
	return decimalPoint, nil
}

// implied reports whether a column other than c has numbers that are valid only in the given notation.
func (f *inference) implied(in notation, c *column) bool {
	return slices.ContainsFunc(f.evidence, func(other *column) bool { return other != c && other.implies(in) })
}

// confirms reports whether anything confirms that the commas or periods in column c are number separators
// in the given notation, rather than list separators as in 101,102. The evidence can be the --decimal flag,
// an unambiguous number in this or another column, or a semicolon as the file's delimiter.
func (f *inference) confirms(c *column, in notation) bool {
	return f.Decimal != "" || c.notations[in].certain || f.implied(in, c) || f.semicolons && in == decimalComma
}

func (f *inference) warnSeparated(c *column, name string, in notation) {
	if at := c.notations[in].separated; at.found() {
		n, _ := parseNumber(at.cell, in)
		warnNumber(f.notes, at, name, n)
	}
}

func warnNumber(notes io.Writer, at cellRef, name string, n number) {
	fmt.Fprintf(notes, "warning: line %d, column %s: %s is read as the number %s: "+
		"--types %[2]s=text keeps the cells as written, and --types %[2]s=number confirms it\n",
		at.line, name, at.cell, n)
}
