package transfer

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// SQL values are held as JSON, as in the API: a real has a fraction or an exponent, and a
// blob is an object. Two extensions cover what the API cannot represent. Infinity is
// written as infinite, and text that is not UTF-8 as a blob wrapped in rawTextStart.
const (
	infinite     = "9e999"
	rawTextStart = `{"text":`
)

// A database is a readable SQLite database: a cluster's, or a file.
type database interface {
	query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error]
}

// queryTexts returns the first column of a query, which is text.
func queryTexts(ctx context.Context, db database, sql string) (values []string, err error) {
	for r, err := range db.query(ctx, sql) {
		if err != nil {
			return nil, err
		}
		values = append(values, unquote(r[0]))
	}
	return values, nil
}

// patient returns a client whose statements may take as long as their tables require.
func patient(c *client.Client) *client.Client {
	return c.WithStatementTimeout(client.MaxStatementTimeout)
}

// wasAborted reports whether an operator has ended a statement, which must then not be tried in another way. Only
// the message distinguishes that from a limit that smaller requests would keep.
func wasAborted(err error) bool {
	return errors.Is(err, client.ErrSQLite) && strings.Contains(err.Error(), sqlite.ErrAborted.Message)
}

// cluster is the database of a cluster.
type cluster struct{ client *client.Client }

func (c cluster) query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error] {
	return func(yield func([]jsontext.Value, error) bool) {
		for r, err := range patient(c.client).QueryRows(ctx, sql) {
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

// A dumpStatement is one statement of a dump.
type dumpStatement struct {
	sql    string // with values: the INSERT without its VALUES clause
	values []jsontext.Value
	suffix string   // follows the VALUES clause
	then   []string // further statements of the same transaction
}

// text returns the statement with its values as literals.
func (c *dumpStatement) text() string {
	if c.values == nil {
		return c.sql
	}
	return c.sql + " VALUES(" + strings.Join(literals(c.values), ",") + ")" + c.suffix
}

func literals(values []jsontext.Value) []string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = literal(value)
	}
	return texts
}

// statement returns the statement with its values as parameters, which are not subject to
// maxStatement.
func (c *dumpStatement) statement() client.Statement {
	if c.values == nil {
		return client.Statement{SQL: c.sql}
	}
	marks, params := parameters(c.values)
	return client.Statement{SQL: c.sql + " VALUES(" + strings.Join(marks, ",") + ")" + c.suffix, Params: params}
}

// parameters returns an expression for each value, and their parameters. Infinity cannot be a
// parameter and stays a literal.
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

func isInfinite(number jsontext.Value) bool {
	x, _ := strconv.ParseFloat(string(number), 64) // it is a number, perhaps too large
	return math.IsInf(x, 0)
}

// literal returns a value as an SQL literal.
func literal(value jsontext.Value) string {
	switch value.Kind() {
	case '"':
		text := unquote(value)
		// The parser ends at NUL, and the shell drops CR.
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

// quoteText returns the value for SQL text, which need not be UTF-8.
func quoteText(text []byte) jsontext.Value {
	if utf8.Valid(text) {
		return quote(string(text))
	}
	return fmt.Appendf(nil, "%s%s}", rawTextStart, []byte(quoteBlob(text)))
}

// rawText returns the bytes of value if it is text that is not UTF-8.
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

// quoteBlob returns a blob in the JSON form of the API.
func quoteBlob(blob []byte) jsontext.Value {
	return fmt.Appendf(nil, `{"blob":"%s"}`, base64.StdEncoding.EncodeToString(blob))
}
