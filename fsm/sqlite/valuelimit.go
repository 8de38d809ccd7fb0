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

// NameValueLimit returns a copy of f that names the limit if a write was refused for a value or a row that is too large. It
// returns other faults unchanged. isUpgraded says whether the write has had record.FormatLargeValues.
func NameValueLimit(f *fault.Error, isUpgraded bool) *fault.Error {
	const tooBig = "string or blob too big"
	if f.SQLiteCode != codeName(sqlite3.TOOBIG.ExtendedCode()) || !strings.HasSuffix(f.Message, tooBig) {
		return f
	}
	limit := fmt.Sprintf("%d MiB", MaxValueBytes>>20)
	if !isUpgraded {
		limit = fmt.Sprintf("%d MiB until all members are upgraded, and then %s", maxOldValueBytes>>20, limit)
	}
	named := *f
	named.Message += ": a value or a row may have " + limit
	return &named
}
