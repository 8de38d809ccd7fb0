package record

import "time"

// FormatSQLLimits is the format from which a request has SQLLimits, and an SQLAbort can end a client's transaction.
const FormatSQLLimits = 11

// MaxSQLTimeoutMS is the largest SQLLimits.TimeoutMS: a week.
const MaxSQLTimeoutMS = 7 * 24 * 3600 * 1000

// SQLLimits changes the limits on the cost of a request's SQL. The zero value keeps the usual limits. Layout: twice
// the timeout, plus one if the request is trusted.
type SQLLimits struct {
	// Trusted is set unless the request was made with a token. Its changes of indexes, statistics and the columns of
	// tables then have no limits on steps and growth.
	Trusted bool
	// TimeoutMS is how long the request may run; 0 = it has named no time.
	TimeoutMS int64
}

// Lifted reports whether the timeout replaces the limits on the steps and the growth of all statements.
func (l SQLLimits) Lifted() bool { return l.Trusted && l.TimeoutMS > 0 }

// Timeout returns TimeoutMS as a duration.
func (l SQLLimits) Timeout() time.Duration { return time.Duration(l.TimeoutMS) * time.Millisecond }

// Append appends the encoded limits to dst.
func (l SQLLimits) Append(dst []byte) []byte {
	n := uint64(l.TimeoutMS) << 1
	if l.Trusted {
		n++
	}
	return AppendUint(dst, n)
}

// SQLLimits reads encoded limits.
func (r *Reader) SQLLimits() SQLLimits {
	n := r.Uint("sql limits")
	if n>>1 > MaxSQLTimeoutMS {
		r.fail("sql limits")
	}
	return SQLLimits{Trusted: n&1 == 1, TimeoutMS: int64(n >> 1)}
}
