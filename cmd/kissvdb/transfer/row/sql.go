package row

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// SQL values are held as JSON, as in the API: a REAL has a fraction or an exponent, and a BLOB is an
// object. Two extensions cover what the API cannot represent. Infinity is written as 9e999, and text that
// is not valid UTF-8 is written as {"text":{"blob":"..."}}.
const (
	Infinite     = "9e999"
	rawTextStart = `{"text":`
)

// A Statement is one statement of a dump.
type Statement struct {
	// SQL is the whole statement or, if values is set, the part of an INSERT before its VALUES clause.
	SQL    string
	Values []jsontext.Value
	Table  string   // the table of Values, if the statement comes from a dump
	Suffix string   // the text after the VALUES clause
	Then   []string // further statements that must run in the same transaction
	// BeforeDeletion is true if a later statement deletes rows, of which this statement may write the only copy.
	BeforeDeletion bool
}

// Text returns the statement with its values as literals.
func (c *Statement) Text() string {
	if c.Values == nil {
		return c.SQL
	}
	return c.SQL + " VALUES(" + strings.Join(Literals(c.Values), ",") + ")" + c.Suffix
}

// Literals returns each value as an SQL literal.
func Literals(values []jsontext.Value) []string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = Literal(value)
	}
	return texts
}

// Bound returns the statement with its values bound as parameters, so that they do not count toward the
// limit for the length of a statement.
func (c *Statement) Bound() client.Statement {
	if c.Values == nil {
		return client.Statement{SQL: c.SQL}
	}
	marks, params := Parameters(c.Values)
	return client.Statement{SQL: c.SQL + " VALUES(" + strings.Join(marks, ",") + ")" + c.Suffix, Params: params}
}

// Parameters returns an SQL placeholder expression for each value, and the parameters to bind. Infinity
// cannot be sent as a parameter, so it is written as a literal.
func Parameters(values []jsontext.Value) (marks []string, params []any) {
	marks = make([]string, len(values))
	for i, value := range values {
		marks[i] = "?"
		if value.Kind() == '0' && IsInfinite(value) {
			marks[i] = Literal(value)
			continue
		}
		if text, ok := textForBlob(value); ok {
			// The unary plus removes the affinity of the CAST, which a parameter does not have either.
			marks[i], value = "+CAST(? AS TEXT)", QuoteBlob(text)
		}
		params = append(params, value)
	}
	return marks, params
}

// longText is the size of a JSON string from which its escapes matter for the size of a request.
const longText = 1 << 10

// textForBlob returns the bytes of a text that must be sent as a blob, because it is not UTF-8, or because its escapes
// would take more space than base64. Every row that a node can store then fits the default limit of a request.
func textForBlob(value jsontext.Value) ([]byte, bool) {
	if value.Kind() != '"' || len(value) < longText || bytes.IndexByte(value, '\\') < 0 {
		return RawText(value)
	}
	text, err := jsontext.AppendUnquote(nil, value)
	return text, err == nil && len(value) > base64.StdEncoding.EncodedLen(len(text))
}

// MaxRowBytes is the nodes' limit for a row of a table.
const MaxRowBytes = 8 << 20

// ExceedsRowLimit reports whether the texts and blobs among values are too large for one row of a table. A table can
// still have such a row, because a column that is added takes no space in the existing rows.
func ExceedsRowLimit(values []jsontext.Value) bool {
	encoded := 0
	for _, value := range values {
		encoded += len(value)
	}
	if encoded <= MaxRowBytes {
		return false
	}
	size := len(values) // Each column has at least one byte in the header of the row.
	for _, value := range values {
		size += contentSize(value)
	}
	return size > MaxRowBytes
}

// contentSize returns the size of a text or a blob, or 0 for any other value.
func contentSize(value jsontext.Value) int {
	if text, ok := RawText(value); ok {
		return len(text)
	}
	switch value.Kind() {
	case '"':
		return len(Unquote(value))
	case '{':
		return len(UnquoteBlob(value))
	}
	return 0
}

// IsInfinite reports whether a number is too large for a REAL.
func IsInfinite(number jsontext.Value) bool {
	x, _ := strconv.ParseFloat(string(number), 64) // returns infinity if the number is out of range
	return math.IsInf(x, 0)
}

// Literal returns a value as an SQL literal.
func Literal(value jsontext.Value) string {
	switch value.Kind() {
	case '"':
		text := Unquote(value)
		// Use hex for text that a quoted literal would corrupt: SQLite's parser stops at a NUL byte, and
		// the sqlite3 shell drops the CR of CRLF.
		if strings.Contains(text, "\x00") || strings.Contains(text, "\r\n") {
			return textInHex([]byte(text))
		}
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	case '{':
		if text, ok := RawText(value); ok {
			return textInHex(text)
		}
		return "X'" + hex.EncodeToString(UnquoteBlob(value)) + "'"
	case 't':
		return "1"
	case 'f':
		return "0"
	}
	return string(value)
}

func textInHex(text []byte) string { return "CAST(X'" + hex.EncodeToString(text) + "' AS TEXT)" }

// QuoteText returns the JSON representation of an SQL TEXT value, which need not be valid UTF-8.
func QuoteText(text []byte) jsontext.Value {
	if utf8.Valid(text) {
		return Quote(string(text))
	}
	return fmt.Appendf(nil, "%s%s}", rawTextStart, []byte(QuoteBlob(text)))
}

// RawText decodes a value that QuoteText produced for text that is not valid UTF-8. It returns false for
// any other value.
func RawText(value jsontext.Value) ([]byte, bool) {
	blob, ok := bytes.CutPrefix(value, []byte(rawTextStart))
	if !ok {
		return nil, false
	}
	return UnquoteBlob(blob[:len(blob)-1]), true
}

// UnquoteBlob is the inverse of QuoteBlob.
func UnquoteBlob(value jsontext.Value) []byte {
	var blob client.Blob
	_ = blob.UnmarshalJSON(value) // a blob that was read from a database is always well-formed
	return blob
}

// QuoteBlob returns a blob in the JSON form of the API.
func QuoteBlob(blob []byte) jsontext.Value {
	return fmt.Appendf(nil, `{"blob":"%s"}`, base64.StdEncoding.EncodeToString(blob))
}

// IsBlob reports whether value is a blob in the JSON form of the API.
func IsBlob(value jsontext.Value) bool {
	members, err := ParseObject(value)
	return err == nil && len(members) == 1 && members[0].Name == "blob" && members[0].Value.Kind() == '"'
}

// MaxColumns is SQLite's limit for the columns of a table.
const MaxColumns = 2000

// HasName reports whether names contains name, ignoring ASCII case as SQLite does.
func HasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return syntax.FoldName(other) == syntax.FoldName(name) })
}

// QuoteNames returns the names as quoted identifiers.
func QuoteNames(names []string) []string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = sqlite3.QuoteIdentifier(name)
	}
	return quoted
}
