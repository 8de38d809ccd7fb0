package client

import (
	"bytes"
	"context"
	"database/sql/driver"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/internal/quickjson"
)

// A Statement is an SQL statement with its parameters. Params holds either one value for each ? in the
// statement, or a single [Named] map. In both cases, an [ExpectRows] may be appended to Params.
//
// A value is nil, a bool, an integer, a float, a string or a []byte; a type that marshals
// as one of these, such as time.Time or a UUID; or a struct that implements
// driver.Valuer, such as sql.NullString. A float is bound as a REAL even if it is a whole
// number.
//
// In a CALL, a value can also be a slice, which is bound as JSON text, for json_each. It cannot
// contain bytes, NaN or invalid UTF-8. A nil slice is NULL, for which json_each has no rows.
type Statement struct {
	SQL    string
	Params []any
}

// MarshalJSON implements json.Marshaler.
func (s Statement) MarshalJSON() ([]byte, error) { return encode(s.wire()) }

// Named holds the values of named parameters such as :id, @id or $id:
//
//	c.Query(ctx, "SELECT * FROM users WHERE id = :id", client.Named{"id": 7})
type Named map[string]any

// ExpectRows is the number of rows that a statement must change. If the statement changes a different number of
// rows, the call fails with [ErrRowsMismatch] and writes nothing. Pass ExpectRows after the parameters:
//
//	c.Exec(ctx, "UPDATE seats SET guest = ? WHERE id = 7 AND guest IS NULL", name, client.ExpectRows(1))
type ExpectRows int64

func (s Statement) wire() statementWire {
	w := statementWire{SQL: s.SQL}
	if last := len(s.Params) - 1; last >= 0 {
		if rows, ok := s.Params[last].(ExpectRows); ok {
			w.ExpectRows, s.Params = &rows, s.Params[:last]
		}
	}
	if len(s.Params) == 1 {
		if named, ok := s.Params[0].(Named); ok {
			w.Params = named.wire()
			return w
		}
	}
	if len(s.Params) > 0 {
		params := make([]param, len(s.Params))
		for i, value := range s.Params {
			params[i] = param{value}
		}
		w.Params = params
	}
	return w
}

func (n Named) wire() map[string]param {
	params := make(map[string]param, len(n))
	for name, value := range n {
		params[name] = param{value}
	}
	return params
}

// param is the value of a parameter.
type param struct{ value any }

// MarshalJSON implements json.Marshaler.
func (p param) MarshalJSON() ([]byte, error) {
	v := reflect.Indirect(reflect.ValueOf(p.value))
	switch value := p.value.(type) {
	case ExpectRows:
		return nil, errors.New("ExpectRows must follow the parameters")
	case []byte:
		return Blob(value).MarshalJSON()
	case json.Marshaler, encoding.TextMarshaler:
		return encode(value)
	case driver.Valuer:
		if v.Kind() == reflect.Struct {
			plain, err := value.Value()
			if err != nil {
				return nil, err
			}
			return param{plain}.MarshalJSON()
		}
	}
	if isArray(v) {
		return encodeArray(v)
	}
	if v.CanFloat() && math.IsInf(v.Float(), 0) {
		return fmt.Appendf(nil, "%ge999", math.Copysign(9, v.Float())), nil
	}
	text, err := encode(p.value)
	if v.CanFloat() && !bytes.ContainsAny(text, ".e") {
		text = append(text, ".0"...)
	}
	return text, err
}

type statementWire struct {
	SQL        string      `json:"sql"`
	Params     any         `json:"params,omitempty"`
	ExpectRows *ExpectRows `json:"expect_rows,omitempty"`
}

// sqlBody is the body of a request to /v1/sql/query or /v1/sql/exec.
type sqlBody struct {
	*statementWire
	Statements  []Statement `json:"statements,omitzero"`
	Script      bool        `json:"script,omitempty"`
	Rows        string      `json:"rows,omitempty"`
	Infinity    string      `json:"infinity,omitempty"`
	Transaction string      `json:"transaction,omitempty"`
}

func statementBody(sql string, params []any) sqlBody {
	w := Statement{sql, params}.wire()
	return sqlBody{statementWire: &w}
}

// sqlRequest builds the request for body, adding c's transaction and row format.
func (c *Client) sqlRequest(k kind, body sqlBody) (r *request, err error) {
	r = &request{kind: k, method: http.MethodPost, path: "/v1/sql/query", sql: c.newSQLCall()}
	if k == write {
		r.path = "/v1/sql/exec"
	}
	if slices.ContainsFunc(body.Statements, func(s Statement) bool { return s.wire().ExpectRows != nil }) {
		// An older node would silently ignore expect_rows inside a statement, but it rejects unknown
		// top-level fields. Send "infinity", which was introduced together with expect_rows, so that such a
		// node refuses the request.
		body.Infinity = "null"
	}
	if c.arrays {
		body.Rows = "arrays"
	}
	if c.tx != nil {
		if err := c.tx.check(); err != nil {
			return nil, err
		}
		body.Transaction = c.tx.id
	}
	r.body, err = encode(body)
	return r, err
}

// Arrays returns a client for which each of [Rows.Rows] is an array instead of an object.
// Arrays keep columns that have the same name, and tell blobs from text. It does not
// affect [Tx.Exec].
func (c *Client) Arrays() *Client {
	s := *c
	s.arrays = true
	return &s
}

// Blob is the type into which to decode a BLOB column.
type Blob []byte

// MarshalJSON implements json.Marshaler.
func (b Blob) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"blob": base64.RawStdEncoding.EncodeToString(b)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (b *Blob) UnmarshalJSON(text []byte) error {
	var encoded *string
	if bytes.HasPrefix(text, []byte("{")) {
		var object struct{ Blob *string }
		if err := quickjson.Unmarshal(text, &object); err != nil {
			return err
		}
		encoded = object.Blob
	} else if err := quickjson.Unmarshal(text, &encoded); err != nil {
		return err
	}
	if encoded == nil {
		*b = nil
		return nil
	}
	raw, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(*encoded, "="))
	*b = raw
	return err
}

// Rows is the result of a query.
type Rows struct {
	Columns []string `json:"columns"`
	// Rows holds one JSON object per row, keyed by column name, or one array per row with [Client.Arrays].
	Rows []json.RawMessage `json:"rows"`
	// Types holds the declared column types if [Client.Arrays] is used. The type of an expression is empty.
	Types []string `json:"types,omitempty"`
}

// Decode unmarshals all rows into a slice of structs or maps:
//
//	var users []struct{ ID int64; Name string }
//	err = rows.Decode(&users)
func (r *Rows) Decode(into any) error { return decodeAsArray(r.Rows, into) }

// Query runs a read-only statement and returns all its rows. See [Statement] for the
// types of params, and [Client.QueryRows] for large results.
func (c *Client) Query(ctx context.Context, sql string, params ...any) (*Rows, error) {
	r, err := c.sqlRequest(read, statementBody(sql, params))
	if err != nil {
		return nil, err
	}
	rows := &Rows{}
	if err := c.tx.inTurn(ctx, r, func() error { return c.do(ctx, r, rows) }); err != nil {
		return nil, err
	}
	return rows, nil
}

// A Result is the result of a statement that writes. Rows holds the output of its
// RETURNING clause.
type Result struct {
	RowsAffected int64 `json:"rows_affected"`
	LastInsertID int64 `json:"last_insert_id"`
	Rows
}

// Exec runs a statement that writes. It takes effect once, even if the client retries it.
// See [Statement] for the types of params.
func (c *Client) Exec(ctx context.Context, sql string, params ...any) (*Result, error) {
	result := &Result{}
	if err := c.exec(ctx, statementBody(sql, params), result); err != nil {
		return nil, err
	}
	return result, nil
}

// ExecAll runs statements in one transaction. If one fails, none takes effect.
func (c *Client) ExecAll(ctx context.Context, statements ...Statement) ([]Result, error) {
	var out struct{ Results []Result }
	err := c.exec(ctx, sqlBody{Statements: append([]Statement{}, statements...)}, &out)
	return out.Results, err
}

// A ScriptResult is the result of [Client.Script].
type ScriptResult struct {
	Statements   int
	RowsAffected int64    `json:"rows_affected"` // the total for all statements
	LastInsertID int64    `json:"last_insert_id"`
	Results      []Result // the results of the first 1,024 statements
}

// Script runs a text with any number of statements, such as a dump, in one transaction.
// If one fails, none takes effect. params, which may be nil, applies to all statements.
func (c *Client) Script(ctx context.Context, text string, params Named) (*ScriptResult, error) {
	body := sqlBody{statementWire: &statementWire{SQL: text}, Script: true}
	if params != nil {
		body.Params = params.wire()
	}
	result := &ScriptResult{}
	if err := c.exec(ctx, body, result); err != nil {
		return nil, err
	}
	return result, nil
}

func (c *Client) exec(ctx context.Context, body sqlBody, into any) error {
	r, err := c.sqlRequest(write, body)
	if err != nil {
		return err
	}
	if c.tx != nil {
		return c.tx.write(ctx, r, into)
	}
	return c.do(ctx, r, into)
}
