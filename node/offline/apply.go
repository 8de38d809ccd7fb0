package offline

import (
	"cmp"
	"errors"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// reached reports whether the store has the requested offset.
func (r *restore) reached() bool { return !r.probing && r.to.Offset != 0 && r.Offset() >= r.to.Offset }

// overshot reports whether the last entry has gone past the requested offset.
func (r *restore) overshot() bool { return r.to.Offset != 0 && r.Offset() > r.to.Offset }

// Apply implements replication.StateMachine. It returns errReached at the restore point.
func (r *restore) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	e, err := record.DecodeEntry(entry) // If decoding fails, the store reports the error below.
	if r.reached() || err == nil && r.to.before(0, e.Time+e.Lag) {
		return nil, r.stopBefore(&e)
	}
	if r.rehearsing && err == nil {
		r.RepeatRehearsal(&e)
	}
	if r.accepted != nil {
		if entry, err = r.accepted.follow(r, index, entry); err != nil {
			return nil, err
		}
	}
	if index == r.cutIndex {
		if r.cutRequests > 0 {
			r.applied = index
			_, err = r.ApplyFirst(r.cutRequests, index, term, entry)
		}
		return nil, cmp.Or(err, errReached)
	}
	results, err := r.applyWhole(index, term, entry)
	if err != nil || !r.overshot() {
		return results, err
	}
	// This entry has gone past the restore point. Count its requests that end at or before that point.
	// RequestOffsets holds the offset before each request, which is also the end of the preceding request.
	for _, end := range r.RequestOffsets()[1:] {
		if end <= r.to.Offset {
			r.cutRequests++
		}
	}
	r.cutIndex = index
	// Continue to the next entry, whose stamp (the leader's checksum) verifies this entry.
	return results, nil
}

// stopBefore ends the replay before next, the first entry after the restore point. It returns errReached,
// or an error if the stamp (the leader's checksum) in next contradicts the replayed state. The stamp is not
// checked if only a snapshot was restored.
func (r *restore) stopBefore(next *record.Entry) error {
	if r.entries == 0 {
		return errReached
	}
	return cmp.Or(r.CheckStamp(next.Stamp), errReached)
}

// applyWhole applies an entry, and compares the result with what the source has recorded.
func (r *restore) applyWhole(index, term uint64, entry []byte) ([][]byte, error) {
	if err := cmp.Or(r.ctx.Err(), r.checkFindings()); err != nil {
		return nil, err
	}
	if term != r.term {
		r.term = term
		r.audit.BeginTerm()
	}
	results, err := r.FSM.Apply(index, term, entry)
	if err != nil {
		return nil, err
	}
	r.entries++
	if r.needsProbing() {
		return nil, errGuessed
	}
	if r.audit.Diverged { // The recorded offsets need not match either.
		return results, nil
	}
	err = r.offsets.advance(r.position())
	r.noteVerified()
	return results, err
}

// endLog is called when the replay has reached the end of the log or a gap in it. It checks that the replay has
// reached the offsets recorded in the backup, and has left no background SQL request unfinished. err is the
// error with which the replay ended.
func (r *restore) endLog(p *replay.Replay, err error) error {
	if r.audit.Diverged || err != nil && !errors.Is(err, archive.ErrGap) {
		return err
	}
	certain, cause := r.offsets.end(r.audit.LastRiskMS)
	if cause == nil {
		cause = r.checkCompleted()
	} else if r.SQLTransactions().MeteredSince() != 0 {
		// The replay has fallen short of an offset that the backup recorded. It is also still running a
		// background SQL request that the log never completes. The missing changes are queued behind that
		// request, so the fault lies with the replay and not with a truncated log.
		certain = true
	}
	switch {
	case cause == nil, r.reached() && r.to.Offset <= r.lastVerified():
	case certain || r.probing:
		return r.contradict(p, cause, certain)
	default:
		r.incomplete = true
		r.cfg.Logger.Warn("the log seems to end during a write, which is not restored", "reason", cause)
	}
	return err
}
