package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
)

// A Row is one row of the result of [Client.QueryRows].
type Row struct {
	Columns []string
	Values  []json.RawMessage // one for each column; use Blob to decode a blob
}

// Scan unmarshals the row's values into the given pointers, one per column.
func (r *Row) Scan(into ...any) error {
	if len(into) != len(r.Values) {
		return fmt.Errorf("client: a row has %d columns, Scan was given %d variables", len(r.Values), len(into))
	}
	for i, value := range r.Values {
		if err := json.Unmarshal(value, into[i]); err != nil {
			return fmt.Errorf("client: column %s: %w", r.Columns[i], err)
		}
	}
	return nil
}

// Decode unmarshals the row into a struct or map, by column name.
func (r *Row) Decode(into any) error {
	object := make(map[string]json.RawMessage, len(r.Values))
	for i, name := range r.Columns {
		object[name] = r.Values[i]
	}
	raw, err := json.Marshal(object)
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, into)
}

// QueryRows runs a read-only statement and streams its rows. Their number is not limited,
// and all come from one snapshot:
//
//	for row, err := range c.QueryRows(ctx, "SELECT id, name FROM users") {
//		if err != nil {
//			return err
//		}
//		err = row.Scan(&id, &name)
//		...
//	}
//
// An error ends the iteration. One that occurs after the first row is not retried,
// because another node would start from the beginning.
func (c *Client) QueryRows(ctx context.Context, sql string, params ...any) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		if err := c.queryRows(ctx, Statement{sql, params}, yield); err != nil && !errors.Is(err, errStopped) {
			yield(Row{}, err)
		}
	}
}

func (c *Client) queryRows(ctx context.Context, statement Statement, yield func(Row, error) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	body, err := encode(struct {
		statementWire
		Rows string `json:"rows"`
	}{statement.wire(), "arrays"})
	if err != nil {
		return err
	}
	r := &request{method: http.MethodPost, path: "/v1/sql/query", body: body}
	res, err := c.openBody(ctx, r, http.Header{"Accept": {"application/x-ndjson"}})
	if err != nil {
		return err
	}
	defer res.Body.Close()
	return readRows(res, yield)
}

// readRows yields the rows in a response.
func readRows(res *http.Response, yield func(Row, error) bool) error {
	lines := bufio.NewReaderSize(res.Body, 64<<10)
	var head struct{ Columns []string }
	for first := true; ; first = false {
		line, err := lines.ReadBytes('\n')
		switch {
		case errors.Is(err, io.EOF) && len(line) == 0 && !first:
			return nil
		case err != nil:
			return fmt.Errorf("client: the rows were cut off: %w", err)
		case first:
			if err := json.Unmarshal(line, &head); err != nil {
				return fmt.Errorf("client: the columns of the rows: %w", err)
			}
			continue
		case bytes.HasPrefix(line, []byte("{")): // an error in mid-stream
			failure, err := newResponse(res)
			if err != nil {
				return err
			}
			failure.body = line
			return responseError(failure)
		}
		row := Row{Columns: head.Columns}
		if err := json.Unmarshal(line, &row.Values); err != nil || len(row.Values) != len(row.Columns) {
			return fmt.Errorf("client: a row of %d columns: %w", len(row.Columns), errors.Join(err, errFrame))
		}
		if !yield(row, nil) {
			return errStopped
		}
	}
}
