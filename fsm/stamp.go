package fsm

import (
	"errors"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Disagreement is the cause of an ApplyError if this node has computed other results than the leader that wrote
// the entry. It does not tell which of them is right. The entry is not applied, so the stores can still be read
// and written to a snapshot.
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

// Disagrees reports whether err is caused by a *Disagreement, and the offset of this node at which it was found.
func Disagrees(err error) (offset uint64, found bool) {
	d, found := errors.AsType[*Disagreement](err)
	if !found {
		return 0, false
	}
	return d.Own.Offset, true
}

// AcceptDisagreement lets Apply continue after a *Disagreement, and report no other. It is for a node that has
// halted, and replays what it had applied before its start. It returns the last entry that the SQL database
// contains from that run, before which no snapshot can be taken; 0 = the database is not ahead.
func (f *FSM) AcceptDisagreement() (index uint64) {
	f.writer.lock()
	defer f.writer.unlock()
	if f.intact() {
		f.failed = nil
	}
	f.agreement.waived = true
	return f.view.SQL.ReplayEnd()
}

// CheckStamp compares the stamp in the next entry without applying that entry. Its error is a *Disagreement.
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

// agreement computes the stamps of this node and compares them with the stamps in the log. It is part of the
// replicated state. See docs/decisions/0046-stamps.md.
type agreement struct {
	stamp    record.Stamp // the stamp of the last entry; zero before record.FormatStamps
	verified uint64       // the offset of the last stamp that matched
	waived   bool         // see FSM.AcceptDisagreement; not stored in snapshots
}

// check compares the stamp in an entry with the stamp of this node. current is false if the entry has no stamp
// of the preceding entry, as when the leader changed while the entry was encoded. The hash is cumulative, so the
// next stamp covers what is not compared here.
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

// isNoop reports whether an entry has no other record than record.Noop.
func isNoop(e *record.Entry) bool {
	return len(e.Records) == 1 && record.KindOf(e.Records[0]) == record.KindNoop && len(e.Schedule) == 0
}
