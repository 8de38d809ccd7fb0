package formats

import "strings"

// A spreadsheet evaluates a cell that starts with one of formulaStarts. Export escapes ("marks") such text
// with a leading apostrophe, and import removes the apostrophe. Text that already looks escaped gets
// another apostrophe, so that it round-trips.
const (
	formulaStarts = "=+-@\t\r"
	formulaMark   = "'"
)

func needsMark(text string) bool {
	text = strings.TrimLeft(text, formulaMark)
	return text != "" && strings.IndexByte(formulaStarts, text[0]) >= 0
}

func isMarked(cell string) bool { return strings.HasPrefix(cell, formulaMark) && needsMark(cell) }

// formulaUsage records whether a file has formula-like cells with and without a leading apostrophe. A
// program that escapes formulas escapes all of them, so if both kinds occur, the apostrophes are ordinary
// text.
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
