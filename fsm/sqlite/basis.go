package sqlite

import (
	"context"
	"errors"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watch"
)

// MaxLiveBytes limits the encoded results of all statements of a live query together.
const MaxLiveBytes = 1 << 20

// ErrLiveTooLarge refuses a live query whose results are too large.
var ErrLiveTooLarge = refuseAs(sqlite3.TOOBIG, "the results of a live query may have %d rows each and %d MiB together: "+
	"ask for fewer columns, or for fewer rows with LIMIT", maxRows, MaxLiveBytes>>20)

// Basis is what the result of one run of a query has depended on.
type Basis struct {
	// ReadClock is true if the query has read the time of day, which was Time in Unix ms.
	ReadClock bool
	Time      int64
	// Random is true if the query has drawn random numbers.
	Random bool

	version watch.Version // the version that the query has seen
	watch   *watch.Watch
}

// Changed reports whether the data may have changed so that the query has another result. If it returns false after a
// call of Reader.Begin, the result also holds for that Reader, unless the query has seen a later version.
func (b *Basis) Changed() bool { return b.watch.Changed() }

// RestsOnKeys reports whether a commit has written a page that the query has read, so that only the keys of the changed
// rows show that the result still holds.
func (b *Basis) RestsOnKeys() bool { return b.watch.RestsOnKeys() }

// HoldsFor reports whether the result holds for r, which may have begun before or after the query. A result of a later
// version never does, because nobody has checked its pages against the commits between the two versions.
func (b *Basis) HoldsFor(r *Reader) bool {
	return b.version == r.version || b.version < r.version && !b.Changed()
}

// Notify sends to c as soon as Changed is true; see watch.Watch.Notify.
func (b *Basis) Notify(c chan<- struct{}) (stop func()) { return b.watch.Notify(c) }

// Observe is like Query, and also returns the basis of the result. The basis must not be used after an error.
func (r *Reader) Observe(ctx context.Context, x *record.SQLStatement) (res record.SQLResult, b Basis, err error) {
	// The pages of the schema are no part of the basis, because a change of the schema resets the journal.
	if err := r.loadSchema(); err != nil {
		return res, b, err
	}
	var seeks watch.Seeks
	var hasKeys bool
	results := func(c *conn, s *statement, left *budget) (res record.SQLResult, err error) {
		hasKeys = c.host.RecordSeeks(s.program, seeks.Add, func() { res, err = c.results(s, left) })
		return res, err
	}
	host := &r.c.host
	clockReads, draws := host.ClockReads, host.Draws
	reads := host.RecordReads(func() { res, err = r.query(ctx, &Query{SQLStatement: *x}, results) })
	if errors.Is(err, errResultTooLarge) || errors.Is(err, errTooLargeForAllowance) {
		err = ErrLiveTooLarge
	}
	if err != nil {
		return res, b, withoutAdvice(err)
	}
	b = Basis{ReadClock: host.ClockReads != clockReads, Time: host.Now, Random: host.Draws != draws, version: r.version}

	var keys []watch.Key
	if reads.Pragma || syntax.FirstWord(string(x.SQL)) == "PRAGMA" {
		reads.Pages.Add(watch.EveryCommit)
	} else if hasKeys && !b.Random { // Keys need audits, which can neither confirm a random result nor foresee its cost.
		if keys, err = r.keysOf(&seeks); err != nil {
			return res, b, err
		}
	}
	b.watch = r.readers.journal.Watch(reads.Pages, keys, r.version)
	return res, b, nil
}
