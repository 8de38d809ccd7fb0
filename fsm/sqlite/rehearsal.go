package sqlite

import (
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Rehearsal runs the SQL of requests that are not in the log yet, to find out which of them are quick enough for
// apply. It borrows the writer between two entries, and End undoes all that it has done.
type Rehearsal struct {
	s     *Store
	now   int64 // the store's time of the entry
	began time.Time
	steps int
	slow  bool // a request was cut short
	lost  bool // the connection has to be replaced
}

// Request is the SQL of one request.
type Request struct {
	Records [][]byte // encoded record.SQLExec
	InTx    bool     // the records are operations of a record.Tx
	Doomed  bool     // another operation is expected to refuse that transaction
	Format  uint64
	Seed    uint64
}

// Rehearse starts a rehearsal for an entry with the time now. There must be no lane, and the store must not be
// replaying. An error is fatal.
func (s *Store) Rehearse(now int64) (*Rehearsal, error) {
	if s.w == nil {
		if err := s.open(); err != nil {
			return nil, s.fatal(err)
		}
	}
	return &Rehearsal{s: s, now: now, began: time.Now()}, nil
}

// Full reports whether the rehearsal takes no more requests, because the entry has about 10 ms of work.
// A change of the schema also ends it: a rollback would load the schema and its statistics again, which apply may
// not do at the same request.
func (h *Rehearsal) Full() bool {
	return h.slow || h.s.w.schema || h.steps > quickSteps || time.Since(h.began) > h.s.cfg.RehearsalTime/2
}

// Run rehearses a request. A request that meets a limit or a local failure counts as slow, so that the lane
// deals with it.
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

// run makes the same calls of a Runner as apply does.
func (h *Rehearsal) run(r *Request, q *quota) (record.Verdict, error) {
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
		_, f, err := runner.run(&x, r.Format, h.now, runner.nextSeed())
		if err != nil {
			return 0, err
		}
		if exceedsCost(f) {
			return 0, errSlow
		}
		refused = f != nil
	}
	switch {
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
	if h.lost || w.c.host.ioErr != nil {
		return h.s.fatal(w.reconnect())
	}
	if h.slow {
		w.log.invalidate() // the interrupt may have hit a query that fills those caches
	}
	return h.s.fatal(w.rollbackAll())
}
