package transfer

import (
	"net/netip"
	"regexp"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// missing is what people and programs write into a cell that has no value.
var missing = map[string]bool{"N/A": true, "n/a": true, "#N/A": true, "NA": true, "NULL": true, `\N`: true, "NaN": true, "nan": true, "-": true, "–": true, "?": true}

// phoneNumber matches an international one.
var phoneNumber = regexp.MustCompile(`^\+\d( ?\d){6,}$`)

// place is a cell of a file. The zero value is none.
type place struct {
	line int
	cell string
}

func (p place) found() bool { return p.line > 0 }

// set keeps the first place that it is given.
func (p *place) set(line int, cell string) {
	if !p.found() {
		*p = place{line, strings.Clone(cell)}
	}
}

// column is a summary of the cells of a column, from which its type is inferred.
type column struct {
	used      bool
	cells     int  // that are neither empty nor in missing
	addresses int  // IPv4 addresses
	code      bool // some cell is a code, such as 007 or a phone number, or is marked as text
	plus      bool // some number has a plus sign
	quantity  bool // some number is negative or has a fraction
	gap       place
	ambiguous place // a different number in each notation
	notations [2]numberSummary
	json      jsonSummary
}

// numberSummary is what the cells of a column are in one notation.
type numberSummary struct {
	numbers   int
	exclusive bool  // some number is none in the other notation
	certain   bool  // some number has both separators
	first     place // number
	odd       place // neither a number nor true, false, null, an array or an object
	separated place // its only separator is one that JSON does not have there: 1,5 or 1,234
	long      place // has more digits than SQL keeps
	zero      place // its fraction ends with a zero, as in 1.10
	whole     place // its fraction is .0
	bare      bool  // some number has no fraction
	scale     int   // digits in the fraction of first
	scales    bool  // other numbers have more or fewer
}

// significantZero returns a number whose last zero may tell it from another one, as in
// the versions 1.10 and 1.1. Zeros that pad all numbers alike, as in prices, do not.
func (s *numberSummary) significantZero() place {
	switch {
	case s.scales && s.zero.found():
		return s.zero
	case s.bare:
		return s.whole
	}
	return place{}
}

// jsonSummary counts the cells of a column by what they are in strict JSON.
type jsonSummary struct {
	cells, valid, strings, numbers, nulls, blobs int

	decoded *column // the contents of the strings
	fragile bool    // some string is blank, or has CRLF
}

// add takes note of a cell.
func (c *column) add(line int, cell string) {
	if cell == "" {
		return
	}
	c.used = true
	c.json.add(line, cell)
	if missing[cell] {
		c.gap.set(line, cell)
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
		c.notations[decimalPoint].odd.set(line, cell)
	}
	if isComma {
		c.addNumber(line, cell, comma, decimalComma, !isPoint)
	} else {
		c.notations[decimalComma].odd.set(line, cell)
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
	if s.numbers++; s.numbers == 1 {
		s.scale = len(n.fraction)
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
	if j.cells++; j.valid < j.cells-1 || strings.TrimSpace(cell) != cell || !value.IsValid() {
		return
	}
	j.valid++
	switch value.Kind() {
	case '"':
		if j.strings++; j.decoded == nil {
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

// encoded reports whether a column has texts as JSON strings because they could not be
// written plainly: they are mixed with other values, or would be taken for such. This is
// how export writes them. In any other column, quotes and backslashes are text.
func (j *jsonSummary) encoded() bool {
	if j.valid < j.cells || j.strings == 0 {
		return false
	}
	d := j.decoded
	return j.strings < j.cells || j.fragile || d.json.valid == d.json.cells || !d.textual(decimalPoint) || !d.textual(decimalComma)
}

// mostlyNumbers reports whether more than half of the cells are numbers.
func (c *column) mostlyNumbers(in notation) bool { return 2*c.notations[in].numbers > c.cells }

// textual reports whether a column is text, given a notation.
func (c *column) textual(in notation) bool {
	s := &c.notations[in]
	return c.code || c.plus && !c.quantity || s.numbers == 0 && c.gap.found() || s.odd.found() && !c.mostlyNumbers(in)
}

// isText reports whether a column is text in every notation.
func (c *column) isText() bool {
	return 2*c.addresses > c.cells || c.textual(decimalPoint) && c.textual(decimalComma)
}

// shows reports whether a column has numbers that can only be in one notation.
func (c *column) shows(in notation) bool {
	return !c.isText() && !c.textual(in) && c.notations[in].exclusive && !c.notations[in.other()].exclusive
}

// literalValue returns a cell that is true, false, null, an array or an object; else nil.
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
