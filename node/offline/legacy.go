package offline

import (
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

// maxSuspects limits the probes for each group of guesses.
const maxSuspects = 6

// errGuessed ends a replay that has made a guess before the log was probed.
var errGuessed = errors.New("the replay has guessed whether an SQL request was slow")

// findings is the result of probing a log.
type findings struct {
	overrides map[uint64]sqlite.Override // by waiter
	remaining *contradiction             // what the overrides do not resolve, or nil
	guesses   []sqltx.Guess              // the last guesses before it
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

// reversing returns the overrides, with another that reverses a guess.
func (f *findings) reversing(g sqltx.Guess) map[uint64]sqlite.Override {
	overrides := map[uint64]sqlite.Override{g.Waiter: sqlite.OverrideSlow}
	if g.Slow {
		overrides[g.Waiter] = sqlite.OverrideQuick
	}
	maps.Copy(overrides, f.overrides)
	return overrides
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
	best, err := p.probe(nil)
	for err == nil && best.remaining != nil {
		var better *findings
		if better, err = p.improve(best); better == nil {
			break
		}
		best = better
	}
	r.findings = best
	return err
}

// improve returns the findings after the reversal that gets furthest. It returns nil if no reversal gets further
// than f, or if several get equally far.
func (p *prober) improve(f *findings) (*findings, error) {
	for _, cold := range []bool{true, false} {
		best, ambiguous := f, false
		for _, g := range f.suspects(cold) {
			next, err := p.probe(f.reversing(g))
			switch {
			case err != nil:
				return nil, err
			case next.reach() > best.reach():
				best, ambiguous = next, false
			case next.reach() == best.reach() && best != f:
				ambiguous = true
			}
		}
		if ambiguous {
			f.remaining.cause = fmt.Errorf("%w; the log does not show which SQL request was slow", f.remaining.cause)
			f.remaining.certain = true
			return nil, nil
		}
		if best != f {
			return best, nil
		}
	}
	return nil, nil
}

// probe replays the log once.
func (p *prober) probe(overrides map[uint64]sqlite.Override) (*findings, error) {
	f := &findings{overrides: overrides}
	p.findings = f
	if err := p.openStore(); err != nil {
		return nil, err
	}
	p.probing = true
	log := replay.New(p)
	// The restore itself reports other errors, unless it ends before them.
	f.remaining, _ = errors.AsType[*contradiction](p.explain(log, p.play(log)))
	f.guesses = p.audit.Guesses()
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
	return sqltx.NewAudit(r.findings.overrides)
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
