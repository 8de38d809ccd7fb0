package syntax

// Counters is a set of the values that a connection to SQLite keeps about its earlier writes.
type Counters uint8

const (
	// Changes stands for the value of changes().
	Changes Counters = 1 << iota
	// TotalChanges stands for the value of total_changes().
	TotalChanges
	// LastInsertRowID stands for the value of last_insert_rowid().
	LastInsertRowID
)

// countersSet returns the counters that an INSERT, REPLACE, UPDATE or DELETE sets, and none for other verbs.
func countersSet(verb string) Counters {
	switch FoldName(verb) {
	case "insert", "replace":
		return Changes | TotalChanges | LastInsertRowID
	case "update", "delete":
		return Changes | TotalChanges
	}
	return 0
}

// countersRead returns the counters of earlier statements that the text of sql reads. The statement itself sets own.
func countersRead(sql string, own Counters) (read Counters) {
	var settled Counters
	l := lexer{text: sql}
	for kind, token := l.next(); kind != tokenEnd; kind, token = l.next() {
		var counter Counters
		switch name := FoldName(Unquoted(token)); {
		case name == "update" && kind == tokenWord:
			own &^= LastInsertRowID // An upsert may update a row instead of inserting it.
		case name == "returning" && kind == tokenWord:
			settled = own & LastInsertRowID // The clause is evaluated after each row has been inserted.
		case name == "last_insert_rowid":
			counter = LastInsertRowID
		case name == "changes":
			counter = Changes
		case name == "total_changes":
			counter = TotalChanges
		}
		if counter != 0 && (l.accept("(", ")") || l.accept("(", "*", ")")) {
			read |= counter &^ settled
		}
	}
	return read
}

// createsTableFromQuery reports whether sql is CREATE TABLE ... AS, the only definition that evaluates its
// expressions at once.
func createsTableFromQuery(sql string) bool {
	l := lexer{text: sql}
	if !l.accept("CREATE") {
		return false
	}
	_ = l.accept("TEMP") || l.accept("TEMPORARY")
	if !l.accept("TABLE") {
		return false
	}
	l.accept("IF", "NOT", "EXISTS")
	l.tableName()
	return l.accept("AS")
}
