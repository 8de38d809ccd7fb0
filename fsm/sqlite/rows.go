package sqlite

import (
	"context"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// bindAll binds all parameters of a statement.
func (s *statement) bindAll(params record.SQLParams) error {
	if err := checkParams(s.params, params.Len()); err != nil {
		return err
	}
	s.bound = params.Size()
	position := 0
	for v := range params.All {
		position++
		var err error
		switch v.Type {
		case record.SQLNull:
			err = s.BindNull(position)
		case record.SQLInteger:
			err = s.BindInt64(position, v.Int)
		case record.SQLReal:
			err = s.BindFloat(position, v.Real)
		case record.SQLText:
			err = s.BindText(position, string(v.Bytes))
		case record.SQLBlob:
			err = s.BindBlob(position, nonNil(v.Bytes))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// results runs a statement and collects its rows.
func (c *conn) results(s *statement, left *budget) (res record.SQLResult, err error) {
	c.db.SetInterrupt(left)
	defer c.db.SetInterrupt(context.Background())
	limit := left.steps
	if left.quota != nil {
		limit = min(limit, quickSteps-left.quota.used)
	}
	c.host.Meter.Start(limit)
	defer c.host.StopMeter()
	c.host.ResetSteps()
	n := s.ColumnCount()
	if n == 0 {
		// The driver calls left.Err once before it runs the statement. That call must not count against the
		// budget.
		left.checks++
		return res, s.Exec()
	}
	if res.Columns, err = left.result.columnNames(s); err != nil {
		return res, err
	}
	for left.checks++; s.Step(); left.checks++ {
		row := make([]record.SQLValue, n)
		content, err := c.readRow(s, row, nil)
		if err == nil {
			err = left.result.addRow(n, len(content))
		}
		if err != nil {
			return res, err
		}
		res.Rows = append(res.Rows, row)
	}
	return res, s.Err()
}

// valueBytes is the size of a record.SQLValue.
const valueBytes = 48

// readRow copies the current row of s into row. The texts and blobs refer to the returned buffer, which is the given one if
// that is large enough.
func (c *conn) readRow(s *statement, row []record.SQLValue, content []byte) ([]byte, error) {
	if s.ColumnCount() != len(row) { // SQLite has compiled s again, for another schema.
		return nil, sqlite3.MISUSE
	}
	size := 0
	for i := range row {
		switch v := &row[i]; {
		case c.host.ReadColumn(s.program, i, v):
		case v.Type == record.SQLText:
			v.Bytes = s.ColumnRawText(i)
		default:
			v.Bytes = s.ColumnRawBlob(i)
		}
		size += len(row[i].Bytes)
	}
	if content == nil || cap(content) < size {
		grown := size - cap(content)
		if content == nil {
			grown += len(row) * valueBytes
		}
		if c.mayCollect != nil && !c.mayCollect(grown) {
			return nil, sqlite3.INTERRUPT
		}
		content = make([]byte, size)
	}
	free := content[:size]
	for i := range row {
		if v := &row[i]; v.Type == record.SQLText || v.Type == record.SQLBlob {
			n := copy(free, v.Bytes)
			v.Bytes, free = free[:n:n], free[n:]
		}
	}
	return content[:size], s.Err()
}
