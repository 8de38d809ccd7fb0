package livequery

import (
	"crypto/sha256"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Statement is a statement of a live query.
type Statement struct {
	record.SQLStatement
	// Call is set if the text of the statement is stored in the database. SQLStatement then only says what to expect,
	// because each run uses the text at its own offset.
	Call *Call
}

// Call describes a statement whose text is stored in the database.
type Call struct {
	// Lookup is the query that reads the text.
	Lookup record.SQLStatement
	// Bind returns the statement for the result or the error of Lookup. It must not modify found.
	Bind func(found *record.SQLResult, err error) (record.SQLStatement, error)
}

// Encoding turns results into the bytes that a connection sends.
type Encoding struct {
	// Name must differ between encodings that produce different bytes.
	Name string
	// Encode may stop as soon as its output is longer than limit.
	Encode func(res *record.SQLResult, limit int) []byte
}

// A digest identifies statements or an encoded result. It must resist collisions, because users with different
// permissions choose what is hashed.
type digest [sha256.Size]byte

// keyOf identifies the texts and the parameters of statements whose results have the encoding e.
func (e Encoding) keyOf(statements ...record.SQLStatement) digest {
	all := record.NewSQLExec(statements...)
	return sha256.Sum256(all.Append(record.AppendBytes(nil, e.Name)))
}

// A lookup is one run of Call.Lookup. It is immutable.
type lookup struct {
	observation
	found record.SQLResult
}

// A result describes one run of a statement, without its rows. It is immutable.
type result struct {
	observation
	key  digest // identifies the statement
	hash digest // identifies the encoded rows
	size int
	// took is the running time. cost is the lower of the latest two running times, because a busy machine only ever
	// adds to a running time.
	took, cost time.Duration
}

// untilTick returns the time until the statement is due if it has read the clock.
func (r *result) untilTick() time.Duration { return clockInterval - time.Since(r.began) }

func (r *result) hasTicked() bool { return r.basis.ReadClock && r.untilTick() <= 0 }

// isOutdated reports whether another run of the statement may have other rows.
func (r *result) isOutdated() bool { return r.hasTicked() || r.basis.Changed() }

// A subscription is a statement on one connection.
type subscription struct {
	Statement
	key     digest  // identifies SQLStatement
	boundTo *lookup // the lookup from which SQLStatement comes, if any
	topic   *topic
	// minTime is the earliest time of day that the next result may have read, in Unix ms.
	minTime int64
	// sent identifies the rows that the client has, and sentBefore the rows that it had before the latest run.
	sent, sentBefore digest
}

// accepts reports whether r is a result of s that does not turn the client's clock back.
func (s *subscription) accepts(r *result) bool {
	return r.key == s.key && (!r.basis.ReadClock || r.basis.Time >= s.minTime)
}
