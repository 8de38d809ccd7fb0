package transfer

import (
	"encoding/hex"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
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

func (t postgresWriter) writeRow(r *row) {
	cells := make([]string, len(t.names))
	for _, m := range r.members {
		if m.value.Kind() != 'n' {
			cells[t.indexes[m.name]] = t.cell(t.text(m.value))
		}
	}
	t.writeLine(cells)
}

// text returns how PostgreSQL prints a value that is not NULL. Only SQL has bytes and infinities.
func (t postgresWriter) text(value jsontext.Value) string {
	switch kind := value.Kind(); {
	case kind == '"':
		return unquote(value)
	case kind == 't':
		return "t"
	case kind == 'f':
		return "f"
	case t.sql != nil && kind == '{':
		return `\x` + hex.EncodeToString(unquoteBlob(value))
	case t.sql != nil && isInfinite(value):
		return strings.TrimSuffix(string(value), infinite) + "Infinity"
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
