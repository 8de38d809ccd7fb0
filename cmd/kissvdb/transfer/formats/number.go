package formats

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// notation is a way to write numbers, named after its decimal separator.
type notation int

const (
	decimalPoint notation = iota // numbers such as 1,234.5
	decimalComma                 // numbers such as 1.234,5
)

func (n notation) other() notation { return 1 - n }

// numberSyntax matches the sign, the integer part, the fraction and the exponent.
var numberSyntax = [...]*regexp.Regexp{
	decimalPoint: regexp.MustCompile(`^([-+−]?)` +
		`(\d*|[1-9]\d{0,2}(?:(?:,\d{3})+|(?:['’\x{a0}\x{202f}]\d{3})+|(?: \d{3})+))` +
		`(?:\.(\d+))?([eE][-+]?\d+)?$`),
	decimalComma: regexp.MustCompile(`^([-+−]?)` +
		`(\d*|[1-9]\d{0,2}(?:(?:\.\d{3})+|(?:['’\x{a0}\x{202f}]\d{3})+|(?: \d{3})+))` +
		`(?:,(\d+))?([eE][-+]?\d+)?$`),
}

// A number holds the parts of a numeric cell, as written.
type number struct{ sign, integer, fraction, exponent string }

func parseNumber(cell string, n notation) (number, bool) {
	if digits(cell) == cell {
		return number{integer: cell}, cell != ""
	}
	m := numberSyntax[n].FindStringSubmatch(cell)
	// Digits grouped by spaces count as a number only if there is a fraction, because they could otherwise
	// be a phone number.
	if m == nil || m[3] == "" && (m[2] == "" || strings.Contains(m[2], " ")) {
		return number{}, false
	}
	return number{m[1], m[2], m[3], m[4]}, true
}

func digits(text string) string {
	return strings.Map(func(r rune) rune {
		if r < '0' || r > '9' {
			return -1
		}
		return r
	}, text)
}

func (n number) negative() bool { return n.sign != "" && n.sign != "+" }

// String returns the number as JSON.
func (n number) String() string {
	text := strings.TrimLeft(digits(n.integer), "0")
	if text == "" {
		text = "0"
	}
	if n.negative() {
		text = "-" + text
	}
	if n.fraction != "" {
		text += "." + n.fraction
	}
	return text + n.exponent
}

// fitsSQL reports whether an INTEGER or a REAL preserves all digits of a JSON number.
func fitsSQL(number string) bool {
	if !strings.ContainsAny(number, ".eE") {
		_, err := strconv.ParseInt(number, 10, 64)
		return err == nil
	}
	x, _ := strconv.ParseFloat(number, 64) // returns infinity if the number is out of range
	if math.IsInf(x, 0) {
		return strings.TrimPrefix(number, "-") == row.Infinite
	}
	significant := func(number string) string {
		mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
		return strings.Trim(digits(mantissa), "0")
	}
	want := significant(number)
	return want == significant(strconv.FormatFloat(x, 'e', -1, 64)) ||
		want == significant(strconv.FormatFloat(x, 'e', len(want)-1, 64))
}
