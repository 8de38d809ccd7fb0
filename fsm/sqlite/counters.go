package sqlite

// counters holds what last_insert_rowid(), changes() and total_changes() return. They are zero
// when a record begins, and carry over from one operation of a transaction to the next.
type counters struct{ lastInsertID, changes, totalChanges int64 }

func (c *conn) counters() counters {
	return counters{c.db.LastInsertRowID(), c.db.Changes(), c.db.TotalChanges() - c.changes}
}

func (c *conn) setCounters(to counters) {
	c.db.SetLastInsertRowID(to.lastInsertID)
	c.host.SetChanges(to.changes)
	c.changes = c.db.TotalChanges() - to.totalChanges
}
