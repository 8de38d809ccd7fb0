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

// SQL values are held as JSON, as in the API: a REAL has a fraction or an exponent, and a BLOB is an
// object. Two extensions cover what the API cannot represent. Infinity is written as 9e999, and text that
// is not valid UTF-8 is written as {"text":{"blob":"..."}}.
const (
	infinite     = "9e999"
	rawTextStart = `{"text":`
)

// A database is a SQLite database that can be queried: either a cluster's database or a local file.
type database interface {
	query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error]
}

// queryTexts runs a query and returns the first column of each row, which must be text.
func queryTexts(ctx context.Context, db database, sql string) (values []string, err error) {
	for r, err := range db.query(ctx, sql) {
		if err != nil {
			return nil, err
		}
		values = append(values, unquote(r[0]))
	}
	return values, nil
}

// withMaxTimeout returns a client with the longest possible statement timeout, so that statements on large
// tables can finish.
func withMaxTimeout(c *client.Client) *client.Client {
	return c.WithStatementTimeout(client.MaxStatementTimeout)
}

// wasAborted reports whether err means that an operator aborted the statement. The import must not retry an
// aborted statement, whereas it retries a statement that exceeds a limit by sending smaller requests. Both
// errors have the same code, so wasAborted checks the message.
func wasAborted(err error) bool {
	return errors.Is(err, client.ErrSQLite) && strings.Contains(err.Error(), sqlite.ErrAborted.Message)
}

// cluster implements the database interface by querying a running cluster.
type cluster struct{ client *client.Client }

func (c cluster) query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error] {
	return func(yield func([]jsontext.Value, error) bool) {
		for r, err := range withMaxTimeout(c.client).QueryRows(ctx, sql) {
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

func unquoteBlob(value jsontext.Value) []byte {
	var blob client.Blob
	_ = blob.UnmarshalJSON(value) // a blob that was read from a database is always well-formed
	return blob
}

// quoteBlob returns a blob in the JSON form of the API.
func quoteBlob(blob []byte) jsontext.Value {
	return fmt.Appendf(nil, `{"blob":"%s"}`, base64.StdEncoding.EncodeToString(blob))
}
