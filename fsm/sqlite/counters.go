package sqlite

import "strings"

// counters holds what last_insert_rowid(), changes() and total_changes() return. They are zero
// when a record begins, and carry over from one operation of a transaction to the next.
type counters struct{ lastInsertID, changes, totalChanges int64 }

func (c *conn) counters() counters {
	return counters{c.db.LastInsertRowID(), c.db.Changes(), c.db.TotalChanges() - c.changes}
}

func (c *conn) setCounters(to counters) {
	c.db.SetLastInsertRowID(to.lastInsertID)
	c.host.setChanges(to.changes)
	c.changes = c.db.TotalChanges() - to.totalChanges
}

// ReadsCounters reports whether a statement calls last_insert_rowid(), changes() or
// total_changes().
func ReadsCounters(sql string) bool {
	l := lexer{text: sql}
	for kind, word := l.next(); kind != tokenEnd; kind, word = l.next() {
		switch strings.ToLower(word) {
		case "last_insert_rowid", "changes", "total_changes":
			if l.accept("(", ")") {
				return true
			}
		}
	}
	return false
}
