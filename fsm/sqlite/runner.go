package sqlite

import (
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Runner runs the SQL records of one request. It is used by the writer, within one entry.
type Runner struct {
	s     *Store
	quota *quota // nil = none

	approved bool   // see Store.Approved
	seed     uint64 // see nextSeed
	declined *bool  // see Store.Decline

	// joined is set if the records have run in a lane. outcomes has the results that Exec has yet to return.
	joined   bool
	outcomes []Outcome

	shared   *budget  // of all records since the savepoint; nil = no savepoint
	counters counters // after the last record since the savepoint
}

// Runner returns a Runner without a quota.
func (s *Store) Runner() Runner { return Runner{s: s} }

// Exec stages an encoded record.SQLExec of the entry at index, and its event, under the rules of
// c.Format. An error is fatal. A refusal is a result and has no effect.
func (r *Runner) Exec(c *record.Change, index uint64, rec []byte) (record.Result, error) {
	x, err := record.DecodeSQLExec(rec)
	if err != nil {
		return record.Result{}, err
	}
	if r.declined != nil {
		*r.declined = true
		return record.Result{Kind: x.Kind(), Offset: c.Offset, Fault: errSlow}, nil
	}
	return r.s.stage(c, index, rec, r.quota, func(seed uint64) (record.Result, *record.SQLChanges, error) {
		switch {
		case r.joined:
			return r.nextOutcome()
		case len(r.s.entry.results) > maxResultBytes:
			busy := refuse("other statements return too much at the moment")
			return record.Result{Kind: x.Kind(), Fault: busy}, nil, nil
		}
		if r.approved {
			seed = r.nextSeed()
		}
		all, f, err := r.run(&x, c.Format, c.Time, seed)
		return all.result(&x, f), all.changes, err
	})
}

// run runs a record on the writer.
func (r *Runner) run(x *record.SQLExec, format uint64, now int64, seed uint64) (execResult, *fault.Error, error) {
	all, f, err := r.s.w.exec(operation{
		x: x, format: format, now: now, seed: seed,
		shared: r.shared, quota: r.quota, counters: r.counters, approved: r.approved,
	})
	if r.shared != nil && format >= record.FormatSQLCounters {
		r.counters = all.counters
	}
	return all, f, err
}

// nextSeed returns the seed for the next record of a request that is rehearsed or approved.
func (r *Runner) nextSeed() uint64 {
	r.seed = Seed(r.seed, 0)
	return r.seed
}

// nextOutcome returns the result that the next record has had in the lane.
func (r *Runner) nextOutcome() (record.Result, *record.SQLChanges, error) {
	o := r.outcomes[0]
	r.outcomes = r.outcomes[1:]
	res, err := record.DecodeResult(o.Result)
	return res, o.changes, err
}

// Savepoint sets the point that Undo returns to; savepoints do not nest. Until Undo or Keep,
// all records share the limits of a single record, so that a transaction delays later entries
// no longer than one record can. They also share the counters of the connection.
func (r *Runner) Savepoint() error {
	r.shared = newBudget()
	if !r.hasWriter() {
		return nil
	}
	return r.s.fatal(r.s.w.savepoint())
}

// Keep releases the savepoint and keeps the changes.
func (r *Runner) Keep() { r.shared, r.counters = nil, counters{} }

// Undo reverts the changes since the last Savepoint.
func (r *Runner) Undo() error {
	r.shared, r.counters = nil, counters{}
	if !r.hasWriter() {
		return nil
	}
	return r.s.fatal(r.s.w.undo())
}

// hasWriter reports whether there is a database whose writer is not that of a lane.
func (r *Runner) hasWriter() bool { return r.s.w != nil && r.s.lane == nil && !r.joined }

// Cost is what a request has cost the database, with all steps of a lane that it has ended. It may
// differ between nodes.
type Cost struct {
	Stored   int64 // bytes: its growth, or the pages that did not fit into the cache if those are more
	LaneTime time.Duration
}

// Measure returns a function that estimates the cost since this call.
func (r *Runner) Measure() func() Cost {
	s := r.s
	var before int64
	if !r.joined {
		before = s.entryPages()
		s.laneTime = 0
	}
	return func() Cost { return Cost{Stored: max(s.entryPages()-before, 0) * pageSize, LaneTime: s.laneTime} }
}

// entryPages returns the pages that the current entry has stored, or 0 while a lane has the writer.
func (s *Store) entryPages() int64 {
	if s.w == nil || s.lane != nil {
		return 0
	}
	grown := s.w.c.host.usedPages() - s.w.usedAtStart
	return max(grown, int64(s.w.uncommitted.GetCardinality()))
}
