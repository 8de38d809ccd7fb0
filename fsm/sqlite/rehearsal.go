package sqlite

import (
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// maxScheduledBytes is the size of results after which an entry takes no further request. Every node holds several
// copies of the results of an entry, and the leader sends them to a follower in one message.
const maxScheduledBytes = 4 << 20

// Rehearsal is a trial run, on the leader, of SQL requests that are not in the log yet. It finds out which
// requests are quick enough to run within apply. It borrows the writing connection between two entries, and
// End rolls back all of its changes.
type Rehearsal struct {
	s        *Store
	now      int64 // the store's time of the entry
	began    time.Time
	steps    int
	returned int  // the size of the rows that the requests have returned
	slow     bool // true if a request was stopped as too slow
	lost     bool // the connection has to be replaced
}

// Request is the SQL of one request.
type Request struct {
	Records [][]byte // encoded record.SQLExec
	InTx    bool     // the records are operations of a record.Tx
	Doomed  bool     // true if a non-SQL operation of the same record.Tx is expected to fail
	Format  uint64
	Seed    uint64
	Secret  record.Secret // the secret of the entry
}

// Rehearse starts a trial run of the SQL for the next entry. The parameter now is the store's time at that
// entry. No Lane may be open, and Replaying must be false. An error is fatal.
func (s *Store) Rehearse(now int64) (*Rehearsal, error) {
	if s.w == nil {
		if err := s.open(); err != nil {
			return nil, s.fatal(err)
		}
	}
	s.w.freeMemory = measuredMemory()
	return &Rehearsal{s: s, now: now, began: time.Now()}, nil
}

// Full reports whether the trial run can take no more requests, because a request was slow, the entry
// already has about 10 ms of work or maxScheduledBytes of results, or the schema has changed. After a schema
// change, any rollback makes SQLite reload the schema and its statistics. The trial run and apply might do so at
// different requests, so later measurements would be unreliable.
func (h *Rehearsal) Full() bool {
	busy := h.steps > quickSteps || time.Since(h.began) > h.s.cfg.RehearsalTime/2
	return h.slow || busy || h.returned > maxScheduledBytes || h.s.w.schema
}

// Run executes r on trial, and returns whether it has succeeded, was refused, or is slow. A request also
// counts as slow if it exceeds a limit or hits a problem of this machine. It then runs again in the
// background, where such errors are handled.
func (h *Rehearsal) Run(r *Request) (verdict record.Verdict) {
	skew := quickSteps - h.s.w.scaled(quickSteps)
	q := &quota{used: skew, deadline: time.Now().Add(h.s.cfg.RehearsalTime)}
	err := recovering(func() (err error) {
		verdict, err = h.run(r, q)
		return err
	})
	h.steps += q.used - skew
	if err != nil {
		h.slow, h.lost = true, !errors.Is(err, errSlow)
		return record.VerdictSlow
	}
	return verdict
}

// run executes r with the same sequence of Runner calls that apply will use.
func (h *Rehearsal) run(r *Request, q *quota) (record.Verdict, error) {
	if h.s.Usage.VolumeIsTight(0) {
		return 0, errSlow
	}
	runner := Runner{s: h.s, quota: q, seed: r.Seed}
	if r.InTx {
		if err := runner.Savepoint(); err != nil {
			return 0, err
		}
	}
	refused := false
	for i := 0; i < len(r.Records) && !refused; i++ {
		x, err := record.DecodeSQLExec(r.Records[i])
		if err != nil {
			return 0, err
		}
		all, f, err := runner.run(&x, rulesOf(r.Format), h.now, seed{r.Secret, runner.nextSeed()})
		if err != nil {
			return 0, err
		}
		if exceedsCost(f) {
			return 0, errSlow
		}
		h.returned += all.returned
		refused = f != nil
	}
	switch {
	case !refused && h.s.Usage.VolumeIsTight(h.s.w.growth.pages()):
		return 0, errSlow
	case r.InTx && (refused || r.Doomed):
		return record.VerdictRefused, runner.Undo()
	case refused:
		return record.VerdictRefused, nil
	}
	return record.VerdictKept, nil
}

// End rolls the rehearsal back. An error is fatal.
func (h *Rehearsal) End() error {
	w := h.s.w
	w.forgetOperations()
	defer w.written.ForgetRows() // Apply reports them again.
	if h.lost || w.c.host.IOErr != nil {
		return h.s.fatal(w.reconnect())
	}
	if h.slow {
		// A request was interrupted for taking too long, possibly during the internal query that loads the
		// properties of a table. Drop the cached properties.
		w.log.invalidate()
	}
	return h.s.fatal(w.rollbackAll())
}
