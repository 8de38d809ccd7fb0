package transfer

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// columnType is what the cells of a column are. The empty one is unknown.
type columnType string

const (
	typeText   columnType = "text"
	typeNumber columnType = "number"
	typeJSON   columnType = "json" // also TRUE, and numbers in the column's notation
)

// columnTypes is the value of --types. The empty name is for all other columns.
type columnTypes map[string]columnType

func parseTypes(list string) (columnTypes, error) {
	types := columnTypes{}
	if list == "" {
		return types, nil
	}
	for part := range strings.SplitSeq(list, ",") {
		i := strings.LastIndexByte(part, '=')
		name, t := strings.TrimSpace(part[:max(i, 0)]), columnType(strings.TrimSpace(part[i+1:]))
		if t != typeText && t != typeJSON && t != typeNumber {
			return nil, &OptionError{"--types", fmt.Sprintf("has the kinds text, number and json, not %q", t)}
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

// reading is how the cells of a column are converted.
type reading struct {
	columnType
	notation notation
	verbatim bool // space around a cell is part of it
}

// value converts a cell that is not empty. It returns nil if the cell has no value.
func (r reading) value(cell string) (jsontext.Value, error) {
	switch {
	case !utf8.ValidString(cell):
		return nil, fmt.Errorf("%s is not UTF-8", quote(cell))
	case r.columnType == typeText:
		return quote(cell), nil
	}
	if n, ok := parseNumber(strings.TrimSpace(cell), r.notation); ok {
		return jsontext.Value(n.String()), nil
	}
	value := literalValue(cell)
	switch {
	case r.columnType == typeNumber && (missing[cell] || value.Kind() == 'n'):
		return nil, nil
	case r.columnType == typeNumber:
		return nil, fmt.Errorf("%s is not a number", quote(cell))
	case value != nil:
		return value, nil
	case jsontext.Value(cell).IsValid():
		return jsontext.Value(cell), nil
	}
	return nil, fmt.Errorf("%s is not a JSON value", quote(cell))
}

// inference decides how the columns of a table are read. In the order of precedence, a
// type comes from --types, from the SQL table, or from the cells. A cell is converted
// only if nothing is lost or the file leaves no doubt; otherwise there is a warning or
// an error that names the option.
type inference struct {
	*tableOptions
	evidence   []*column // those that may show the notation of the file
	semicolons bool      // between the cells, as where decimal commas are common
}

// read returns the reading of a column.
func (f *inference) read(c *column, name string, isID bool) (reading, error) {
	given, declared := f.types.of(name), f.sql.column(name)
	switch {
	case given == typeText:
		return reading{columnType: typeText, verbatim: true}, nil
	case given != "":
		in, err := f.notation(c, name)
		return reading{columnType: given, notation: in}, err
	case declared.encodes(&c.json):
		fmt.Fprintf(f.notes, "Column %s is read as JSON, as export writes it. --types %[1]s=text keeps its quotes.\n", name)
		return reading{columnType: typeJSON}, nil
	case declared.columnType == typeText:
		return reading{columnType: typeText, verbatim: true}, nil
	case isID && c.json.numbers == c.json.cells:
		return reading{columnType: typeJSON}, nil
	case declared.columnType == typeNumber && (c.mostlyNumbers(decimalPoint) || c.mostlyNumbers(decimalComma)):
		in, err := f.notation(c, name)
		if c.addresses > 0 {
			f.warnSeparated(c, name, in)
		}
		if c.notations[in].odd.found() || c.gap.found() {
			return reading{columnType: typeNumber, notation: in}, err
		}
		return reading{columnType: typeJSON, notation: in}, err
	case isID:
		if odd := c.notations[decimalPoint].odd; odd.found() && !c.textual(decimalPoint) { // such as a row of totals
			fmt.Fprintf(f.notes, "warning: line %d, column %s: %s is not a number, so all ids are read as text: --types %[2]s=text confirms it\n", odd.line, name, clip(odd.cell))
		}
		return reading{columnType: typeText}, nil
	case c.isText():
		return reading{columnType: typeText}, nil
	}
	return f.guess(c, name)
}

// guess returns the reading of a column that may have other values than text.
func (f *inference) guess(c *column, name string) (reading, error) {
	in, err := f.notation(c, name)
	s := &c.notations[in]
	odd := s.odd
	if !odd.found() {
		odd = c.gap
	}
	switch {
	case err != nil, c.textual(in):
		return reading{columnType: typeText}, err
	case odd.found():
		return reading{}, fmt.Errorf("line %d, column %s: %s is not a number, but %s in line %d is: --types %[2]s=number or --types %[2]s=text says what the column has",
			odd.line, name, odd.cell, s.first.cell, s.first.line)
	case f.sql != nil && s.long.found() && s.numbers == c.cells:
		fmt.Fprintf(f.notes, "Column %s is read as text, because a number in SQL cannot keep all digits of %s.\n", name, s.long.cell)
		return reading{columnType: typeText}, nil
	case s.separated.found() && !f.confirms(c, in):
		f.warnSeparated(c, name, in)
	case s.significantZero().found():
		at := s.significantZero()
		n, _ := parseNumber(at.cell, in)
		n.fraction = strings.TrimRight(n.fraction, "0")
		warnNumber(f.notes, at, name, n)
	}
	return reading{columnType: typeJSON, notation: in}, nil
}

// notation returns the notation of the numbers in a column.
func (f *inference) notation(c *column, name string) (notation, error) {
	point, comma := c.notations[decimalPoint].exclusive, c.notations[decimalComma].exclusive
	if point == comma && c.ambiguous.found() {
		point, comma = f.shown(decimalPoint, c), f.shown(decimalComma, c)
	}
	switch cell := c.ambiguous.cell; {
	case f.decimal == ",", f.decimal == "" && comma && !point:
		return decimalComma, nil
	case f.decimal == "" && point == comma && c.ambiguous.found() && (f.semicolons || strings.Contains(cell, ",")):
		return 0, fmt.Errorf("line %d, column %s: %s can have a decimal or a thousands separator: --decimal . or --decimal , says which, and --types %[2]s=text keeps it as text",
			c.ambiguous.line, name, cell)
	}
	return decimalPoint, nil
}

// shown reports whether a column other than c shows a notation.
func (f *inference) shown(in notation, c *column) bool {
	return slices.ContainsFunc(f.evidence, func(other *column) bool { return other != c && other.shows(in) })
}

// confirms reports whether there is a second sign that the separators in a column are
// those of numbers, and not of lists such as 101,102.
func (f *inference) confirms(c *column, in notation) bool {
	return f.decimal != "" || c.notations[in].certain || f.shown(in, c) || f.semicolons && in == decimalComma
}

func (f *inference) warnSeparated(c *column, name string, in notation) {
	if at := c.notations[in].separated; at.found() {
		n, _ := parseNumber(at.cell, in)
		warnNumber(f.notes, at, name, n)
	}
}

func warnNumber(notes io.Writer, at place, name string, n number) {
	fmt.Fprintf(notes, "warning: line %d, column %s: %s is read as the number %s: --types %[2]s=text keeps the cells as written, and --types %[2]s=number confirms it\n",
		at.line, name, at.cell, n)
}
