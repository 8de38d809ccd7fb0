package results

import (
	"regexp"
	"strings"
)

var (
	// formula matches the CSV cells that are escaped with a leading apostrophe, because a spreadsheet would
	// evaluate them as formulas. A formula that already has leading apostrophes matches too, and gets one
	// more, so that a reader can always restore the original by removing exactly one.
	formula = regexp.MustCompile(`^'*[-+=@\t\r]`)
	number  = regexp.MustCompile(`^-\d+(\.\d+)?([eE][-+]?\d+)?$`)
)

// record formats cells as one CSV record (RFC 4180), without the line ending. A cell that a spreadsheet would
// evaluate as a formula gets a leading apostrophe. Control characters are escaped only if the output is a
// terminal.
func (p *Printer) record(cells []string) string {
	fields := make([]string, len(cells))
	for i, cell := range cells {
		if formula.MatchString(cell) && !number.MatchString(cell) {
			cell = "'" + cell
		}
		if p.Width > 0 {
			cell = Printable(cell)
		}
		// Quote more cells than RFC 4180 requires: spreadsheets may also split at semicolons and tabs, and
		// CSV readers would skip a lone empty cell as an empty line.
		if strings.ContainsAny(cell, ",;\t\"\r\n") || strings.TrimSpace(cell) != cell || cell == "" && len(cells) == 1 {
			cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
		fields[i] = cell
	}
	return strings.Join(fields, ",")
}
