package sqltext

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Rebuilds follows the statements of one connection, to recognize the steps by which it replaces a table: create
// another table, copy the rows, drop the original, and rename the copy. Decision 62 gives the reasons for its rules.
// The zero value is ready to use.
type Rebuilds struct {
	HoldsAll  bool              // Every failed copy holds its source, because the caller continues after any error.
	tables    map[string]*table // by name in upper case
	creations int               // the number of CREATE TABLE statements
	legacy    bool              // The connection has asked for legacy_alter_table, which the nodes refuse.
}

// A table holds what a connection has done to a table.
type table struct {
	creation   int             // the number of its CREATE TABLE, or 0 if the connection has not sent that
	mayBeOld   bool            // That CREATE TABLE has failed or had IF NOT EXISTS, so it may not have created the table.
	copies     map[string]bool // the younger tables that have received its rows since the last failure
	isCopy     bool            // It has received the rows of an older table.
	formerName string          // its name before it was renamed, unless it is a copy
	scratch    bool            // It was created with foreign keys off, and is not the copy of a table that is gone.
	heldFor    string          // the target of its failed copy, if its next drop is refused
	setAside   bool            // It got its name while the connection asked for legacy_alter_table.
}

// Note records a statement that the connection has sent, and its error.
func (r *Rebuilds) Note(s *Statement, err error, keysOff bool) {
	switch ok := err == nil; {
	case s.Word(0) == "PRAGMA":
		if name, value, set := s.Pragma(); set && name == "legacy_alter_table" {
			r.legacy = IsOn(value)
		}
	case s.Word(0) == "CREATE" && (s.Word(1) == "TABLE" || s.Word(2) == "TABLE"):
		r.creations++
		t := r.table(s.subject())
		t.creation, t.scratch, t.mayBeOld = r.creations, keysOff && ok, !ok || s.Word(2) == "IF"
	case ok && s.DropsTable():
		for name := range r.table(s.subject()).copies {
			r.table(name).scratch = false
		}
		delete(r.tables, s.subject())
	case ok && s.renamesTable():
		renamed := &table{copies: map[string]bool{}, heldFor: r.table(s.subject()).heldFor, setAside: r.legacy}
		if !r.table(s.subject()).isCopy {
			renamed.formerName = s.subject()
		}
		delete(r.tables, s.subject())
		r.tables[s.name(len(s.Tokens)-1)] = renamed
	}
	if r.creations > 0 && s.subject() != "" {
		r.noteCopy(s, err, keysOff)
	}
}

// table returns the entry for a name, which it adds if necessary.
func (r *Rebuilds) table(name string) *table {
	if r.tables == nil {
		r.tables = map[string]*table{}
	}
	if r.tables[name] == nil {
		r.tables[name] = &table{copies: map[string]bool{}}
	}
	return r.tables[name]
}

// noteCopy records the tables that s copies into a younger table. If it has failed with foreign keys off, they are held,
// except for a staging table whose copy would fail in SQLite too.
func (r *Rebuilds) noteCopy(s *Statement, err error, keysOff bool) {
	for _, name := range s.sources() {
		switch t, target := r.table(name), r.table(s.subject()); {
		case t == target, target.creation == 0, t.creation > target.creation && !t.mayBeOld:
		case t.heldFor != "" && t.heldFor != s.subject() && r.table(t.heldFor).creation > 0: // A third table is no second attempt.
		case err == nil:
			t.copies[s.subject()], t.heldFor, target.isCopy = true, "", true
		case r.HoldsAll || keysOff && (IsKeyError(err) || !t.scratch):
			t.copies, t.heldFor = map[string]bool{}, s.subject()
		default:
			clear(t.copies)
		}
	}
}

// CheckDrops refuses a request that drops a held table, unless the request reads that table itself. It refuses only
// once for each failed copy.
func (r *Rebuilds) CheckDrops(request []Statement) error {
	for _, s := range request {
		reads := func(other Statement) bool { return slices.Contains(other.sources(), s.subject()) }
		if s.DropsTable() && r.table(s.subject()).heldFor != "" && !slices.ContainsFunc(request, reads) {
			r.table(s.subject()).heldFor = ""
			return fmt.Errorf(NotCopied, s.SQL)
		}
	}
	return nil
}

// IsSetAside reports whether other tables refer to the named one only because legacy_alter_table was refused. Such a
// table must be dropped with foreign keys off.
func (r *Rebuilds) IsSetAside(name string) bool { return r.table(fold(name)).setAside }

// NotCopied is the format of the message with which the drop of a table is refused after its copy has failed.
const NotCopied = "%s was not run, because copying the table's rows has failed: copy them first, or repeat the statement to discard them"

// Remedy explains the refusal of a drop that would leave orphans.
const Remedy = "to rebuild the table, run PRAGMA foreign_keys=OFF, create its replacement and fill it with " +
	"INSERT ... SELECT, or use one transaction; to drop it for good, first drop or delete what refers to it"

// NeedsRemedy reports whether a request that drops a table has failed because of foreign keys.
func NeedsRemedy(request []Statement, err error) bool {
	return IsKeyError(err) && slices.ContainsFunc(request, func(s Statement) bool { return s.DropsTable() })
}

// Excuses reports whether a request that has failed with err, outside a transaction and with foreign keys off, is a
// step of a rebuild that must be repeated without the check of foreign keys.
func (r *Rebuilds) Excuses(request []Statement, err error, hasRow func(query string) bool) bool {
	if !IsKeyError(err) || len(request) != 1 {
		return false
	}
	s := &request[0]
	if !s.DropsTable() { // The keys that refer to the replacement are invalid until it has its unique indexes.
		return s.Word(0) == "CREATE" || s.Word(0) == "DROP" || s.renamesTable()
	}
	// A copy that has the table's former name is no replacement, because the references have followed the rename.
	t := r.table(s.subject())
	replaces := func(c string) bool {
		return r.table(c).isCopy && c != t.formerName && hasRow(FilledQuery(s.subject(), c))
	}
	return !t.setAside && slices.ContainsFunc(slices.Sorted(maps.Keys(t.copies)), replaces)
}

// FilledQuery returns a query that has a row if the copy of a table has rows, or needs none.
func FilledQuery(table, copied string) string {
	return fmt.Sprintf("SELECT 'yes' WHERE EXISTS (SELECT 1 FROM %s) <= EXISTS (SELECT 1 FROM %s)", Quote(table), Quote(copied))
}

// Quote returns a string literal, which SQLite also accepts as the name of a table.
func Quote(name string) string { return "'" + strings.ReplaceAll(name, "'", "''") + "'" }

// DropsTable reports whether s is a DROP TABLE.
func (s *Statement) DropsTable() bool { return s.Word(0) == "DROP" && s.Word(1) == "TABLE" }

func (s *Statement) renamesTable() bool {
	return s.Word(0) == "ALTER" && s.Word(len(s.Tokens)-3) == "RENAME" && s.Word(len(s.Tokens)-2) == "TO"
}

// subject returns the table that s creates, alters, drops or inserts into, or "" if there is none.
func (s *Statement) subject() string {
	for i, t := range s.Tokens {
		if strings.EqualFold(t.Text, "TABLE") || strings.EqualFold(t.Text, "INTO") {
			return s.tableAt(i + 1)
		}
	}
	return ""
}

// sources returns the tables in the FROM clauses.
func (s *Statement) sources() (names []string) {
	inFrom := []bool{false} // for each open parenthesis, whether its current clause is FROM
	for i := range s.Tokens {
		switch word, depth := s.Word(i), len(inFrom)-1; word {
		case "FROM", "SELECT", "VALUES", "WHERE", "GROUP", "ORDER":
			inFrom[depth] = word == "FROM"
		case "(":
			inFrom = append(inFrom, inFrom[depth] && s.precedesTable(i-1))
		case ")":
			inFrom = inFrom[:max(depth, 1)]
		}
		if inFrom[len(inFrom)-1] && s.precedesTable(i) {
			names = append(names, s.tableAt(i+1))
		}
	}
	return names
}

// precedesTable reports whether a table follows token i of a FROM clause. A parenthesis after any other token holds values.
func (s *Statement) precedesTable(i int) bool {
	return slices.Contains([]string{"FROM", "JOIN", ",", "("}, s.Word(i))
}

// tableAt returns the name that begins at token i, without its schema and without IF [NOT] EXISTS.
func (s *Statement) tableAt(i int) string {
	switch {
	case s.Word(i) == "IF" && s.Word(i+1) == "EXISTS":
		i += 2
	case s.Word(i) == "IF" && s.Word(i+1) == "NOT" && s.Word(i+2) == "EXISTS":
		i += 3
	}
	if s.Word(i+1) == "." {
		i += 2
	}
	return s.name(i)
}
