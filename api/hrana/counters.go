package hrana

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The nodes keep the values of last_insert_rowid() and changes() only until the end of the transaction that has set
// them, and begin each transaction with zeros. A stream cannot tell whether such a zero is right, because
// @libsql/client presents a new stream for each call as one connection. So a statement may read a counter only if it
// asks about its own transaction.

var errCounters = refuse("last_insert_rowid() needs an earlier INSERT in its own transaction, changes() an earlier " +
	"write, and total_changes() a transaction: use a transaction, RETURNING, or the result of the write")

// afterWrite holds the counters that may be read after any write of the same transaction.
const afterWrite = syntax.Changes | syntax.TotalChanges

// counters returns the counters that the next statement may read.
func (st *state) counters() syntax.Counters {
	switch {
	case st.Tx.Wrote && st.CountersLost == nil:
		return afterWrite | syntax.LastInsertRowID
	case st.Tx.Wrote:
		return afterWrite
	case st.Tx.ID != "" && st.CountersLost == nil:
		return syntax.TotalChanges // A program subtracts this value from a later one.
	}
	return 0
}

// noteCounters records the counters that are set after a write. Outside a transaction, none of them lasts.
func (st *state) noteCounters(set syntax.Counters) {
	st.Tx.Wrote = st.Tx.ID != ""
	switch {
	case !st.Tx.Wrote:
		st.CountersLost = new(true)
	case set&syntax.LastInsertRowID == 0:
		st.CountersLost = new(false)
	default:
		st.CountersLost = nil
	}
}

// insertedRowID returns the last rowid for the result of a write, or nil if the write has inserted no row. Clients then keep
// the rowid of an earlier insert, as SQLite does.
func insertedRowID(st *statement, done *record.SQLResult) *int64 {
	if st.Sets&syntax.LastInsertRowID == 0 {
		return nil
	}
	// A zero is a rowid only if the statement has certainly inserted a row. An upsert may have updated the row instead.
	if done.LastInsertID == 0 && (done.RowsAffected == 0 || syntax.IsUpsert(string(st.SQL))) {
		return nil
	}
	return &done.LastInsertID
}

// checkCounters returns the counters that are set after the statements have run in one transaction. It fails if one of
// the statements reads a counter too early.
func (st *state) checkCounters(statements ...*statement) (syntax.Counters, error) {
	set := st.counters()
	for i, next := range statements {
		reads := next.Reads
		if next.Verb == syntax.VerbRead && reads&syntax.Changes != 0 {
			reads &^= syntax.LastInsertRowID // A query of both counters asks about the last write, whatever its kind.
		}
		if reads&^set != 0 {
			return 0, fault.InOperation(errCounters, i)
		}
		set |= afterWrite | next.Sets
	}
	return set, nil
}
