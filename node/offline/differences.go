package offline

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// This file lets a restore continue past a stamp that does not match; see Config.AcceptDifferences.
//
// Ignoring the stamps is not enough. A node drops the rest of an entry's schedule if an SQL request has another
// outcome than the leader predicted, and the leader then schedules those requests again. A replay with other data
// would drop schedules that the cluster has completed, and lose the requests in them. The restore therefore finds
// out from the log how much of each schedule the cluster has run, and runs exactly those requests. It also finds out
// which slow requests have taken the write lock, because only those requests will release it.

// Differences describes the part of the restored data that may differ from the data of the original cluster.
type Differences struct {
	// FirstUnverified is the offset of the first change that the stamps do not confirm.
	FirstUnverified uint64 `json:"first_unverified_offset"`
	// Tables lists the SQL tables to which statements may have written from that offset on. It lists all tables
	// if the differences cannot be narrowed down.
	Tables []string `json:"tables"`
	// OtherOutcomes is true if some requests appear to have failed or succeeded only in the replay.
	OtherOutcomes bool `json:"other_outcomes"`
}

// acceptance holds what a restore knows about the mismatch that it continues past.
type acceptance struct {
	index    uint64          // the first entry whose stamp does not match
	verified uint64          // the last offset that the stamps confirm
	turnsRun map[uint64]int  // how many turns the cluster has run, for each entry whose schedule it did not complete
	ended    map[uint64]bool // see sqltx.Audit.Ended

	inSnapshot bool // true if the snapshot already contains the first difference
	shifted    bool // true if the replay has had another offset than a stamp

	mu     sync.Mutex // guards the following fields, which SQL in the background also sets
	tables map[string]bool
	// refusedStep is true if the replay has refused a request within a transaction. The log does not tell whether
	// the cluster has refused it too.
	refusedStep bool
}

// acceptable returns the acceptance of err, or nil unless err is a stamp that does not match.
func acceptable(err error) *acceptance {
	c, contradicts := errors.AsType[*contradiction](err)
	d, disagrees := errors.AsType[*fsm.Disagreement](err)
	if !contradicts || !disagrees {
		return nil
	}
	return &acceptance{
		index: d.Own.Index, verified: c.verified,
		inSnapshot: c.verified < c.snapshot, shifted: d.Own.Offset != d.Leader.Offset,
		turnsRun: map[uint64]int{}, ended: map[uint64]bool{}, tables: map[string]bool{},
	}
}

// accept reads the schedules in the source's log, and makes the following replays continue past the mismatch a.
func (r *restore) accept(a *acceptance) error {
	if err := r.openStore(); err != nil {
		return err
	}
	r.probing = true
	// The next replay reports any error of the source, if it gets that far.
	_ = r.play(replay.New(&scheduleReader{restore: r, found: a}))
	r.accepted = a
	r.sql.OnWrite, r.sql.OnRefusedStep = a.noteTable, a.noteRefusedStep
	r.cutIndex, r.cutRequests = 0, 0
	return errors.Join(r.ctx.Err(), r.Close())
}

// follow is called before the entry at index is applied, and returns the entry to apply in its place.
func (a *acceptance) follow(r *restore, index uint64, entry []byte) ([]byte, error) {
	// The holder of the write lock may have written to tables whose changes are not committed yet.
	if index <= a.index && r.Offset() <= a.verified && !r.SQLTransactions().Stats().Locked {
		a.forgetTables()
	}
	if index < a.index {
		return entry, nil
	}
	r.AcceptDisagreement()
	r.audit.Diverged, r.audit.Ended = true, a.ended
	e, err := record.DecodeEntry(entry)
	if err != nil {
		return nil, err
	}
	a.shifted = a.shifted || e.Stamp.Index != 0 && e.Stamp.Offset != r.Offset()
	turns, incomplete := a.turnsRun[index]
	if !incomplete {
		return entry, nil
	}
	e.Schedule = e.Schedule[:turns]
	return e.Append(nil), nil
}

func (a *acceptance) noteTable(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tables[name] = true
}

func (a *acceptance) noteRefusedStep() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refusedStep = true
}

func (a *acceptance) hasRefusedStep() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.refusedStep
}

func (a *acceptance) forgetTables() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.tables)
	a.refusedStep = false
}

// differences returns nil unless the replay has continued past a mismatch.
func (r *restore) differences() (*Differences, error) {
	a := r.accepted
	if a == nil {
		return nil, nil
	}
	otherOutcomes := a.shifted || r.audit.Unpredicted
	// A request that fails only in the replay does not reveal the tables of its remaining statements.
	if (otherOutcomes || a.inSnapshot || a.hasRefusedStep()) && r.SQLUsage().FileBytes() > 0 {
		all, err := tableNames(r.ctx, r.FSM)
		if err != nil {
			return nil, err
		}
		for _, name := range all {
			a.noteTable(name)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	tables := slices.AppendSeq([]string{}, maps.Keys(a.tables))
	slices.Sort(tables)
	return &Differences{FirstUnverified: a.verified + 1, Tables: tables, OtherOutcomes: otherOutcomes}, nil
}

// scheduleReader is a state machine that only looks for requests that were scheduled again or ended.
type scheduleReader struct {
	*restore
	found     *acceptance
	last      record.Schedule // the last schedule that was not empty
	lastIndex uint64
}

// Apply implements replication.StateMachine. The requests that a schedule has left over stay at the head of the
// queue, so the next schedule begins with them.
func (s *scheduleReader) Apply(index, _ uint64, entry []byte) ([][]byte, error) {
	e, err := record.DecodeEntry(entry)
	if err != nil {
		return nil, err
	}
	if len(e.Schedule) > 0 {
		first := e.Schedule[0].Waiter
		isFirst := func(r record.ScheduledRequest) bool { return r.Waiter == first }
		if run := slices.IndexFunc(s.last, isFirst); run >= 0 {
			s.found.turnsRun[s.lastIndex] = run
		}
		s.last, s.lastIndex = e.Schedule, index
	}
	for _, rec := range e.Records {
		s.noteEnds(rec)
	}
	return make([][]byte, len(e.Records)), s.ctx.Err()
}

// noteEnds records the transactions that rec completes or aborts. It leaves decoding errors to the replay.
func (s *scheduleReader) noteEnds(rec []byte) {
	request, _ := record.Unwrap(rec)
	switch record.KindOf(request.Operation) {
	case record.KindSQLAdvance:
		advance, _ := record.DecodeSQLAdvance(request.Operation)
		for _, end := range advance.Ends {
			s.found.ended[end.Transaction] = true
		}
	case record.KindSQLAbort:
		abort, _ := record.DecodeSQLAbort(request.Operation)
		s.found.ended[abort.Transaction] = true
	}
}
