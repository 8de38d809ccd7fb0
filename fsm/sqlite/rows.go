package sqlite

import (
	"context"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// bindAll binds all parameters of a statement.
func (s *statement) bindAll(params []record.SQLValue) error {
	if err := checkParams(s.params, len(params)); err != nil {
		return err
	}
	s.bound = 0
	for i := range params {
		var err error
		switch v := &params[i]; v.Type {
		case record.SQLNull:
			err = s.BindNull(i + 1)
		case record.SQLInteger:
			err = s.BindInt64(i+1, v.Int)
		case record.SQLReal:
			err = s.BindFloat(i+1, v.Real)
		case record.SQLText:
			err = s.BindText(i+1, string(v.Bytes))
		case record.SQLBlob:
			err = s.BindBlob(i+1, nonNil(v.Bytes))
		}
		if err != nil {
			return err
		}
		s.bound += len(params[i].Bytes)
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
	for i := range n {
		res.Columns = append(res.Columns, s.ColumnName(i))
	}
	raw := make([]any, n)
	for left.checks++; s.Step(); left.checks++ {
		row, size, err := s.row(raw)
		if err == nil {
			err = left.addRow(size + n*left.perValue)
		}
		if err != nil {
			return res, err
		}
		res.Rows = append(res.Rows, row)
	}
	return res, s.Err()
}

// row returns a copy of the current row and its approximate size.
func (s *statement) row(raw []any) ([]record.SQLValue, int, error) {
	if err := s.ColumnsRaw(raw...); err != nil {
		return nil, 0, err
	}
	row, size := make([]record.SQLValue, len(raw)), 0
	for i, v := range raw {
		switch v := v.(type) {
		case nil:
		case int64:
			row[i] = record.SQLValue{Type: record.SQLInteger, Int: v}
		case float64:
			row[i] = record.SQLValue{Type: record.SQLReal, Real: v}
		case []byte:
			row[i] = record.SQLValue{Type: record.SQLText, Bytes: append([]byte{}, v...)}
			if s.ColumnType(i) == sqlite3.BLOB {
				row[i].Type = record.SQLBlob
			}
			size += len(v)
		}
		size += 8
	}
	return row, size, nil
}
