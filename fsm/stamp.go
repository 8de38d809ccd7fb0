package fsm

import (
	"errors"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Disagreement is the cause of an ApplyError if this node's results differ from the results of the leader
// that wrote the entry. It does not tell which node is right. The entry is not applied, so the stores can
// still be read and written to a snapshot.
type Disagreement struct {
	Leader   record.Stamp // the leader's hash of its results, taken from the log entry
	Own      record.Stamp // this node's hash of its results at the same log index
	Verified uint64       // the last offset at which this node's results matched the leader's, or 0
}

// Error implements error.
func (d *Disagreement) Error() string {
	return fmt.Sprintf("the data differs from the leader's after entry %d: "+
		"the leader had offset %d and hash %016x, and this copy has offset %d and hash %016x",
		d.Own.Index, d.Leader.Offset, d.Leader.Hash, d.Own.Offset, d.Own.Hash)
}

// Disagrees reports whether err is caused by a *Disagreement. If so, it also returns this node's offset at
// the time of the disagreement.
func Disagrees(err error) (offset uint64, found bool) {
	d, found := errors.AsType[*Disagreement](err)
	if !found {
		return 0, false
	}
	return d.Own.Offset, true
}

// AcceptDisagreement lets Apply continue after a *Disagreement, and stops comparing this node's results
// with the leader's. A node that has halted because of a disagreement uses it after a restart, to replay
// the entries that it had already applied.
//
// If the SQL database file contains entries that the replay has not reached, the result is the index of the
// last such entry, and no snapshot can be taken until the replay reaches it. Otherwise the result is 0.
func (f *FSM) AcceptDisagreement() (index uint64) {
	f.writer.lock()
	defer f.writer.unlock()
	if f.intact() {
		f.failed = nil
	}
	f.agreement.waived = true
	return f.db.ReplayEnd()
}

// CheckStamp compares this node's results with the leader's, given the stamp (the leader's hash of its
// results) in the next entry. It does not apply that entry. It returns a *Disagreement if the results
// differ.
func (f *FSM) CheckStamp(leader record.Stamp) error {
	f.writer.lock()
	defer f.writer.unlock()
	_, err := f.agreement.check(leader)
	return err
}

// Verified returns the last offset at which this node's results are known to have matched the leader's, or
// 0 if there is none.
func (f *FSM) Verified() uint64 {
	f.writer.lock()
	defer f.writer.unlock()
	return f.agreement.verified
}

// agreement computes this node's stamps and compares them with the leader's stamps in the log. A stamp is
// the log index, the offset and a running hash of all results after an entry. agreement is part of the
// replicated state. See docs/decisions/0046-stamps.md.
type agreement struct {
	stamp    record.Stamp // the stamp of the last entry; zero before record.FormatStamps
	verified uint64       // the last offset at which this node's results matched the leader's
	waived   bool         // set by FSM.AcceptDisagreement; not stored in snapshots
}

// check compares the leader's stamp, taken from a new entry, with this node's stamp. It skips the
// comparison and returns false if the leader's stamp is missing or is older than this node's. A stamp can
// be older if leadership changed while the entry was being encoded. Skipping is safe, because the hash is
// cumulative, so a later stamp reveals any difference.
func (a *agreement) check(leader record.Stamp) (current bool, err error) {
	if leader.Index == 0 || leader.Index < a.stamp.Index {
		return false, nil
	}
	if a.waived {
		return true, nil
	}
	if leader != a.stamp {
		return false, &Disagreement{Leader: leader, Own: a.stamp, Verified: a.verified}
	}
	a.verified = leader.Offset
	return true, nil
}

// extend computes the stamp of the entry at index. eventChain is the hash of all events up to that entry.
func (a *agreement) extend(index uint64, c *record.Change, eventChain uint64) {
	var buf [32]byte
	summary := record.AppendUint(buf[:0], eventChain)
	summary = record.AppendUint(summary, c.Digest())
	a.stamp = record.Stamp{Index: index, Offset: c.Offset, Hash: record.Chain(a.stamp.Hash, summary)}
}

// isNoop reports whether e consists of a single record.Noop and has no schedule.
func isNoop(e *record.Entry) bool {
	return len(e.Records) == 1 && record.KindOf(e.Records[0]) == record.KindNoop && len(e.Schedule) == 0
}
