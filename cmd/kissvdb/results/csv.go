package results

import (
	"regexp"
	"strings"
)

var (
	// formula matches what a spreadsheet would run, also behind the apostrophes that mark it
	// as text, so that removing one restores the cell.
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
		// Spreadsheets may also split at semicolons and tabs, and readers skip empty lines.
		if strings.ContainsAny(cell, ",;\t\"\r\n") || strings.TrimSpace(cell) != cell || cell == "" && len(cells) == 1 {
			cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
		fields[i] = cell
	}
	return strings.Join(fields, ",")
}
