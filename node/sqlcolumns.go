package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// Columns returns the names and declared types of the columns that a statement would return,
// without running it.
func (s *SQL) Columns(ctx context.Context, sql string, r Read) (names, types []string, err error) {
	rows, err := s.rows(ctx, readKind("columns", ""), r)
	if err != nil {
		return nil, nil, err
	}
	defer rows.Close()
	if names, types, err = rows.reader.Columns(rows.turn, sql); err != nil {
		return nil, nil, s.fault(ctx, err)
	}
	return names, types, nil
}

// Columns is like SQL.Columns, but sees the schema of the transaction.
func (t *SQLTransaction) Columns(ctx context.Context, sql string) (names, types []string, err error) {
	res, _, err := t.query(ctx, &sqlite.Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}, ColumnsOnly: true})
	return res.Columns, res.Types, err
}
