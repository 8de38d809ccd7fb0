package sqltext

import (
	"fmt"
	"slices"
	"strings"
)

// Rebuilds follows the statements of one connection, to recognize the steps by which it replaces a table: create
// another table, copy the rows, drop the original, and rename the copy. Decision 62 gives the reasons for its rules.
// The zero value is ready to use.
type Rebuilds struct {
	tables    map[string]table // by name in upper case
	creations int              // the number of CREATE TABLE statements
	created   bool             // A table has been created since foreign keys were turned off.
	dropped   bool             // A replaced table has been dropped since then.
	legacy    bool             // The connection has asked for legacy_alter_table, which the nodes refuse.
}

// A table holds what a connection has done to a table.
type table struct {
	creation   int  // the number of its CREATE TABLE, or 0 if the connection has not sent that
	copied     bool // The last copy of its rows into a younger table has succeeded.
	copyFailed bool // That copy has failed.
	setAside   bool // It got its name while the connection asked for legacy_alter_table.
}

// KeysTurnedOff must be called when the connection turns foreign keys off.
func (r *Rebuilds) KeysTurnedOff() { r.created, r.dropped = false, false }

// Note records a statement that the connection has sent, and whether it has succeeded.
func (r *Rebuilds) Note(s *Statement, ok bool) {
	if r.tables == nil {
		r.tables = map[string]table{}
	}
	switch n := len(s.Tokens); {
	case s.Word(0) == "PRAGMA":
		if name, value, set := s.Pragma(); set && name == "legacy_alter_table" {
			r.legacy = IsOn(value)
		}
	case s.createsTable():
		r.creations++
		r.created = r.created || ok
		name := s.tableAfter("TABLE")
		t := r.tables[name]
		t.creation = r.creations
		r.tables[name] = t
		r.noteCopy(s, name, ok)
	case ok && s.DropsTable():
		r.dropped = r.dropped || r.isReplaced(s)
		delete(r.tables, s.tableAfter("TABLE"))
	case ok && s.Word(0) == "ALTER" && s.Word(n-3) == "RENAME" && s.Word(n-2) == "TO":
		delete(r.tables, s.tableAfter("TABLE"))
		r.tables[s.name(n-1)] = table{setAside: r.legacy}
	case r.creations > 0:
		r.noteCopy(s, s.tableAfter("INTO"), ok)
	}
}

// noteCopy records the outcome of s for the tables that it reads, if they are older than its target.
func (r *Rebuilds) noteCopy(s *Statement, target string, ok bool) {
	for _, name := range s.sources() {
		if t := r.tables[name]; t.creation < r.tables[target].creation {
			t.copied, t.copyFailed = ok, !ok
			r.tables[name] = t
		}
	}
}

// CheckDrops refuses a request that drops a table whose rows could not be copied, unless the request reads that table
// itself. It refuses only once for each failure.
func (r *Rebuilds) CheckDrops(request []Statement) error {
	for _, s := range request {
		if !s.DropsTable() {
			continue
		}
		name := s.tableAfter("TABLE")
		reads := func(s Statement) bool { return slices.Contains(s.sources(), name) }
		if t := r.tables[name]; t.copyFailed && !slices.ContainsFunc(request, reads) {
			t.copyFailed = false
			r.tables[name] = t
			return fmt.Errorf("%s was not run, because copying the table's rows has failed: "+
				"copy them first, or repeat the statement to discard them", s.SQL)
		}
	}
	return nil
}

// DropsSetAside reports whether s drops a table to which other tables refer only because legacy_alter_table was
// refused. Such a statement must run with foreign keys off.
func (r *Rebuilds) DropsSetAside(s *Statement) bool {
	return s.DropsTable() && r.tables[s.tableAfter("TABLE")].setAside
}

// Excuses reports whether a request that has failed with err, outside a transaction and with foreign keys off, is a
// step of a rebuild that must be repeated without the check of foreign keys.
func (r *Rebuilds) Excuses(request []Statement, err error) bool {
	if err == nil || len(request) != 1 {
		return false
	}
	s := &request[0]
	if !strings.Contains(err.Error(), "FOREIGN KEY constraint failed") &&
		!strings.Contains(err.Error(), "foreign key mismatch") {
		return false
	}
	if s.DropsTable() {
		return r.isReplaced(s)
	}
	// The keys that refer to the replacement are invalid until it has its unique indexes.
	return r.dropped && (s.Word(0) == "ALTER" || s.Word(0) == "CREATE")
}

// isReplaced reports whether another table can take the place of the one that a DROP TABLE names.
func (r *Rebuilds) isReplaced(drop *Statement) bool {
	t := r.tables[drop.tableAfter("TABLE")]
	return (t.copied || r.created) && !t.setAside
}

// DropsTable reports whether s is a DROP TABLE.
func (s *Statement) DropsTable() bool { return s.Word(0) == "DROP" && s.Word(1) == "TABLE" }

func (s *Statement) createsTable() bool {
	return s.Word(0) == "CREATE" && (s.Word(1) == "TABLE" || s.Word(2) == "TABLE")
}

// sources returns the names that follow FROM.
func (s *Statement) sources() (names []string) {
	for i, t := range s.Tokens {
		if strings.EqualFold(t.Text, "FROM") {
			names = append(names, s.tableAt(i+1))
		}
	}
	return names
}

// tableAfter returns the name that follows the first use of a keyword, or "" if s lacks the keyword.
func (s *Statement) tableAfter(keyword string) string {
	i := slices.IndexFunc(s.Tokens, func(t Token) bool { return strings.EqualFold(t.Text, keyword) })
	if i < 0 {
		return ""
	}
	return s.tableAt(i + 1)
}

// tableAt returns the name that begins at token i, without its schema and without IF [NOT] EXISTS.
func (s *Statement) tableAt(i int) string {
	for slices.Contains([]string{"IF", "NOT", "EXISTS"}, s.Word(i)) {
		i++
	}
	if s.Word(i+1) == "." {
		i += 2
	}
	return s.name(i)
}
