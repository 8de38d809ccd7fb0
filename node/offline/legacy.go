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

// This file is needed only for logs from before record.FormatScheduled. They do not record whether an SQL request
// was quick or slow, and the meter of a replay may guess otherwise than the leader's. The later log shows a wrong
// guess: it completes a request that is not running, never completes a running request, or has other offsets.
//
// A restore therefore stops at its first guess, and probes the log: it replays it, and after a contradiction
// replays it again with one recent guess reversed. It keeps the reversal that gets furthest. A log without a
// contradiction is applied as the meter says.
//
// Sometimes the log shows that a request was slow, but not which one. The requests run in the same order either way,
// so the restore goes on with a warning, unless they have drawn random numbers, which would all differ.

// maxSuspects limits the probes for each group of guesses.
const maxSuspects = 6

// errGuessed ends a replay that has made a guess before the log was probed.
var errGuessed = errors.New("the replay has guessed whether an SQL request was slow")

// corrections are what a replay does otherwise than its meter says.
type corrections struct {
	overrides map[uint64]sqlite.Override // by waiter
	excused   uint64                     // see sqltx.Audit.Excused
	doubts    []uint64                   // the offsets after which the log does not show which request was slow
}

// findings is the result of probing a log.
type findings struct {
	corrections
	remaining  *contradiction // what the corrections do not resolve, or nil
	guesses    []sqltx.Guess  // the last guesses before it
	stuckAt    uint64         // the number of the slow request that the log never completes, or 0
	lastRandom uint64         // see sqltx.Audit.LastRandom
}

// compare orders findings by how far their replays have got.
func (f *findings) compare(other *findings) int {
	if f.reach() == other.reach() && f.stuckAt != 0 && other.stuckAt != 0 {
		return cmp.Compare(f.stuckAt, other.stuckAt)
	}
	return cmp.Compare(f.reach(), other.reach())
}

// reach returns the first entry that the replay has got wrong.
func (f *findings) reach() uint64 {
	if f.remaining == nil {
		return math.MaxUint64
	}
	return f.remaining.index
}

// suspects returns the cold or the other guesses that may have caused the contradiction, the latest first.
func (f *findings) suspects(cold bool) (list []sqltx.Guess) {
	for _, g := range slices.Backward(f.guesses) {
		if g.Cold == cold && g.Index <= f.reach() && len(list) < maxSuspects {
			list = append(list, g)
		}
	}
	return list
}

// reversing returns the corrections with another that reverses a guess.
func (c corrections) reversing(g sqltx.Guess) corrections {
	overrides := map[uint64]sqlite.Override{g.Waiter: sqlite.OverrideSlow}
	if g.Slow {
		overrides[g.Waiter] = sqlite.OverrideQuick
	}
	maps.Copy(overrides, c.overrides)
	c.overrides = overrides
	return c
}

// doubt returns the offset before the requests of which the log shows only that one was slow. ok is false if the
// contradiction is of another kind, or if the choice would change random numbers.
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

// A prober is a state machine that applies a log until a position after the restore point is verified.
type prober struct {
	*restore
	until RestorePoint
	play  func(*replay.Replay) error
}

// settleGuesses probes the log that play replays, and sets r.findings.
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

// improve returns findings that get further than f, or nil if there are none.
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

// bestReversal returns the findings after the reversal that gets furthest, or nil if none gets further than f. If
// several get equally far, it chooses the earliest request, because the requests behind it can still be slow later.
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

// probe replays the log once.
func (p *prober) probe(c corrections) (*findings, error) {
	f := &findings{corrections: c}
	p.findings = f
	if err := p.openStore(); err != nil {
		return nil, err
	}
	p.probing = true
	log := replay.New(p)
	// The restore itself reports other errors, unless it ends before them.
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

// newAudit returns the audit for the next replay.
func (r *restore) newAudit() *sqltx.Audit {
	if r.findings == nil {
		return sqltx.NewAudit(nil)
	}
	audit := sqltx.NewAudit(r.findings.overrides)
	audit.Excused = r.findings.excused
	return audit
}

// needsProbing reports whether the replay has done something that only the later log can confirm.
func (r *restore) needsProbing() bool {
	stopsEarly := r.to.given() && r.audit.LastRiskMS != 0
	return r.findings == nil && (stopsEarly || len(r.audit.Guesses()) > 0)
}

// checkFindings returns the contradiction that probing has left, if the next entry is not verified.
func (r *restore) checkFindings() error {
	if f := r.findings; f != nil && f.remaining != nil && f.remaining.certain && r.Offset() >= f.remaining.verified {
		return f.remaining
	}
	return nil
}

// checkCompleted returns an error if the log has ended during a slow request, and no recorded position confirms that.
// Either the request was quick on the leader, or the leader has stopped before it could complete the request.
func (r *restore) checkCompleted() error {
	index := r.SQLTransactions().MeteredSince()
	if index == 0 || r.offsets.verified == r.offsets.at {
		return nil
	}
	return fmt.Errorf("the log does not complete the slow SQL request of entry %d", index)
}

// locate sets the entry at which a contradiction began, if the SQL transactions show it.
func (r *restore) locate(c *contradiction) {
	if unknown, ok := errors.AsType[*sqltx.UnknownTransaction](c.cause); ok {
		c.index = unknown.Index
		// The log has agreed with all transactions before, so only the recent guesses are in doubt.
		if guesses := r.audit.Guesses(); len(guesses) > 0 && guesses[0].Index <= c.index {
			c.verified = max(c.verified, guesses[0].Offset)
		}
	}
	if since := r.SQLTransactions().MeteredSince(); since != 0 {
		c.index = min(c.index, since)
	}
}
