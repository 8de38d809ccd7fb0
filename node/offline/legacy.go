package offline

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// This file is needed only for logs from before record.FormatScheduled. Such logs do not record whether an SQL
// request was quick (run within its entry) or slow (run in the background and completed by a later entry). A
// replay has to guess this from the number of steps that SQLite's virtual machine takes for the request, and may
// decide differently than the leader did. The later log reveals a wrong guess: it completes a request that is
// not running, never completes a running request, or has different offsets.
//
// A restore therefore stops at its first guess and probes the log with trial replays. After a
// contradiction, it replays the log again with one recent guess reversed, and keeps the reversal that gets
// furthest. If there is no contradiction, all guesses stand.
//
// Sometimes the log shows that some request was slow, but not which request. The requests run in the same
// order either way, so the restore continues with a warning. It fails if the requests used random numbers,
// because these would all differ.

// maxSuspects limits how many guesses findings.suspects returns as possible causes of a mismatch with the log.
// Testing each of these guesses costs one trial replay.
const maxSuspects = 6

// errGuessed aborts a replay that had to guess whether an SQL request was slow, so that trial replays can
// check the guesses first.
var errGuessed = errors.New("the replay has guessed whether an SQL request was slow")

// corrections override a replay's guesses about which SQL requests were slow.
type corrections struct {
	// overrides maps the id of a request (its record.Header.Waiter) to the decision to use for it.
	overrides map[uint64]sqlite.Override
	// excused is a log index up to which one kind of mismatch is tolerated: the log may complete a slow request
	// that the replay does not know as slow, if that request began at or before this index.
	excused uint64
	// doubts lists the offsets after which the log does not show which request was slow.
	doubts []uint64
}

// findings is the result of one trial replay of a log.
type findings struct {
	corrections
	remaining *contradiction // the contradiction that remains despite the corrections, or nil
	guesses   []sqltx.Guess  // the most recent guesses before the contradiction
	// stuckAt is the sequence number (see sqltx.Audit.Requests) of the request that the replay guessed to be
	// slow but that the log never completes. It is zero if there is no such request.
	stuckAt uint64
	// lastRandom is the index of the last entry in which an SQL request used random numbers.
	lastRandom uint64
}

// compare orders findings by how far their replays have got.
func (f *findings) compare(other *findings) int {
	if f.reach() == other.reach() && f.stuckAt != 0 && other.stuckAt != 0 {
		return cmp.Compare(f.stuckAt, other.stuckAt)
	}
	return cmp.Compare(f.reach(), other.reach())
}

// reach returns the index of the first entry that the replay got wrong, or math.MaxUint64 if there is none.
func (f *findings) reach() uint64 {
	if f.remaining == nil {
		return math.MaxUint64
	}
	return f.remaining.index
}

// suspects returns the guesses that may have caused the contradiction, latest first. If cold is true, it
// returns only guesses about the first execution of a statement, and otherwise only guesses about later
// executions.
func (f *findings) suspects(cold bool) (list []sqltx.Guess) {
	for _, g := range slices.Backward(f.guesses) {
		if g.Cold == cold && g.Index <= f.reach() && len(list) < maxSuspects {
			list = append(list, g)
		}
	}
	return list
}

// reversing returns a copy of c with an additional override that reverses g.
func (c corrections) reversing(g sqltx.Guess) corrections {
	overrides := map[uint64]sqlite.Override{g.Waiter: sqlite.OverrideSlow}
	if g.Slow {
		overrides[g.Waiter] = sqlite.OverrideQuick
	}
	maps.Copy(overrides, c.overrides)
	c.overrides = overrides
	return c
}

// doubt handles a contradiction in which the log shows that some request was slow, but not which request.
// It returns the offset before the requests in question. ok is false for other kinds of contradiction, and
// if the choice would change the random numbers that SQL has used.
func (f *findings) doubt() (offset uint64, ok bool) {
	unknown, ok := errors.AsType[*sqltx.UnknownTransaction](f.remaining.cause)
	if !ok || !unknown.End {
		return 0, false
	}
	for _, g := range slices.Backward(f.guesses) {
		if g.Index <= f.reach() {
			return g.Offset, f.lastRandom < g.Index && f.reach() > f.excused
		}
	}
	return 0, false
}

// A prober is the state machine for trial replays, which test the guesses about which SQL requests were slow. It
// applies the log past the restore point, up to the first recorded offset and time that the replay matches.
type prober struct {
	*restore
	until RestorePoint
	play  func(*replay.Replay) error
}

// settleGuesses calls play for trial replays to find out which SQL requests were slow, and stores the best
// result in r.findings.
func (r *restore) settleGuesses(until RestorePoint, play func(*replay.Replay) error) error {
	p := &prober{restore: r, until: until, play: play}
	best, err := p.probe(corrections{})
	for err == nil && best.remaining != nil {
		var better *findings
		if better, err = p.improve(best); better == nil {
			break
		}
		best = better
	}
	r.findings = best
	if err == nil && len(best.doubts) > 0 {
		r.cfg.Logger.Warn("the log does not show which SQL requests were slow: they are restored in their order, "+
			"but may store slightly different times", "after_offsets", slices.Compact(best.doubts))
	}
	return err
}

// improve looks for corrections with which the replay gets further than it did for f. It returns nil if
// there are none.
func (p *prober) improve(f *findings) (*findings, error) {
	best, unique, err := p.bestReversal(f)
	if err != nil || unique {
		return best, err
	}
	offset, tolerable := f.doubt()
	switch {
	case !tolerable && best != nil:
		f.remaining.cause = fmt.Errorf("%w; the log does not show which SQL request was slow", f.remaining.cause)
		f.remaining.certain = true
		return nil, nil
	case !tolerable:
		return nil, nil
	case best == nil:
		lenient := f.corrections
		lenient.excused = f.reach()
		if best, err = p.probe(lenient); err != nil {
			return nil, err
		}
	}
	best.doubts = append(best.doubts, offset)
	return best, nil
}

// bestReversal replays the log once for each suspect guess in f, with that guess reversed. It returns the
// findings of the replay that gets furthest, or nil if none gets further than f. In a tie, unique is false and
// the earliest request wins, because a later round of trial replays can still mark the requests that follow it
// as slow.
func (p *prober) bestReversal(f *findings) (best *findings, unique bool, err error) {
	for _, cold := range []bool{true, false} {
		for _, g := range f.suspects(cold) {
			next, err := p.probe(f.reversing(g))
			switch {
			case err != nil:
				return nil, false, err
			case next.compare(f) <= 0:
			case best == nil || next.compare(best) > 0:
				best, unique = next, true
			case next.compare(best) == 0:
				best, unique = next, false
			}
		}
		if best != nil {
			break
		}
	}
	return best, unique, nil
}

// probe runs one trial replay with the corrections c.
func (p *prober) probe(c corrections) (*findings, error) {
	f := &findings{corrections: c}
	p.findings = f
	if err := p.openStore(); err != nil {
		return nil, err
	}
	p.probing = true
	log := replay.New(p)
	// Only contradictions matter here. The final replay reports any other error, if it gets that far.
	f.remaining, _ = errors.AsType[*contradiction](p.explain(log, p.play(log)))
	f.guesses, f.lastRandom = p.audit.Guesses(), p.audit.LastRandom
	if p.SQLTransactions().MeteredSince() == f.reach() {
		f.stuckAt = p.audit.Requests
	}
	return f, errors.Join(p.ctx.Err(), p.Close())
}

// Apply implements replication.StateMachine.
func (p *prober) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	if verified := p.offsets.verified; p.until.before(verified.offset, verified.timeMS) && p.entries > 0 {
		return nil, errReached
	}
	return p.applyWhole(index, term, entry)
}

// newAudit returns the sqltx.Audit for the next replay. The audit records the replay's guesses about which SQL
// requests were slow, and applies the corrections that trial replays have found so far.
func (r *restore) newAudit() *sqltx.Audit {
	if r.findings == nil {
		return sqltx.NewAudit(nil)
	}
	audit := sqltx.NewAudit(r.findings.overrides)
	audit.Excused = r.findings.excused
	return audit
}

// needsProbing reports whether the replay has made a decision about SQL that trial replays of the later log
// have yet to confirm.
func (r *restore) needsProbing() bool {
	stopsEarly := r.to.given() && r.audit.LastRiskMS != 0
	return r.findings == nil && (stopsEarly || len(r.audit.Guesses()) > 0)
}

// checkFindings returns the contradiction that the trial replays could not resolve, once the restore has
// reached the last verified offset.
func (r *restore) checkFindings() error {
	if f := r.findings; f != nil && f.remaining != nil && f.remaining.certain && r.Offset() >= f.remaining.verified {
		return f.remaining
	}
	return nil
}

// checkCompleted returns an error if the log ends while a slow SQL request is running, unless the replay's
// current offset and time match a position recorded in the backup. The error has two possible causes: the leader
// ran the request as a quick request, so the replay guessed wrong, or the leader stopped before it could
// complete the request.
func (r *restore) checkCompleted() error {
	index := r.SQLTransactions().MeteredSince()
	if index == 0 || r.offsets.verified == r.offsets.at {
		return nil
	}
	return fmt.Errorf("the log does not complete the slow SQL request of entry %d", index)
}

// locate uses the state of the SQL transactions to narrow down the entry at which the contradiction c
// began.
func (r *restore) locate(c *contradiction) {
	if unknown, ok := errors.AsType[*sqltx.UnknownTransaction](c.cause); ok {
		c.index = unknown.Index
		// All earlier transactions matched the log, so only the recent guesses are in doubt.
		if guesses := r.audit.Guesses(); len(guesses) > 0 && guesses[0].Index <= c.index {
			c.verified = max(c.verified, guesses[0].Offset)
		}
	}
	if since := r.SQLTransactions().MeteredSince(); since != 0 {
		c.index = min(c.index, since)
	}
}
