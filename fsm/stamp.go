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
	Leader   record.Stamp // the stamp in the entry
	Own      record.Stamp // the stamp of this node at the same index
	Verified uint64       // the offset of the last stamp that matched, or 0 if none has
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

// AcceptDisagreement lets Apply continue after a *Disagreement, and turns off further stamp checks. A
// halted node uses it to replay the entries that it had applied before it restarted.
//
// If the SQL database is ahead of the replay, the result is the index of the last entry that the database
// contains, and no snapshot can be taken until the replay reaches that index. Otherwise the result is 0.
func (f *FSM) AcceptDisagreement() (index uint64) {
	f.writer.lock()
	defer f.writer.unlock()
	if f.intact() {
		f.failed = nil
	}
	f.agreement.waived = true
	return f.view.SQL.ReplayEnd()
}

// CheckStamp compares leader, the stamp in the next entry, with this node's stamp, without applying that
// entry. It returns a *Disagreement if they differ.
func (f *FSM) CheckStamp(leader record.Stamp) error {
	f.writer.lock()
	defer f.writer.unlock()
	_, err := f.agreement.check(leader)
	return err
}

// Verified returns the offset of the last stamp that matched, or 0 if none has.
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
	verified uint64       // the offset of the last stamp that matched
	waived   bool         // set by FSM.AcceptDisagreement; not stored in snapshots
}

// check compares leader, the stamp in an entry, with this node's stamp. current is false if the leader's
// stamp is missing or describes an entry before the preceding entry, as when leadership changed while the
// entry was being encoded. Skipping such a stamp is safe, because the hash is cumulative.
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
