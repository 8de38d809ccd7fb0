package record

import "time"

// MaxSQLTimeoutMS is the largest SQLLimits.TimeoutMS: a week.
const MaxSQLTimeoutMS = 7 * 24 * 3600 * 1000

// SQLLimits overrides the limits on the cost of a request's SQL. The zero value keeps the default limits.
// It is encoded as one varint: twice the timeout, plus one if the request is trusted.
type SQLLimits struct {
	// Trusted is set unless the request was made with a token. When a trusted request changes indexes,
	// statistics or the columns of a table, the limits on SQLite's steps and on database growth do not
	// apply.
	Trusted bool
	// TimeoutMS is how long the request may run. It is zero if the request has not specified a timeout.
	TimeoutMS int64
}

// Lifted reports whether all statements of the request are limited by the timeout, instead of by the limits
// on SQLite's steps and on database growth.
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
