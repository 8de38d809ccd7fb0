package formats

import (
	"encoding/hex"
	"encoding/json/jsontext"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// endOfCopy is the line at which COPY stops reading.
const endOfCopy = `\.`

// A postgresWriter writes a table as PostgreSQL's COPY ... CSV HEADER does. Text is always written as it is, so the
// file does not tell the text 7 from the number.
type postgresWriter struct{ *tableWriter }

func (t postgresWriter) writeHeader() {
	cells := make([]string, len(t.names))
	for i, name := range t.names {
		cells[i] = t.cell(name)
	}
	t.writeLine(cells)
}

func (t postgresWriter) writeRow(r *row.Row) {
	cells := make([]string, len(t.names))
	for _, m := range r.Members {
		if m.Value.Kind() != 'n' {
			cells[t.indexes[m.Name]] = t.cell(t.text(m.Value))
		}
	}
	t.writeLine(cells)
}

// text returns how PostgreSQL prints a value that is not NULL. Only SQL has bytes and infinities.
func (t postgresWriter) text(value jsontext.Value) string {
	switch kind := value.Kind(); {
	case kind == '"':
		return row.Unquote(value)
	case kind == 't':
		return "t"
	case kind == 'f':
		return "f"
	case t.sql != nil && kind == '{':
		return `\x` + hex.EncodeToString(row.UnquoteBlob(value))
	case t.sql != nil && row.IsInfinite(value):
		return strings.TrimSuffix(string(value), row.Infinite) + "Infinity"
	}
	return string(value)
}

// cell quotes text where COPY does.
func (t postgresWriter) cell(text string) string {
	if text == "" || strings.ContainsAny(text, t.delimiter+"\"\r\n") || text == endOfCopy && len(t.names) == 1 {
		return quoteCell(text)
	}
	return text
}
