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

// errGuessed aborts a replay that had to guess whether an SQL request was slow, that is, ran in the background.
// The restore then tests the guesses with trial replays before it starts over.
var errGuessed = errors.New("the replay has guessed whether an SQL request was slow")

// corrections holds the adjustments that make a replay agree with the log. They override the replay's guesses
// about which SQL requests were slow (ran in the background).
type corrections struct {
	// overrides maps the id of a request (its record.Header.Waiter) to the decision to use for it.
	overrides map[uint64]sqlite.Override
	// excused is a log index. Normally it is an error if the log completes a background SQL request that the
	// replay did not run in the background. That error is ignored for requests that began at or before this
	// index.
	excused uint64
	// doubts lists the places where the log shows that one of several SQL requests ran in the background, but
	// not which one. Each element is the offset before these requests.
	doubts []uint64
}

// findings is the result of one trial replay of a log.
type findings struct {
	corrections
	remaining *contradiction // the contradiction that remains despite the corrections, or nil
	guesses   []sqltx.Guess  // the last guesses about which SQL requests were slow, before the replay ended
	// stuckAt is the sequence number (see sqltx.Audit.Requests) of the request that the replay guessed to be
	// slow but that the log never completes. It is zero if there is no such request.
	stuckAt uint64
	// lastRandom is the index of the last entry in which an SQL request used random numbers.
	lastRandom uint64
}

// compare returns a positive number if f's replay got further through the log than the other replay before it
// went wrong, a negative number if it got less far, and zero for a tie.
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

// suspects returns the guesses that may have made the replay contradict the log, latest first. If cold is true,
// it considers only the first execution of each SQL statement. Otherwise it considers only repeated executions.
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

// doubt reports whether the restore can tolerate f.remaining, the replay's mismatch with the log. A mismatch is
// tolerable if the log shows that some SQL request ran in the background, but not which request. It is not
// tolerable if picking the wrong request would change the random numbers that SQL has used. doubt also returns
// the offset before the requests in question.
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

// A prober is the state machine for trial replays, which test the guesses about which SQL requests were slow
// (ran in the background). A wrong guess shows only later in the log, so a prober continues past the restore
// point. It stops once its offset and time match a later position that the backup has recorded.
type prober struct {
	*restore
	until RestorePoint
	play  func(*replay.Replay) error
}

// settleGuesses runs trial replays to find out which SQL requests were slow (ran in the background), and stores
// the best result in r.findings. The callback performs one replay.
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

// improve takes the findings f of a trial replay that contradicted the log, and tries further corrections. It
// returns the findings of a replay that gets further through the log, or nil if no correction helps.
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

// bestReversal tests the guesses that f.suspects returns. For each guess, it replays the log with the opposite
// decision about whether that SQL request was slow. It returns the findings of the replay that gets furthest, or
// nil if no replay gets further than f.
//
// If several replays get equally far, unique is false, and the replay that reversed the earliest request is
// chosen. A later round of trial replays can still mark the subsequent requests as slow.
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
// requests were slow (ran in the background), and applies the corrections that trial replays have found so far.
func (r *restore) newAudit() *sqltx.Audit {
	if r.findings == nil {
		return sqltx.NewAudit(nil)
	}
	audit := sqltx.NewAudit(r.findings.overrides)
	audit.Excused = r.findings.excused
	return audit
}

// needsProbing reports whether trial replays are needed and have not run yet. They are needed if the replay has
// guessed whether an SQL request ran in the background. They are also needed if the replay may have lost the
// changes of an SQL request and stops at a restore point, because only the later log can reveal the loss.
func (r *restore) needsProbing() bool {
	stopsEarly := r.to.given() && r.audit.LastRiskMS != 0
	return r.findings == nil && (stopsEarly || len(r.audit.Guesses()) > 0)
}

// checkFindings keeps the restore from applying entries that may give wrong results. If the trial replays have
// left a definite mismatch with the log, checkFindings returns it as an error as soon as the restore reaches the
// last offset that is known to be correct.
func (r *restore) checkFindings() error {
	if r.accepted != nil {
		return nil
	}
	if f := r.findings; f != nil && f.remaining != nil && f.remaining.certain && r.Offset() >= f.remaining.verified {
		return f.remaining
	}
	return nil
}

// checkCompleted returns an error if the log ends while the replay is still running an SQL request in the
// background. There are two possible causes. Either the replay guessed wrong and the leader did not run the
// request in the background, or the leader stopped before it could complete the request. No error is returned if
// the replay's current offset and time match a position recorded in the backup.
func (r *restore) checkCompleted() error {
	index := r.SQLTransactions().MeteredSince()
	if index == 0 || r.offsets.verified == r.offsets.at {
		return nil
	}
	return fmt.Errorf("the log does not complete the slow SQL request of entry %d", index)
}

// locate narrows down the log entry at which the replay began to differ from the original cluster, and updates
// c. It uses the indexes at which the SQL transactions involved began.
func (r *restore) locate(c *contradiction) {
	if unknown, ok := errors.AsType[*sqltx.UnknownTransaction](c.cause); ok {
		c.index = unknown.Index
		// This is the first transaction that does not match the log. Only the recent guesses, which the audit
		// still holds, can be wrong, so everything before them counts as verified.
		if guesses := r.audit.Guesses(); len(guesses) > 0 && guesses[0].Index <= c.index {
			c.verified = max(c.verified, guesses[0].Offset)
		}
	}
	if since := r.SQLTransactions().MeteredSince(); since != 0 {
		c.index = min(c.index, since)
	}
}
