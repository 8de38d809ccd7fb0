package transfer

import "strings"

// A spreadsheet evaluates a cell that starts with one of formulaStarts. Export marks such
// text with a leading apostrophe, and import removes the mark. Text that already looks
// marked gets a second one, so that it round-trips.
const (
	formulaStarts = "=+-@\t\r"
	formulaMark   = "'"
)

func needsMark(text string) bool {
	text = strings.TrimLeft(text, formulaMark)
	return text != "" && strings.IndexByte(formulaStarts, text[0]) >= 0
}

func isMarked(cell string) bool { return strings.HasPrefix(cell, formulaMark) && needsMark(cell) }

// formulaUsage collects evidence of whether a file has marks. A program that marks
// formulas marks all of them; in other files the apostrophes are text.
type formulaUsage struct{ marked, unmarked bool }

func (u *formulaUsage) add(cell string) {
	switch {
	case isMarked(cell):
		u.marked = true
	case !u.unmarked && needsMark(cell):
		_, point := parseNumber(cell, decimalPoint)
		_, comma := parseNumber(cell, decimalComma)
		u.unmarked = !point && !comma
	}
}
