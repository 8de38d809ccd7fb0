package results

import (
	"regexp"
	"strings"
)

var (
	// formula matches a cell that a spreadsheet would evaluate as a formula, and that is therefore escaped
	// with a leading apostrophe. It also matches such a cell after any number of apostrophes, so that
	// removing one apostrophe always restores the original.
	formula = regexp.MustCompile(`^'*[-+=@\t\r]`)
	number  = regexp.MustCompile(`^-\d+(\.\d+)?([eE][-+]?\d+)?$`)
)

// record returns cells as a record of RFC 4180, without the line end. A formula gets a leading
// apostrophe. Control characters are escaped only for a terminal.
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
