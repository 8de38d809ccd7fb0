package hrana

import (
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The nodes keep the values of last_insert_rowid() and changes() only until the end of the transaction that has set
// them, and begin each transaction with zeros. A stream cannot tell whether such a zero is right, because
// @libsql/client presents a new stream for each call as one connection. So a statement may read a counter only after a
// statement of its own transaction has set it.

var errCounters = refuse("last_insert_rowid() needs an earlier INSERT in its own transaction, and changes() an " +
	"earlier INSERT, UPDATE or DELETE: use a transaction, RETURNING, or the result of the write")

// counters returns the counters that the open transaction has set.
func (st *state) counters() syntax.Counters {
	switch {
	case !st.Tx.SetsChanges:
		return 0
	case st.LacksRowID:
		return syntax.Changes
	}
	return syntax.Changes | syntax.LastInsertRowID
}

// noteCounters records the counters that are set after a write. Outside a transaction, none of them lasts.
func (st *state) noteCounters(set syntax.Counters) {
	st.Tx.SetsChanges = st.Tx.ID != "" && set != 0
	st.LacksRowID = !st.Tx.SetsChanges || set&syntax.LastInsertRowID == 0
}

// checkCounters returns the counters that are set after the statements have run in one transaction. It fails if one of
// the statements reads a counter too early.
func (st *state) checkCounters(statements ...*statement) (syntax.Counters, error) {
	set := st.counters()
	for i, next := range statements {
		if next.Reads&^set != 0 {
			return 0, fault.InOperation(errCounters, i)
		}
		set |= next.Sets
	}
	return set, nil
}
