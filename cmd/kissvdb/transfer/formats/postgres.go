package formats

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

var (
	// postgresNumber matches the finite numbers that PostgreSQL writes, all of which are valid JSON.
	postgresNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?(e[-+]\d+)?$`)
	// postgresInfinities and postgresBooleans map cells to SQL values.
	postgresInfinities = map[string]string{"Infinity": row.Infinite, "-Infinity": "-" + row.Infinite}
	postgresBooleans   = map[string]string{"t": "1", "f": "0"}
)

// parseBytea decodes PostgreSQL's hex format for bytes.
func parseBytea(text string) (blob []byte, ok bool) {
	encoded, ok := strings.CutPrefix(text, `\x`)
	if !ok {
		return nil, false
	}
	blob, err := hex.DecodeString(encoded)
	return blob, err == nil
}

// mayBePostgres reports whether PostgreSQL could have written the header of a file that is read without
// --dialect. PostgreSQL writes nothing above the header, and quotes a name only if it must.
func (t *table) mayBePostgres() bool {
	needlessQuotes := slices.ContainsFunc(t.header.cells, func(c cell) bool {
		return c.quoted && !strings.ContainsAny(c.raw, ",\"\r\n")
	})
	return t.dialect == dialect{delimiter: ","} && t.header.line == t.SkipLines+1 && !t.padded && !needlessQuotes
}

// postgresDifference describes the first cell of r that is typical of PostgreSQL, and that --dialect postgres
// would import differently. It returns "" if there is no such cell.
func (t *table) postgresDifference(r record) string {
	if len(r.cells) != len(t.header.cells) {
		return ""
	}
	if t.isNullRow(r) {
		return fmt.Sprintf("line %d: a row without values is skipped, not read as NULL in every column", r.line)
	}
	for i, c := range r.cells {
		name := t.header.cells[i].raw
		declared := t.sql.column(name)
		_, isBytea := parseBytea(c.raw)
		var what string
		switch {
		// Other programs write "" too, but only to tell a row without values from an empty line.
		case c.raw == "" && c.quoted && (i > 0 || r.filled() > 0):
			what = `"" is read as a missing value, not as empty text`
		case c.raw == "" && declared.hasDefault && t.Null == "" && r.filled() > 0:
			what = "an empty cell gets the column's default, not NULL"
		case declared.numeric && postgresBooleans[c.raw] != "":
			what = c.raw + " is read as text, not as " + postgresBooleans[c.raw]
		case declared.blob && isBytea:
			what = row.Clip(c.raw) + " is read as text, not as bytes"
		default:
			continue
		}
		return fmt.Sprintf("line %d, column %s: %s", r.line, name, what)
	}
	return ""
}

// isNullRow reports whether r is how PostgreSQL writes a row in which every value is NULL. With one column, that is an
// empty line, which is common in lists and therefore counts only for an SQL table.
func (t *table) isNullRow(r record) bool {
	if t.Null != "" || len(r.cells) == 1 && t.sql == nil {
		return false
	}
	hasValue := func(c cell) bool { return c.quoted || c.raw != "" }
	return !slices.ContainsFunc(r.cells, hasValue)
}
