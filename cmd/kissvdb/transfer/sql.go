package transfer

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/client"
)

// Values of SQL are JSON as the API has them: a real has a fraction or an exponent, a
// blob is an object. Infinity, which the API shows as null, is infinite. Text that is not
// UTF-8, which JSON cannot have, is rawTextStart and a blob.
const (
	infinite     = "9e999"
	rawTextStart = `{"text":`
)

// database is a SQLite database that can be read: that of a cluster, or a file.
type database interface {
	query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error]
}

// cluster is the database of a cluster.
type cluster struct{ client *client.Client }

func (c cluster) query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error] {
	return func(yield func([]jsontext.Value, error) bool) {
		for r, err := range c.client.QueryRows(ctx, sql) {
			values := make([]jsontext.Value, len(r.Values))
			for i, value := range r.Values {
				values[i] = jsontext.Value(value)
			}
			if !yield(values, err) {
				return
			}
		}
	}
}

// change is a statement that is part of a dump: an INSERT with values, or another one.
type change struct {
	sql    string // of an INSERT everything before VALUES
	values []jsontext.Value
	then   []string // further statements of the same transaction
}

// text returns the statement with its values.
func (c *change) text() string {
	if c.values == nil {
		return c.sql
	}
	literals := make([]string, len(c.values))
	for i, value := range c.values {
		literals[i] = literal(value)
	}
	return c.sql + " VALUES(" + strings.Join(literals, ",") + ")"
}

// statement returns the statement with its values as parameters. They may be larger than
// a text. Only infinity cannot be one.
func (c *change) statement() client.Statement {
	s := client.Statement{SQL: c.sql}
	if c.values == nil {
		return s
	}
	marks := make([]string, len(c.values))
	for i, value := range c.values {
		if marks[i] = "?"; value.Kind() == '0' && isInfinite(value) {
			marks[i] = literal(value)
			continue
		}
		if text, ok := rawText(value); ok {
			marks[i], value = "CAST(? AS TEXT)", quoteBlob(text)
		}
		s.Params = append(s.Params, value)
	}
	s.SQL += " VALUES(" + strings.Join(marks, ",") + ")"
	return s
}

func isInfinite(number jsontext.Value) bool {
	x, _ := strconv.ParseFloat(string(number), 64) // it is a number, perhaps too large
	return math.IsInf(x, 0)
}

// literal returns a value as SQL.
func literal(value jsontext.Value) string {
	switch value.Kind() {
	case '"':
		text := unquote(value)
		if strings.Contains(text, "\x00") || strings.Contains(text, "\r\n") { // the parser ends at NUL, and the shell drops CR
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

// quoteText returns the value of a text with any bytes.
func quoteText(text []byte) jsontext.Value {
	if utf8.Valid(text) {
		return quote(string(text))
	}
	return fmt.Appendf(nil, "%s%s}", rawTextStart, []byte(quoteBlob(text)))
}

// rawText returns the bytes of a value if it is a text that is not UTF-8.
func rawText(value jsontext.Value) ([]byte, bool) {
	blob, ok := bytes.CutPrefix(value, []byte(rawTextStart))
	if !ok {
		return nil, false
	}
	return unquoteBlob(blob[:len(blob)-1]), true
}

func unquoteBlob(value jsontext.Value) []byte {
	var blob client.Blob
	_ = blob.UnmarshalJSON(value) // it comes from a database
	return blob
}

// quoteBlob returns bytes as the API has them.
func quoteBlob(blob []byte) jsontext.Value {
	return fmt.Appendf(nil, `{"blob":"%s"}`, base64.StdEncoding.EncodeToString(blob))
}
