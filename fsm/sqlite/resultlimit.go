package sqlite

import (
	"math"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// These constants limit the rows that are collected in memory. The limits of writes determine what a record returns on
// every node, so they must not change.
const (
	maxRows          = 10_000
	maxRowBytes      = 4 << 20
	maxReturnedBytes = 8 << 20
	maxLargeBytes    = 64 << 20
	// maxSoleRowBytes limits a result that consists of one row. It has room for any stored row, and for expressions
	// beside its columns.
	maxSoleRowBytes = MaxValueBytes + 1<<20
	// maxNameBytes limits the total size of the column names that a request returns, and of the table names in an event.
	// maxOldNameBytes is that limit before record.FormatSQLMemory. It is below the event log's maximum record size.
	maxNameBytes    = 8 << 20
	maxOldNameBytes = 60 << 20
)

// resultLimit limits the rows of a query, or of all statements of a request.
type resultLimit struct {
	rows, bytes int
	// soleRow is the size that a result of one row may have, if that is more than bytes.
	soleRow int
	// perValue is what each value counts in addition to the content of a text or a blob. It bounds the number of
	// values, each of which takes 48 bytes of memory.
	perValue int
	// statementNames limits the column names of one statement. Zero means no limit.
	statementNames int
}

// smallResult returns the limit of a query.
func smallResult() resultLimit {
	return resultLimit{rows: maxRows, bytes: maxRowBytes, soleRow: maxSoleRowBytes, perValue: 8}
}

// largeResult returns the limit of a query for which Query.Large is set.
func largeResult() resultLimit {
	return resultLimit{rows: math.MaxInt, bytes: maxLargeBytes, perValue: 56}
}

// resultOfWrite returns the limit of a write. Every node collects that result, so a large result may have no more values
// than a small one. It then takes at most 36 MiB of memory, which is the case if each row consists of one number.
func resultOfWrite(rules rules) resultLimit {
	if !rules.largeResults {
		return resultLimit{rows: maxRows, bytes: maxRowBytes, perValue: 8}
	}
	limit := resultLimit{rows: math.MaxInt, bytes: maxReturnedBytes, perValue: 16, statementNames: maxNameBytes}
	if rules.largeValues {
		limit.soleRow = maxSoleRowBytes
	}
	return limit
}

// resultBudget counts the rows that have been returned under a limit.
type resultBudget struct {
	limit       resultLimit
	rows, bytes int
	names       int // the size of the column names that the request returns
}

// addRow counts a row with the given number of values, whose texts and blobs have the given total size.
func (b *resultBudget) addRow(values, content int) error {
	b.rows++
	b.bytes += content + values*b.limit.perValue
	return b.excess()
}

// excess returns an error if the rows exceed the limit.
func (b *resultBudget) excess() error {
	switch {
	case b.rows > b.limit.rows:
		return refuseAs(sqlite3.TOOBIG, "more than %d rows are returned", b.limit.rows)
	case b.rows == 1 && b.bytes <= b.limit.soleRow:
	case b.bytes > b.limit.bytes:
		return refuseAs(sqlite3.TOOBIG, "more than %d MiB are returned", b.limit.bytes>>20)
	}
	return nil
}

// checkNames returns an error if names of the given total size are too long for a result or an event.
func checkNames(bytes int, rules rules) *fault.Error {
	limit := maxNameBytes
	if !rules.savesMemory {
		limit = maxOldNameBytes
	}
	if bytes > limit {
		return errNames(limit)
	}
	return nil
}

func errNames(limit int) *fault.Error {
	return refuseAs(sqlite3.TOOBIG, "the names of the tables or columns have more than %d MiB", limit>>20)
}

// addNames counts column names of the given total size.
func (b *resultBudget) addNames(bytes int, rules rules) error {
	b.names += bytes
	if f := checkNames(b.names, rules); f != nil {
		return f
	}
	return nil
}

// columnNames returns the names of the columns of s. It stops copying them once they exceed the limit.
func (b *resultBudget) columnNames(s *statement) (names []string, err error) {
	bytes, limit := 0, b.limit.statementNames
	for i := range s.ColumnCount() {
		names = append(names, s.ColumnName(i))
		if bytes += len(names[i]); limit > 0 && bytes > limit {
			return nil, errNames(limit)
		}
	}
	return names, nil
}
