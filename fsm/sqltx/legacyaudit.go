package sqltx

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// Except for Audit.Diverged and the two fields after it, this file is needed only for restores of logs from
// before record.FormatScheduled.

// Limits of what an Audit remembers.
const (
	auditGuesses    = 64
	auditStatements = 4096
	auditEntries    = 1 << 16
)

// A Guess records that a replay has classified a request as quick or slow, although the original leader may
// have decided the opposite. See sqlite.Reading.
type Guess struct {
	Index  uint64 // the entry in which the request ran
	Offset uint64 // the event offset before the entry at Index
	Waiter uint64 // identifies the request
	Slow   bool
	// Cold is true if the statement ran for the first time in this replay or in this leader's term. The
	// measured cost of a cached statement includes values left over from its previous execution. For a cold
	// statement, the replay may lack leftover values that the original leader had, or the reverse, so the
	// two may have measured different costs.
	Cold bool

	statement uint64 // a hash of the request's SQL text, without the parameters
}

// UnknownTransaction is the error for a record that refers to a slow request or transaction that the
// original leader began but the replay did not.
type UnknownTransaction struct {
	Index uint64 // the log index at which the leader began the transaction
	// End is true if the record only ends the transaction, so that ignoring the record loses no statement.
	End bool
}

// Error implements error.
func (e *UnknownTransaction) Error() string {
	return fmt.Sprintf("the cluster began a slow SQL request or a transaction in entry %d, and the replay did not", e.Index)
}

// An Audit detects when the replay of an old log diverges from the original cluster. It collects each
// Guess, and compares the transaction ids that the replay issues with the ids in the log. It is used by the
// applying goroutine. A Scheduler without an Audit trusts its own measurements and ignores unknown ids.
type Audit struct {
	// Excused is the log index up to which one kind of divergence is tolerated. The log may contain a record
	// that ends a background request which the replay never began. That record is no error if the leader
	// began the request at or before Excused.
	Excused uint64
	// Diverged is set once the data is known to differ from the original cluster's data. The verdicts in a schedule
	// then do not decide whether the rest of the schedule runs.
	Diverged bool
	// Ended holds the ids of the transactions that the log completes or aborts. While Diverged is set, it decides
	// whether a slow request takes the write lock.
	Ended map[uint64]bool
	// Unpredicted is true if the outcome of a request has contradicted its verdict while Diverged was set.
	Unpredicted bool

	Requests   uint64 // the number of requests that were classified as quick or slow
	LastRandom uint64 // the log index of the last classified request that drew random numbers
	// LastRiskMS is the time of the last request that may have taken effect in the original cluster but not
	// in the replay. Such a request is either a step of a transaction, or a request that the replay has
	// refused or found slow. LastRiskMS stays 0 as long as the replay cannot have diverged (see mayDiffer).
	LastRiskMS int64
	// mayDiffer is true once the replay may have diverged from the original cluster. That is possible after a
	// Guess, and after a transaction that may have used a temporary view whose cached columns were stale.
	mayDiffer bool

	// The map overrides lists the requests that are forced to count as quick or as slow. Its key is
	// record.Queued.Waiter, which identifies a request.
	overrides map[uint64]sqlite.Override
	guesses   []Guess
	warm      map[uint64]bool // the hashes of the statements that have run in this term

	// These maps detect transactions that the leader began but the replay did not. After each entry, the
	// Audit computes the id that one more transaction in that entry would have received, and sets unused[id]
	// to the entry's index. If the log later refers to that id, the replay has missed a transaction. When
	// a.unused is full, it replaces a.older, and a new map is started.
	unused, older map[uint64]uint64
}

// NewAudit returns an Audit that forces certain requests to count as quick or slow. The map overrides
// identifies each request by its record.Queued.Waiter.
func NewAudit(overrides map[uint64]sqlite.Override) *Audit {
	return &Audit{overrides: overrides, warm: map[uint64]bool{}, unused: map[uint64]uint64{}}
}

// BeginTerm is called before the first entry of each leader.
func (a *Audit) BeginTerm() { clear(a.warm) }

// Guesses returns the latest guesses, oldest first. It omits the requests whose classification was forced by
// an override. It also omits a quick request if the same entry already has a guess for the same SQL text.
func (a *Audit) Guesses() []Guess { return a.guesses }

func (a *Audit) override(r *request) sqlite.Override {
	if a == nil {
		return sqlite.NoOverride
	}
	return a.overrides[r.waiters[0]]
}

// noteReading records that r was classified as quick or slow. It adds a Guess if the original leader may
// have classified r differently.
func (a *Audit) noteReading(c *record.Change, index uint64, r *request, reading sqlite.Reading) {
	if a == nil {
		return
	}
	a.Requests++
	if reading.Random {
		a.LastRandom = index
	}
	overridden := a.override(r) != sqlite.NoOverride
	if !reading.Uncertain && !overridden {
		return
	}
	a.mayDiffer = true
	g := Guess{
		Index: index, Offset: c.Offset - uint64(len(c.Events)), Waiter: r.waiters[0],
		Slow: reading.Slow, statement: r.textHash(),
	}
	g.Cold = !a.warm[g.statement]
	if len(a.warm) == auditStatements {
		clear(a.warm)
	}
	a.warm[g.statement] = true
	repeats := slices.ContainsFunc(a.guesses, func(e Guess) bool { return e.Index == index && e.statement == g.statement })
	if overridden || repeats && !g.Slow {
		return
	}
	if len(a.guesses) == auditGuesses {
		a.guesses = a.guesses[1:]
	}
	a.guesses = append(a.guesses, g)
}

// textHash returns a hash of the SQL text of r. It ignores decoding errors, because r has already run.
func (r *request) textHash() (hash uint64) {
	records, _ := r.statements()
	for _, rec := range records {
		x, _ := record.DecodeSQLExec(rec)
		for _, s := range x.All {
			hash = record.Chain(hash, s.SQL)
		}
	}
	return hash
}

// noteUnused records id, the next transaction id that the entry at index would have issued. It is called
// after that entry.
func (a *Audit) noteUnused(index, id uint64) {
	if len(a.unused) == auditEntries {
		a.older, a.unused = a.unused, map[uint64]uint64{}
	}
	a.unused[id] = index
}

func (a *Audit) noteRisk(c *record.Change) {
	if a != nil && a.mayDiffer {
		a.LastRiskMS = c.Time
	}
}

// unknownSince checks whether id belongs to a transaction that the leader began but the replay did not. It
// returns the index of the entry that began the transaction, or 0 if no such entry is known.
func (a *Audit) unknownSince(id uint64) uint64 {
	if a == nil {
		return 0
	}
	return max(a.unused[id], a.older[id])
}

var mentionsView = regexp.MustCompile(`(?i)\bVIEW\b`)

// checkStep returns an *UnknownTransaction if r is a step of a transaction that the leader began but the
// replay did not.
func (a *Audit) checkStep(c *record.Change, r *request) error {
	if index := a.unknownSince(r.step.Transaction); index != 0 {
		return &UnknownTransaction{Index: index}
	}
	if a != nil && r.step.Transaction != 0 && r.Format < record.FormatScheduled {
		a.mayDiffer = a.mayDiffer || mentionsView.Match(r.step.Data)
		a.noteRisk(c)
	}
	return nil
}

// checkEnd is like checkStep for the id in a record.SQLEnd.
func (a *Audit) checkEnd(id uint64) error {
	if index := a.unknownSince(id); index != 0 && index > a.Excused {
		return &UnknownTransaction{Index: index, End: true}
	}
	return nil
}

// MeteredSince returns the log index at which the request that is running in the background took the write
// lock. It applies only to old logs, in which each node decides for itself whether a request is too slow for
// apply. It returns 0 if no request is running in the background, or if the log records the leader's
// decision.
func (tb *Table) MeteredSince() (index uint64) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if t := tb.holder; t != nil && t.request != nil && t.format == 0 {
		return t.lockedAt
	}
	return 0
}
