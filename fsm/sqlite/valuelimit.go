package sqlite

import (
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Every connection allows values and rows of MaxValueBytes. The writing connection has a lower limit only while it runs a
// record of an older format, so the limit never depends on which records a connection has run before.
const (
	// MaxValueBytes is the maximum size of a value and of a row.
	MaxValueBytes = 8 << 20
	// maxOldValueBytes is that size before record.FormatLargeValues.
	maxOldValueBytes = 2 << 20
)

// limitValues applies the limit that rules set for values and rows, until restore is called.
func (c *conn) limitValues(rules rules) (restore func()) {
	if rules.largeValues {
		return func() {}
	}
	c.db.Limit(sqlite3.LIMIT_LENGTH, maxOldValueBytes)
	return func() { c.unlessAbandoned(func() { c.db.Limit(sqlite3.LIMIT_LENGTH, MaxValueBytes) }) }
}

// nameValueLimit returns a copy of f that names the limit, if f refuses a value or a row under rules that allow large
// values. It returns other faults unchanged, because the results of older formats must keep their bytes.
func nameValueLimit(f *fault.Error, rules rules) *fault.Error {
	if !rules.largeValues {
		return f
	}
	return withValueLimit(f, fmt.Sprintf("%d MiB", MaxValueBytes>>20))
}

// NameOldValueLimit returns a copy of f that names the limit, if f is the result of a write that was refused for a value or
// a row before record.FormatLargeValues. It returns other faults unchanged. Later formats name their limit in the result, so
// the caller need not know the format under which the write has run.
func NameOldValueLimit(f *fault.Error) *fault.Error {
	const limit = "%d MiB until all members are upgraded, and then %d MiB"
	return withValueLimit(f, fmt.Sprintf(limit, maxOldValueBytes>>20, MaxValueBytes>>20))
}

// withValueLimit returns a copy of f with the given limit, if f refuses a value or a row and names no limit yet.
func withValueLimit(f *fault.Error, limit string) *fault.Error {
	const tooBig = "string or blob too big"
	if f == nil || f.SQLiteCode != codeName(sqlite3.TOOBIG.ExtendedCode()) || !strings.HasSuffix(f.Message, tooBig) {
		return f
	}
	named := *f
	named.Message += ": a value or a row may have " + limit
	return &named
}
