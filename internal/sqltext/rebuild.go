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
	tables    map[string]*table // by name in upper case
	creations int               // the number of CREATE TABLE statements
	dropped   bool              // A replaced table has been dropped since foreign keys were turned off.
	legacy    bool              // The connection has asked for legacy_alter_table, which the nodes refuse.
}

// A table holds what a connection has done to a table.
type table struct {
	creation   int    // the number of its CREATE TABLE, or 0 if the connection has not sent that
	copy       string // the younger table that has received its rows, unless the last such copy has failed
	isCopy     bool   // It has received the rows of an older table.
	formerName string // its name before it was renamed, unless it is a copy
	held       bool   // Its next drop is refused.
	setAside   bool   // It got its name while the connection asked for legacy_alter_table.
}

// KeysTurnedOff must be called when the connection turns foreign keys off.
func (r *Rebuilds) KeysTurnedOff() { r.dropped = false }

// Note records a statement that the connection has sent, and whether it has succeeded.
func (r *Rebuilds) Note(s *Statement, ok bool) {
	switch n := len(s.Tokens); {
	case s.Word(0) == "PRAGMA":
		if name, value, set := s.Pragma(); set && name == "legacy_alter_table" {
			r.legacy = IsOn(value)
		}
	case s.createsTable():
		r.creations++
		r.table(s.tableAfter("TABLE")).creation = r.creations
		r.noteCopy(s, ok)
	case ok && s.DropsTable():
		r.dropped = r.dropped || r.isReplaced(s)
		delete(r.tables, s.tableAfter("TABLE"))
	case ok && s.Word(0) == "ALTER" && s.Word(n-3) == "RENAME" && s.Word(n-2) == "TO":
		r.noteRename(s.tableAfter("TABLE"), s.name(n-1))
	case r.creations > 0:
		r.noteCopy(s, ok)
	}
}

// table returns the entry for a name, which it adds if necessary.
func (r *Rebuilds) table(name string) *table {
	if r.tables == nil {
		r.tables = map[string]*table{}
	}
	if r.tables[name] == nil {
		r.tables[name] = &table{}
	}
	return r.tables[name]
}

func (r *Rebuilds) noteRename(from, to string) {
	renamed := &table{setAside: r.legacy}
	if !r.table(from).isCopy {
		renamed.formerName = from
	}
	delete(r.tables, from)
	r.tables[to] = renamed
}

func (r *Rebuilds) noteCopy(s *Statement, ok bool) {
	for _, t := range r.originals(s) {
		t.copy = ""
		if ok {
			t.copy, t.held = s.target(), false
			r.table(t.copy).isCopy = true
		}
	}
}

// originals returns the tables that s copies into a younger table.
func (r *Rebuilds) originals(s *Statement) (tables []*table) {
	target := r.tables[s.target()]
	if target == nil || target.creation == 0 {
		return nil
	}
	for _, name := range s.sources() {
		if t := r.table(name); t.creation < target.creation {
			tables = append(tables, t)
		}
	}
	return tables
}

// Hold makes CheckDrops protect the tables that s has failed to copy. It must be called after Note.
func (r *Rebuilds) Hold(s *Statement) {
	for _, t := range r.originals(s) {
		t.held = true
	}
}

// CheckDrops refuses a request that drops a held table, unless the request reads that table itself. It refuses only
// once for each call of Hold.
func (r *Rebuilds) CheckDrops(request []Statement) error {
	for _, s := range request {
		if !s.DropsTable() {
			continue
		}
		name := s.tableAfter("TABLE")
		reads := func(s Statement) bool { return slices.Contains(s.sources(), name) }
		if t := r.table(name); t.held && !slices.ContainsFunc(request, reads) {
			t.held = false
			return fmt.Errorf("%s was not run, because copying the table's rows has failed: "+
				"copy them first, or repeat the statement to discard them", s.SQL)
		}
	}
	return nil
}

// IsSetAside reports whether other tables refer to the named one only because legacy_alter_table was refused. Such a
// table must be dropped with foreign keys off.
func (r *Rebuilds) IsSetAside(name string) bool { return r.table(strings.ToUpper(name)).setAside }

// Excuses reports whether a request that has failed with err, outside a transaction and with foreign keys off, is a
// step of a rebuild that must be repeated without the check of foreign keys.
func (r *Rebuilds) Excuses(request []Statement, err error) bool {
	if !IsKeyError(err) || len(request) != 1 {
		return false
	}
	s := &request[0]
	if s.DropsTable() {
		return r.isReplaced(s)
	}
	// The keys that refer to the replacement are invalid until it has its unique indexes.
	return r.dropped && (s.Word(0) == "ALTER" || s.Word(0) == "CREATE")
}

// IsKeyError reports whether err comes from a check of foreign keys.
func IsKeyError(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "FOREIGN KEY constraint failed") ||
		strings.Contains(err.Error(), "foreign key mismatch"))
}

// isReplaced reports whether a copy can take the place of the table that a DROP TABLE names. A copy that has the table's
// former name cannot, because the references have followed the rename.
func (r *Rebuilds) isReplaced(drop *Statement) bool {
	t := r.table(drop.tableAfter("TABLE"))
	return r.table(t.copy).isCopy && t.copy != t.formerName && !t.setAside
}

// DropsTable reports whether s is a DROP TABLE.
func (s *Statement) DropsTable() bool { return s.Word(0) == "DROP" && s.Word(1) == "TABLE" }

func (s *Statement) createsTable() bool {
	return s.Word(0) == "CREATE" && (s.Word(1) == "TABLE" || s.Word(2) == "TABLE")
}

// target returns the table that s creates or inserts into, or "" if there is none.
func (s *Statement) target() string {
	if s.createsTable() {
		return s.tableAfter("TABLE")
	}
	return s.tableAfter("INTO")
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
