package sqldriver

import (
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/kissvdb/kissvdb/api/client"
)

// rows is the result of a statement. The zero value has no columns and no rows.
type rows struct {
	columns   []string
	declared  []string
	scanTypes []reflect.Type

	cursor *client.Cursor    // the source of the rows if the statement is a query
	arrays []json.RawMessage // the unread rows if cursor is nil
	failed func()            // an optional callback for when the cursor fails
}

func newRows(columns, declared []string) *rows {
	r := &rows{columns: columns, declared: make([]string, len(columns))}
	copy(r.declared, declared)
	for _, name := range r.declared {
		r.scanTypes = append(r.scanTypes, scanType(name))
	}
	return r
}

// singleValue returns a result with one column and one row. value is JSON.
func singleValue(column, value string) *rows {
	r := newRows([]string{column}, nil)
	r.arrays = []json.RawMessage{json.RawMessage("[" + value + "]")}
	return r
}

// Columns implements driver.Rows.
func (r *rows) Columns() []string { return r.columns }

// ColumnTypeDatabaseTypeName implements driver.RowsColumnTypeDatabaseTypeName.
func (r *rows) ColumnTypeDatabaseTypeName(i int) string { return r.declared[i] }

// ColumnTypeScanType implements driver.RowsColumnTypeScanType.
func (r *rows) ColumnTypeScanType(i int) reflect.Type { return r.scanTypes[i] }

// ColumnTypeNullable implements driver.RowsColumnTypeNullable. It reports every column as nullable, because an
// outer join can return NULL even for a NOT NULL column.
func (*rows) ColumnTypeNullable(int) (nullable, ok bool) { return true, true }

// Next implements driver.Rows.
func (r *rows) Next(into []driver.Value) error {
	values, err := r.next()
	if err != nil {
		return convertError(err)
	}
	for i, raw := range values {
		if into[i], err = decodeValue(raw, r.scanTypes[i]); err != nil {
			return fmt.Errorf("kissvdb: column %s: %w", r.columns[i], err)
		}
	}
	return nil
}

func (r *rows) next() (values []json.RawMessage, err error) {
	if r.cursor != nil {
		row, err := r.cursor.Next()
		if err != nil && !errors.Is(err, io.EOF) && r.failed != nil {
			r.failed()
		}
		return row.Values, err
	}
	if len(r.arrays) == 0 {
		return nil, io.EOF
	}
	err = json.Unmarshal(r.arrays[0], &values)
	r.arrays = r.arrays[1:]
	return values, err
}

// Close implements driver.Rows.
func (r *rows) Close() error {
	if r.cursor != nil {
		r.cursor.Close()
	}
	return nil
}

// result implements driver.Result.
type result struct{ lastInsertID, affected int64 }

// LastInsertId implements driver.Result.
func (r result) LastInsertId() (int64, error) { return r.lastInsertID, nil }

// RowsAffected implements driver.Result.
func (r result) RowsAffected() (int64, error) { return r.affected, nil }
