package transfer

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// SQL values are held as JSON, as in the API: a REAL has a fraction or an exponent, and a BLOB is an
// object. Two extensions cover what the API cannot represent. Infinity is written as 9e999, and text that
// is not valid UTF-8 is written as {"text":{"blob":"..."}}.
const (
	infinite     = "9e999"
	rawTextStart = `{"text":`
)

// A dumpStatement is one statement of a dump.
type dumpStatement struct {
	// sql is the whole statement or, if values is set, the part of an INSERT before its VALUES clause.
	sql    string
	values []jsontext.Value
	suffix string   // the text after the VALUES clause
	then   []string // further statements that must run in the same transaction
	// beforeDeletion is true if a later statement deletes rows, of which this statement may write the only copy.
	beforeDeletion bool
}

// text returns the statement with its values as literals.
func (c *dumpStatement) text() string {
	if c.values == nil {
		return c.sql
	}
	return c.sql + " VALUES(" + strings.Join(literals(c.values), ",") + ")" + c.suffix
}

// literals returns each value as an SQL literal.
func literals(values []jsontext.Value) []string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = literal(value)
	}
	return texts
}

// statement returns the statement with its values bound as parameters, so that they do not count toward the
// length limit maxStatement.
func (c *dumpStatement) statement() client.Statement {
	if c.values == nil {
		return client.Statement{SQL: c.sql}
	}
	marks, params := parameters(c.values)
	return client.Statement{SQL: c.sql + " VALUES(" + strings.Join(marks, ",") + ")" + c.suffix, Params: params}
}

// parameters returns an SQL placeholder expression for each value, and the parameters to bind. Infinity
// cannot be sent as a parameter, so it is written as a literal.
func parameters(values []jsontext.Value) (marks []string, params []any) {
	marks = make([]string, len(values))
	for i, value := range values {
		marks[i] = "?"
		if value.Kind() == '0' && isInfinite(value) {
			marks[i] = literal(value)
			continue
		}
		if text, ok := rawText(value); ok {
			marks[i], value = "CAST(? AS TEXT)", quoteBlob(text)
		}
		params = append(params, value)
	}
	return marks, params
}

// isInfinite reports whether a number is too large for a REAL.
func isInfinite(number jsontext.Value) bool {
	x, _ := strconv.ParseFloat(string(number), 64) // returns infinity if the number is out of range
	return math.IsInf(x, 0)
}

// literal returns a value as an SQL literal.
func literal(value jsontext.Value) string {
	switch value.Kind() {
	case '"':
		text := unquote(value)
		// Use hex for text that a quoted literal would corrupt: SQLite's parser stops at a NUL byte, and
		// the sqlite3 shell drops the CR of CRLF.
		if strings.Contains(text, "\x00") || strings.Contains(text, "\r\n") {
			return textInHex([]byte(text))
		}
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	case '{':
		if text, ok := rawText(value); ok {
			return textInHex(text)
		}
		return "X'" + hex.EncodeToString(unquoteBlob(value)) + "'"
	case 't':
		return "1"
	case 'f':
		return "0"
	}
	return string(value)
}

func textInHex(text []byte) string { return "CAST(X'" + hex.EncodeToString(text) + "' AS TEXT)" }

// quoteText returns the JSON representation of an SQL TEXT value, which need not be valid UTF-8.
func quoteText(text []byte) jsontext.Value {
	if utf8.Valid(text) {
		return quote(string(text))
	}
	return fmt.Appendf(nil, "%s%s}", rawTextStart, []byte(quoteBlob(text)))
}

// rawText decodes a value that quoteText produced for text that is not valid UTF-8. It returns false for
// any other value.
func rawText(value jsontext.Value) ([]byte, bool) {
	blob, ok := bytes.CutPrefix(value, []byte(rawTextStart))
	if !ok {
		return nil, false
	}
	return unquoteBlob(blob[:len(blob)-1]), true
}

// unquoteBlob is the inverse of quoteBlob.
func unquoteBlob(value jsontext.Value) []byte {
	var blob client.Blob
	_ = blob.UnmarshalJSON(value) // a blob that was read from a database is always well-formed
	return blob
}

// quoteBlob returns a blob in the JSON form of the API.
func quoteBlob(blob []byte) jsontext.Value {
	return fmt.Appendf(nil, `{"blob":"%s"}`, base64.StdEncoding.EncodeToString(blob))
}

// isBlob reports whether value is a blob in the JSON form of the API.
func isBlob(value jsontext.Value) bool {
	members, err := parseObject(value)
	return err == nil && len(members) == 1 && members[0].name == "blob" && members[0].value.Kind() == '"'
}

// maxColumns is SQLite's limit for the columns of a table.
const maxColumns = 2000

// hasName reports whether names contains name, ignoring ASCII case as SQLite does.
func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return syntax.FoldName(other) == syntax.FoldName(name) })
}

// quoteNames returns the names as quoted identifiers.
func quoteNames(names []string) []string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = sqlite3.QuoteIdentifier(name)
	}
	return quoted
}
