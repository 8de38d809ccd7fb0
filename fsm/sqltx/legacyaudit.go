package sqltx

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// This file is needed only for restores of logs from before record.FormatScheduled.

// Limits of what an Audit remembers.
const (
	auditGuesses    = 64
	auditStatements = 4096
	auditEntries    = 1 << 16
)

// A Guess is a decision between quick and slow that the leader may have made the other way. See sqlite.Reading.
type Guess struct {
	Index  uint64 // the entry in which the request ran
	Offset uint64 // the offset before that entry
	Waiter uint64 // identifies the request
	Slow   bool
	// Cold is set for the first run of a statement in this replay or under this leader. The connection of only one
	// of the two may then have had operands of an earlier run.
	Cold bool

	statement uint64 // a hash of its SQL without the parameters
}

// UnknownTransaction is the error for a record that names a slow request or a transaction which the leader has
// begun, and the replay has not.
type UnknownTransaction struct {
	Index uint64 // the entry in which the leader began it
	End   bool   // the record only ends it, so the replay loses no statement by ignoring the record
}

// Error implements error.
func (e *UnknownTransaction) Error() string {
	return fmt.Sprintf("the cluster began a slow SQL request or a transaction in entry %d, and the replay did not", e.Index)
}

// An Audit lists the guesses of a replay, and compares its transactions with the ids in the log. It is used by the
// applying goroutine. A Scheduler without an Audit follows its meter and ignores unknown ids.
type Audit struct {
	// Excused is the last entry whose unknown slow requests are tolerated.
	Excused uint64

	Requests   uint64 // how many requests the meter has decided
	LastRandom uint64 // the last entry in which one of them drew random numbers
	// LastRiskMS is the time of the last request that may have had an effect only in the cluster: a step of a
	// transaction, or a request that the replay has refused or found slow. It stays 0 until mayDiffer is set.
	LastRiskMS int64
	mayDiffer  bool // the replay has guessed, or a transaction may have had a stale temporary view

	overrides map[uint64]sqlite.Override // by waiter
	guesses   []Guess
	warm      map[uint64]bool // by Guess.statement

	// unused maps the first id that a recent entry has not issued to its index. When it is full, it becomes older.
	unused, older map[uint64]uint64
}

// NewAudit returns an Audit that overrides the meter for the requests with the given waiters.
func NewAudit(overrides map[uint64]sqlite.Override) *Audit {
	return &Audit{overrides: overrides, warm: map[uint64]bool{}, unused: map[uint64]uint64{}}
}

// BeginTerm is called before the first entry of each leader.
func (a *Audit) BeginTerm() { clear(a.warm) }

// Guesses returns the latest guesses, the oldest first. It omits overridden requests, and quick requests that
// repeat a statement within an entry.
func (a *Audit) Guesses() []Guess { return a.guesses }

func (a *Audit) override(r *request) sqlite.Override {
	if a == nil {
		return sqlite.NoOverride
	}
	return a.overrides[r.waiters[0]]
}

// noteReading is called after a metered request.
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

// textHash returns Guess.statement for a request that has run, and so can be decoded.
func (r *request) textHash() (hash uint64) {
	records, _ := r.statements()
	for _, rec := range records {
		x, _ := record.DecodeSQLExec(rec)
		for i := range x.Statements {
			hash = record.Chain(hash, x.Statements[i].SQL)
		}
	}
	return hash
}

// noteUnused is called after an entry, with the id that one more transaction would have got.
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

// unknownSince returns the entry in which only the leader has issued an id, or 0.
func (a *Audit) unknownSince(id uint64) uint64 {
	if a == nil {
		return 0
	}
	return max(a.unused[id], a.older[id])
}

var mentionsView = regexp.MustCompile(`(?i)\bVIEW\b`)

// checkStep returns an *UnknownTransaction for a step of a transaction that only the leader has begun.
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

// MeteredSince returns the entry in which the meter gave the lock to the slow request that holds it, or 0.
func (tb *Table) MeteredSince() (index uint64) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if t := tb.holder; t != nil && t.request != nil && t.format == 0 {
		return t.lockedAt
	}
	return 0
}
