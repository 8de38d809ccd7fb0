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
// out from the log how much of each schedule the cluster has run, and runs exactly those requests.

// Differences describes the part of the restored data that may differ from the data of the original cluster.
type Differences struct {
	// FirstUnverified is the offset of the first change that the stamps do not confirm.
	FirstUnverified uint64 `json:"first_unverified_offset"`
	// Tables lists the SQL tables to which statements may have written from that offset on.
	Tables []string `json:"tables"`
}

// acceptance holds what a restore knows about the mismatch that it continues past.
type acceptance struct {
	index    uint64         // the first entry whose stamp does not match
	verified uint64         // the last offset that the stamps confirm
	turnsRun map[uint64]int // how many turns the cluster has run, for each entry whose schedule it did not complete

	mu     sync.Mutex // guards tables, to which SQL in the background adds
	tables map[string]bool
}

// acceptable returns the acceptance of err, or nil unless err is a stamp that does not match.
func acceptable(err error) *acceptance {
	c, contradicts := errors.AsType[*contradiction](err)
	d, disagrees := errors.AsType[*fsm.Disagreement](err)
	if !contradicts || !disagrees {
		return nil
	}
	return &acceptance{index: d.Own.Index, verified: c.verified, turnsRun: map[uint64]int{}, tables: map[string]bool{}}
}

// accept reads the schedules in the source's log, and makes the following replays continue past the mismatch a.
func (r *restore) accept(a *acceptance) error {
	if err := r.openStore(); err != nil {
		return err
	}
	r.probing = true
	// The next replay reports any error of the source, if it gets that far.
	_ = r.play(replay.New(&scheduleReader{restore: r, turnsRun: a.turnsRun}))
	r.accepted, r.sql.OnWrite = a, a.noteTable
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
	r.audit.Diverged = true
	turns, incomplete := a.turnsRun[index]
	if !incomplete {
		return entry, nil
	}
	e, err := record.DecodeEntry(entry)
	if err != nil {
		return nil, err
	}
	e.Schedule = e.Schedule[:turns]
	return e.Append(nil), nil
}

func (a *acceptance) noteTable(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tables[name] = true
}

func (a *acceptance) forgetTables() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.tables)
}

// differences returns nil if a is nil.
func (a *acceptance) differences() *Differences {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	tables := slices.AppendSeq([]string{}, maps.Keys(a.tables))
	slices.Sort(tables)
	return &Differences{FirstUnverified: a.verified + 1, Tables: tables}
}

// scheduleReader is a state machine that only looks for requests that were scheduled again.
type scheduleReader struct {
	*restore
	turnsRun  map[uint64]int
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
		if run := slices.IndexFunc(s.last, func(t record.Turn) bool { return t.Waiter == first }); run >= 0 {
			s.turnsRun[s.lastIndex] = run
		}
		s.last, s.lastIndex = e.Schedule, index
	}
	return make([][]byte, len(e.Records)), s.ctx.Err()
}
