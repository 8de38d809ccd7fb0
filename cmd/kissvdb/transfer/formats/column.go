package formats

import (
	"encoding/json/jsontext"
	"net/netip"
	"regexp"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// missing holds the placeholders that commonly stand for a missing value.
var missing = map[string]bool{
	"N/A": true, "n/a": true, "#N/A": true, "NA": true, "NULL": true, `\N`: true, "NaN": true, "nan": true,
	"-": true, "–": true, "?": true,
}

// databaseNull is how the text formats of PostgreSQL and MySQL write NULL.
const databaseNull = `\N`

// phoneNumber matches an international phone number.
var phoneNumber = regexp.MustCompile(`^\+\d( ?\d){6,}$`)

// A cellRef holds the text and line number of a cell, for use in messages. The zero value means that no
// such cell was found.
type cellRef struct {
	line int
	cell string
}

func (p cellRef) found() bool { return p.line > 0 }

// set records a cell, unless one is recorded already.
func (p *cellRef) set(line int, cell string) {
	if !p.found() {
		*p = cellRef{line, strings.Clone(cell)}
	}
}

// A column summarizes the cells of a table column, for type inference.
type column struct {
	used bool
	// cells counts the cells that are neither empty nor a missing-value placeholder such as N/A.
	cells int
	// addresses counts the cells that are IPv4 addresses.
	addresses int
	// code is true if some cell looks like a number but must stay text, such as the code 007, a phone
	// number, or a cell escaped with an apostrophe.
	code     bool
	plus     bool // whether any number has a plus sign
	quantity bool // whether any number is negative or has a fraction
	// placeholder is the first cell that is a missing-value placeholder such as N/A.
	placeholder cellRef
	// null is the first cell that contains \N (databaseNull).
	null cellRef
	// ambiguous is the first cell, such as 1,234, whose value depends on the decimal separator.
	ambiguous cellRef
	notations [2]numberSummary
	json      jsonSummary

	// placeholders is the set of missing-value placeholders that occur in the column.
	placeholders map[string]bool
	// quotedPlaceholder is true if a missing-value placeholder such as N/A occurs in a quoted cell. The
	// --null flag does not apply to quoted cells.
	quotedPlaceholder bool
}

// nulledBy reports whether setting --null to the given text would turn every missing-value placeholder in
// the column into null.
func (c *column) nulledBy(null string) bool {
	return len(c.placeholders) == 1 && c.placeholders[null] && !c.quotedPlaceholder
}

// A numberSummary describes the cells of a column when they are parsed as numbers in one notation, that is,
// with either a decimal point or a decimal comma.
type numberSummary struct {
	numbers int
	// integers counts the numbers that have neither a fraction nor an exponent.
	integers int
	// integral is true if some number is written with a fraction or an exponent but might have an integer
	// value, like 2.0 or 1e3.
	integral bool
	// exclusive is true if some cell is a valid number with this summary's decimal separator, but not with
	// the other separator.
	exclusive bool
	// certain is true if some number, like 1,234.5, has both a thousands separator and a decimal separator.
	certain bool
	// first is the first cell that is a number.
	first cellRef
	// invalid is the first cell that is not a number, true, false, null, an array or an object.
	invalid cellRef
	// separated is the first number with only a decimal comma (1,5) or only thousands separators (1,234),
	// neither of which JSON allows.
	separated cellRef
	// long is the first number with more digits than an SQL INTEGER or REAL preserves.
	long cellRef
	// zero is the first number with a trailing zero in a fraction of several digits, like 1.10.
	zero cellRef
	// whole is the first number whose fraction is a single zero, like 2.0.
	whole cellRef
	// bare is true if some number has no fraction.
	bare bool
	// scale is the number of decimal places of the first number.
	scale int
	// scales is true if the numbers do not all have the same number of decimal places.
	scales bool
}

// significantZero returns a cell whose trailing zero might carry meaning that is lost in a number, as with
// the versions 1.10 and 1.1. It returns the zero cellRef if there is no such cell. Zeros that pad all
// numbers to the same number of decimal places, as in prices, do not count.
func (s *numberSummary) significantZero() cellRef {
	switch {
	case s.scales && s.zero.found():
		return s.zero
	case s.bare:
		return s.whole
	}
	return cellRef{}
}

// A jsonSummary counts the cells of a column by their type in strict JSON.
type jsonSummary struct {
	cells, valid, strings, numbers, nulls, blobs int

	decoded *column // summary of the decoded strings
	fragile bool    // whether any string is blank or contains CRLF
}

// add adds a cell to the summary.
func (c *column) add(line int, cell string) {
	if cell == "" {
		return
	}
	c.used = true
	c.json.add(line, cell)
	if cell == databaseNull {
		c.null.set(line, cell)
	}
	if missing[cell] {
		c.placeholder.set(line, cell)
		if c.placeholders == nil {
			c.placeholders = map[string]bool{}
		}
		c.placeholders[cell] = true
		return
	}
	c.cells++
	if literalValue(cell) != nil {
		return
	}
	cell = strings.TrimSpace(cell)
	c.code = c.code || isMarked(cell) || strings.HasPrefix(cell, "+") && phoneNumber.MatchString(cell)
	point, isPoint := parseNumber(cell, decimalPoint)
	comma, isComma := parseNumber(cell, decimalComma)
	if isPoint && isComma && point != comma {
		c.ambiguous.set(line, cell)
	}
	if isPoint {
		c.addNumber(line, cell, point, decimalPoint, !isComma)
	} else {
		c.notations[decimalPoint].invalid.set(line, cell)
	}
	if isComma {
		c.addNumber(line, cell, comma, decimalComma, !isPoint)
	} else {
		c.notations[decimalComma].invalid.set(line, cell)
	}
	if strings.Count(cell, ".") == 3 {
		if _, err := netip.ParseAddr(cell); err == nil {
			c.addresses++
		}
	}
}

func (c *column) addNumber(line int, cell string, n number, in notation, exclusive bool) {
	c.code = c.code || len(n.integer) > 1 && n.integer[0] == '0'
	c.plus = c.plus || n.sign == "+"
	c.quantity = c.quantity || n.negative() || n.fraction != ""
	s := &c.notations[in]
	s.numbers++
	if s.numbers == 1 {
		s.scale = len(n.fraction)
	}
	if n.fraction == "" && n.exponent == "" {
		s.integers++
	} else if n.exponent != "" || strings.Trim(n.fraction, "0") == "" {
		s.integral = true
	}
	s.first.set(line, cell)
	s.exclusive = s.exclusive || exclusive
	s.scales = s.scales || len(n.fraction) != s.scale
	switch grouped := strings.ContainsAny(n.integer, ".,"); {
	case grouped && n.fraction != "":
		s.certain = true
	case grouped, in == decimalComma && n.fraction != "":
		s.separated.set(line, cell)
	}
	switch {
	case n.fraction == "":
		s.bare = true
	case n.fraction == "0":
		s.whole.set(line, cell)
	case strings.HasSuffix(n.fraction, "0"):
		s.zero.set(line, cell)
	}
	if (len(cell) > 15 || n.exponent != "") && !fitsSQL(n.String()) {
		s.long.set(line, cell)
	}
}

func (j *jsonSummary) add(line int, cell string) {
	value := jsontext.Value(cell)
	j.cells++
	if j.valid < j.cells-1 || strings.TrimSpace(cell) != cell || !value.IsValid() {
		return
	}
	j.valid++
	switch value.Kind() {
	case '"':
		j.strings++
		if j.decoded == nil {
			j.decoded = &column{}
		}
		text := row.Unquote(value)
		j.decoded.add(line, text)
		j.fragile = j.fragile || strings.TrimSpace(text) == "" || strings.Contains(text, "\r\n")
	case '0':
		j.numbers++
	case 'n':
		j.nulls++
	case '{':
		if row.IsBlob(value) {
			j.blobs++
		}
	}
}

// encoded reports whether the column appears to hold JSON-encoded strings. Export encodes text this way if
// it is mixed with other types or could be mistaken for another type. In all other columns, quotes and
// backslashes are literal text.
func (j *jsonSummary) encoded() bool {
	if j.valid < j.cells || j.strings == 0 {
		return false
	}
	d := j.decoded
	return j.strings < j.cells || j.fragile || d.json.valid == d.json.cells ||
		!d.textual(decimalPoint) || !d.textual(decimalComma)
}

// sqlType returns the SQL type with which to declare the column, given how its cells are converted. It
// returns "" if the column must stay untyped, because with any declared type SQLite would convert some of
// the values.
func (c *column) sqlType(how conversion) string {
	switch s := &c.notations[how.notation]; {
	case how.columnType == typeText:
		return "TEXT"
	case how.columnType == typeBoolean:
		return "BOOLEAN"
	case s.numbers == 0 || s.numbers < c.cells || s.long.found():
		return ""
	case s.integers == s.numbers:
		return "INTEGER"
	case s.integers == 0:
		return "REAL"
	case !s.integral:
		return "NUMERIC"
	}
	return ""
}

// mostlyNumbers reports whether more than half of the cells are numbers.
func (c *column) mostlyNumbers(in notation) bool { return 2*c.notations[in].numbers > c.cells }

// textual reports whether the column should be read as text when numbers are parsed in the given notation.
func (c *column) textual(in notation) bool {
	s := &c.notations[in]
	return c.code || c.plus && !c.quantity ||
		s.numbers == 0 && c.placeholder.found() ||
		s.invalid.found() && !c.mostlyNumbers(in)
}

// isText reports whether the column should be read as text whatever the decimal separator is.
func (c *column) isText() bool {
	return 2*c.addresses > c.cells || c.textual(decimalPoint) && c.textual(decimalComma)
}

// implies reports whether the column is evidence that the file uses the given notation, because some of its
// numbers are valid only in that notation.
func (c *column) implies(in notation) bool {
	return !c.isText() && !c.textual(in) && c.notations[in].exclusive && !c.notations[in.other()].exclusive
}

// literalValue returns a cell as JSON if it is true, false, null, an array or an object,
// and otherwise nil.
func literalValue(cell string) jsontext.Value {
	if cell[0] == '{' || cell[0] == '[' {
		if value := jsontext.Value(cell); value.IsValid() {
			return value
		}
	}
	// Case is ignored because spreadsheets write TRUE and FALSE.
	for _, word := range []string{"true", "false", "null"} {
		if strings.EqualFold(strings.TrimSpace(cell), word) {
			return jsontext.Value(word)
		}
	}
	return nil
}
