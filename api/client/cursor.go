package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
)

const (
	// cursorPrefetch is how much of a result QueryCursor reads before it returns.
	cursorPrefetch = 1 << 20
	// maxLazyCursors is how many cursors of a client leave rows on the nodes, each of which keeps 16.
	maxLazyCursors = 8
)

// A Cursor reads the rows of a query. It must be closed.
type Cursor struct {
	Columns []string
	Types   []string // the declared types of the columns; empty for an expression

	res      *http.Response
	lines    *bufio.Reader
	cancel   context.CancelFunc
	complete bool   // all rows have arrived
	release  func() // unless nil, called by Close
}

// QueryCursor is like [Client.QueryRows], but describes the columns even if there is no
// row, and returns infinity as 9e999 instead of null. It reads the first MiB of the result
// before it returns, so the loss of a node fails only a larger one. While eight larger ones
// are open, it reads all of it.
func (c *Client) QueryCursor(ctx context.Context, sql string, params ...any) (*Cursor, error) {
	body := statementBody(sql, params)
	body.Infinity = "numbers"
	release := sync.OnceFunc(func() { c.core.lazyCursors.Add(-1) })
	prefetch := int64(cursorPrefetch)
	if c.core.lazyCursors.Add(1) > maxLazyCursors {
		prefetch = maxResponse
	}
	cursor, err := c.openCursor(ctx, body, prefetch)
	if err != nil || cursor.complete {
		release()
	} else {
		cursor.release = release
	}
	return cursor, err
}

// openCursor retries a query until its columns and prefetch bytes have arrived.
func (c *Client) openCursor(ctx context.Context, body sqlBody, prefetch int64) (cursor *Cursor, err error) {
	body.Rows = "arrays"
	r, err := c.sqlRequest(read, body)
	if err != nil {
		return nil, err
	}
	r.lenient = body.Infinity != "" && c.tx == nil // older nodes do not know it
	if c.tx != nil {                               // the node has the whole result in memory too
		prefetch = maxResponse
	}
	k := &call{Client: c, request: r}
	attempt := func(e *endpoint) (err error) {
		watched, stop := k.watchdog(ctx, requestCheckInterval, e)
		defer stop()
		open, cancel := context.WithCancel(ctx) // outlives the watchdog
		unwatch := context.AfterFunc(watched, cancel)
		header := http.Header{"Accept": {"application/x-ndjson"}}
		res, err := k.openAt(open, e, header) //nolint:bodyclose // by Close or cancel
		if err == nil {
			cursor = &Cursor{res: res, cancel: cancel}
			err = cursor.start(prefetch)
		}
		if !unwatch() {
			err = fmt.Errorf("%s: %w", e.url, context.Cause(watched))
		}
		if err != nil {
			cancel() // which closes the body
		}
		return err
	}
	if err := c.tx.inTurn(ctx, r, func() error { return k.retry(ctx, attempt) }); err != nil {
		return nil, err
	}
	return cursor, nil
}

func (c *Cursor) start(prefetch int64) error {
	first, err := io.ReadAll(io.LimitReader(c.res.Body, prefetch))
	if err != nil {
		return errRowsCut(err)
	}
	c.complete = int64(len(first)) < prefetch
	c.lines = bufio.NewReader(io.MultiReader(bytes.NewReader(first), c.res.Body))
	line, err := c.lines.ReadBytes('\n')
	if err != nil {
		return errRowsCut(err)
	}
	if err := json.Unmarshal(line, c); err != nil {
		return fmt.Errorf("client: the columns of the rows: %w", err)
	}
	return nil
}

// errRowsCut never wraps io.EOF, which would pass for the end of the rows.
func errRowsCut(err error) error {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("client: the rows were cut off: %w", err)
}

// Next returns the next row, or io.EOF after the last one.
func (c *Cursor) Next() (Row, error) {
	line, err := c.lines.ReadBytes('\n')
	switch {
	case errors.Is(err, io.EOF) && len(line) == 0:
		return Row{}, io.EOF
	case err != nil:
		return Row{}, errRowsCut(err)
	case line[0] == '{': // an error in mid-stream
		failure, err := newResponse(c.res)
		if err != nil {
			return Row{}, err
		}
		failure.body = line
		return Row{}, responseError(failure)
	}
	row := Row{Columns: c.Columns}
	if err := json.Unmarshal(line, &row.Values); err != nil || len(row.Values) != len(row.Columns) {
		return Row{}, fmt.Errorf("client: a row of %d columns: %w", len(row.Columns), errors.Join(err, errFrame))
	}
	return row, nil
}

// Close ends the query.
func (c *Cursor) Close() {
	c.res.Body.Close()
	c.cancel()
	if c.release != nil {
		c.release()
	}
}
