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

// Row is a row of QueryRows.
type Row struct {
	Columns []string
	Values  []json.RawMessage // one for each column; use Blob to decode a blob
}

// Scan decodes the values to variables, one for each column.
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

// Decode decodes the row to a struct or map, by column name.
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

// QueryRows runs a statement that reads, and brings its rows one by one, however
// many there are, all as of one moment:
//
//	for row, err := range c.QueryRows(ctx, "SELECT id, name FROM users") {
//		if err != nil {
//			return err
//		}
//		err = row.Scan(&id, &name)
//		...
//	}
//
// An error ends the loop. One that comes after the first rows is final: another node
// would begin anew.
func (c *Client) QueryRows(ctx context.Context, sql string, params ...any) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		if err := c.queryRows(ctx, Statement{sql, params}, yield); err != nil && !errors.Is(err, errLoopEnded) {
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
	k := &call{Client: c, request: &request{method: http.MethodPost, path: "/v1/sql/query", body: body}}
	var res *http.Response
	if err := k.retry(ctx, func(e *endpoint) (err error) {
		header := k.header()
		header["Accept"] = []string{"application/x-ndjson"}
		res, err = k.openBody(ctx, e, header) //nolint:bodyclose // it is closed below
		return err
	}); err != nil {
		return err
	}
	defer res.Body.Close()
	return readRows(res, yield)
}

// openBody sends a request to a node and returns a response whose body is read as a
// stream.
func (k *call) openBody(ctx context.Context, e *endpoint, header http.Header) (*http.Response, error) {
	res, err := k.core.roundTrip(ctx, e, k.level(), header)
	if err != nil {
		return nil, err
	}
	a, err := newAnswer(res)
	if err == nil && (a.status != http.StatusOK || a.node == "") {
		a.body, _ = io.ReadAll(io.LimitReader(res.Body, maxRefusal)) // the status says enough without it
		err = refusal(a)
	}
	if err != nil {
		res.Body.Close()
		return nil, err
	}
	k.session.saw(a.header.Get("Kiss-Cluster"), a.offset)
	return res, nil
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
		case bytes.HasPrefix(line, []byte("{")): // an error on the way
			a, err := newAnswer(res)
			if err != nil {
				return err
			}
			a.body = line
			return refusal(a)
		}
		row := Row{Columns: head.Columns}
		if err := json.Unmarshal(line, &row.Values); err != nil || len(row.Values) != len(row.Columns) {
			return fmt.Errorf("client: a row of %d columns: %w", len(row.Columns), errors.Join(err, errFrame))
		}
		if !yield(row, nil) {
			return errLoopEnded
		}
	}
}
