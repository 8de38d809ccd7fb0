package transfer

import (
	"net/netip"
	"regexp"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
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

// A cellRef is a cell and its line, kept for messages. The zero value refers to none.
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
	used        bool
	cells       int     // cells that are neither empty nor a placeholder
	addresses   int     // IPv4 addresses
	code        bool    // some cell is a code, such as 007 or a phone number, or is marked as text
	plus        bool    // some number has a plus sign
	quantity    bool    // some number is negative or has a fraction
	placeholder cellRef // the first cell that is in missing
	null        cellRef // the first cell that is databaseNull
	ambiguous   cellRef // the first cell that is a different number in each notation
	notations   [2]numberSummary
	json        jsonSummary

	placeholders      map[string]bool // the cells that are in missing
	quotedPlaceholder bool            // some placeholder is quoted, so --null does not apply to it
}

// nulledBy reports whether a value of --null covers all placeholders of the column.
func (c *column) nulledBy(null string) bool {
	return len(c.placeholders) == 1 && c.placeholders[null] && !c.quotedPlaceholder
}

// A numberSummary describes the cells of a column when parsed in one notation. Each
// cellRef is the first cell of its kind.
type numberSummary struct {
	numbers   int
	integers  int     // numbers without a fraction or an exponent
	integral  bool    // some other number may have the value of an integer
	exclusive bool    // some number is invalid in the other notation
	certain   bool    // some number has both separators
	first     cellRef // a number
	invalid   cellRef // neither a number nor true, false, null, an array or an object
	separated cellRef // has one kind of separator, which JSON does not allow: 1,5 or 1,234
	long      cellRef // has more digits than SQL preserves
	zero      cellRef // its fraction ends with a zero, as in 1.10
	whole     cellRef // its fraction is .0
	bare      bool    // some number has no fraction
	scale     int     // digits in the fraction of first
	scales    bool    // other numbers have a different scale
}

// significantZero returns a number whose trailing zero may distinguish it from another,
// as in the versions 1.10 and 1.1. Zeros that pad all numbers alike, as in prices, are
// not significant.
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
	fragile bool    // some string is blank, or has CRLF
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
		text := unquote(value)
		j.decoded.add(line, text)
		j.fragile = j.fragile || strings.TrimSpace(text) == "" || strings.Contains(text, "\r\n")
	case '0':
		j.numbers++
	case 'n':
		j.nulls++
	case '{':
		if isBlob(value) {
			j.blobs++
		}
	}
}

// encoded reports whether a column holds its text as JSON strings, as export writes it
// when the text is mixed with other types or would be mistaken for them. In any other
// column, quotes and backslashes are literal text.
func (j *jsonSummary) encoded() bool {
	if j.valid < j.cells || j.strings == 0 {
		return false
	}
	d := j.decoded
	return j.strings < j.cells || j.fragile || d.json.valid == d.json.cells ||
		!d.textual(decimalPoint) || !d.textual(decimalComma)
}

// sqlType returns the declared type for the values of a conversion. It is empty if each type would
// change some of them.
func (c *column) sqlType(how conversion) string {
	switch s := &c.notations[how.notation]; {
	case how.columnType == typeText:
		return "TEXT"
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

// textual reports whether a column is text, given a notation.
func (c *column) textual(in notation) bool {
	s := &c.notations[in]
	return c.code || c.plus && !c.quantity ||
		s.numbers == 0 && c.placeholder.found() ||
		s.invalid.found() && !c.mostlyNumbers(in)
}

// isText reports whether a column is text in every notation.
func (c *column) isText() bool {
	return 2*c.addresses > c.cells || c.textual(decimalPoint) && c.textual(decimalComma)
}

// implies reports whether the column has numbers that are valid only in this notation.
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
	for _, word := range []string{"true", "false", "null"} { // spreadsheets write TRUE
		if strings.EqualFold(strings.TrimSpace(cell), word) {
			return jsontext.Value(word)
		}
	}
	return nil
}
