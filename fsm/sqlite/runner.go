package sqlite

import (
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Runner runs the SQL records of one request. It is used by the applying goroutine, within one entry.
type Runner struct {
	s     *Store
	quota *quota // the step quota, or nil if there is none

	approved bool   // true if cost limits are lifted; see Store.Approved
	seed     uint64 // the state from which nextSeed derives random seeds
	declined *bool  // if not nil, Exec sets it and refuses the record; see Store.Decline

	// joined is true if the records have already run in the background. Exec then returns the next element
	// of r.outcomes instead of running SQL.
	joined   bool
	outcomes []Outcome

	shared   *budget  // the budget of all records since Savepoint; nil outside a savepoint
	counters counters // the counters that carry over to the next record within a savepoint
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
	return r.s.stage(c, index, rec, r.quota, func(number uint64) (record.Result, *record.SQLChanges, error) {
		switch {
		case r.joined:
			return r.nextOutcome()
		case len(r.s.entry.results) > maxResultBytes:
			busy := refuse("other statements return too much at the moment")
			return record.Result{Kind: x.Kind(), Fault: busy}, nil, nil
		}
		if r.approved {
			number = r.nextSeed()
		}
		all, f, err := r.run(&x, rulesOf(c.Format), c.Time, seed{c.Secret, number})
		return all.result(&x, f), all.changes, err
	})
}

// run runs a record on the writer.
func (r *Runner) run(x *record.SQLExec, rules rules, now int64, seed seed) (execResult, *fault.Error, error) {
	all, f, err := r.s.w.exec(operation{
		x: x, rules: rules, now: now, seed: seed,
		shared: r.shared, quota: r.quota, counters: r.counters, approved: r.approved,
	})
	if r.shared != nil && rules.sharesCounters {
		r.counters = all.counters
	}
	return all, f, err
}

// nextSeed returns the random seed for the next record of the request. The sequence of seeds is the same in
// the leader's trial run and when the request is applied.
func (r *Runner) nextSeed() uint64 {
	r.seed = Seed(r.seed, 0)
	return r.seed
}

// nextOutcome returns the result of the next record, which has already run in the background.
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

// hasWriter reports whether r is allowed to use the writing connection: the database is open, and the
// connection is not reserved for background SQL.
func (r *Runner) hasWriter() bool { return r.s.w != nil && r.s.lane == nil && !r.joined }

// Cost is the storage and time that a request has used. If the request ends a transaction that has run in
// the background, its cost includes all statements of that transaction. The cost can differ between nodes.
type Cost struct {
	// Stored is the growth of the database in bytes, or the size of the pages that have spilled from the
	// cache, whichever is larger.
	Stored   int64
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

// entryPages estimates the number of pages that the current entry has stored. It returns 0 while the
// writing connection is reserved for background SQL.
func (s *Store) entryPages() int64 {
	if s.w == nil || s.lane != nil {
		return 0
	}
	grown := s.w.growth.pages()
	return max(grown, int64(s.w.dirty.uncommitted.GetCardinality()))
}
