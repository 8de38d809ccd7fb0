package fsm

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// setTable is the SQL table whose rows are the statement sets.
const setTable = "kissvdb_statements"

// SetsVersion returns a number that changes when a change of the statement sets becomes visible. It has a meaning only
// within this process. If the sets are a view or a virtual table, changes of the underlying tables do not count.
func (f *FSM) SetsVersion() uint64 { return f.setsVersion.Load() }

// mayChangeSets reports whether one of the events may have changed the rows or the definition of setTable.
func mayChangeSets(events []record.Event) bool {
	isSetTable := func(name string) bool { return strings.EqualFold(name, setTable) }
	for i := range events {
		e := &events[i]
		if e.Type == record.SQLExecuted && (e.Changes == nil || slices.ContainsFunc(e.Changes.Tables, isSetTable)) {
			return true
		}
	}
	return false
}
