// Package sqlchange tells from the text of an SQL statement what it does to the schema or to a table. It serves the
// code that follows migrations and imports. Apply does not use it, so its results may change between releases.
package sqlchange

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// An Op is what a statement does to the object that it names.
type Op uint8

// These are the possible values of an Op.
const (
	OpNone Op = iota // a query, a pragma, or any unrecognized statement
	OpCreate
	OpDrop
	OpRename     // ALTER TABLE ... RENAME TO
	OpAddColumn  // ALTER TABLE ... ADD
	OpDropColumn // ALTER TABLE ... DROP
	OpAlter      // any other ALTER TABLE
	OpInsert
	OpUpdate
	OpDelete
)

// A Name identifies an object of the schema. Its parts are unquoted and folded with syntax.FoldName.
type Name struct {
	Schema string // empty if the statement does not specify it
	Object string
}

// A Change describes what a statement does to the schema or to the rows of a table.
type Change struct {
	Op     Op
	Type   string // "table", "view", "index" or "trigger"; empty if the statement only changes rows
	Target Name
	// Operand is the new name of a renamed table, the name of a dropped column, the table of a new trigger, or the module
	// of a new virtual table. It is folded.
	Operand string
	// Sources lists the tables that the statement reads. It may also contain the names of columns and functions.
	Sources []Name
	// Parents lists the folded names of the tables to which the foreign keys in the statement refer.
	Parents []string
	// Overwrites is true if the statement resolves a conflict by replacing or updating the existing row.
	Overwrites bool
}

// Parse describes a statement, judging by its text alone. It does not validate the statement.
func Parse(sql string) Change {
	s := syntax.NewScanner(sql)
	var c Change
	if s.Accept("WITH") {
		skipCommonTables(&s)
	}
	switch syntax.FoldName(s.Next()) {
	case "create":
		c = parseCreate(&s)
	case "drop":
		c.Op = OpDrop
		c.Type = s.Name()
		s.Accept("IF", "EXISTS")
		c.Target = qualifiedName(&s)
	case "alter":
		c = parseAlter(&s)
	case "insert":
		c = parseWrite(&s, OpInsert)
	case "replace":
		c = parseWrite(&s, OpInsert)
		c.Overwrites = true
	case "update":
		c = parseWrite(&s, OpUpdate)
	case "delete":
		c = parseWrite(&s, OpDelete)
	default:
		return c
	}
	c.addClauses(sql)
	return c
}

// skipCommonTables advances to the verb of the write that follows WITH, or else to the end of the text.
func skipCommonTables(s *syntax.Scanner) {
	for token := s.Next(); token != ""; token = s.Next() {
		ahead := *s
		if token == ")" && (ahead.Accept("INSERT") || ahead.Accept("REPLACE", "INTO") || ahead.Accept("UPDATE") || ahead.Accept("DELETE")) {
			return
		}
	}
}

// parseCreate parses the text after CREATE.
func parseCreate(s *syntax.Scanner) Change {
	c := Change{Op: OpCreate}
	temporary := s.Accept("TEMP") || s.Accept("TEMPORARY")
	_ = s.Accept("UNIQUE") || s.Accept("VIRTUAL")
	c.Type = s.Name()
	s.Accept("IF", "NOT", "EXISTS")
	c.Target = qualifiedName(s)
	if temporary {
		c.Target.Schema = "temp"
	}
	if s.Accept("USING") {
		c.Operand = s.Name()
	}
	if c.Type == "trigger" {
		s.SkipPast("ON")
		c.Operand = qualifiedName(s).Object
	}
	return c
}

// parseAlter parses the text after ALTER.
func parseAlter(s *syntax.Scanner) Change {
	c := Change{Op: OpAlter}
	c.Type = s.Name()
	c.Target = qualifiedName(s)
	switch {
	case s.Accept("RENAME", "TO"):
		c.Op = OpRename
		c.Operand = s.Name()
	case s.Accept("ADD"):
		c.Op = OpAddColumn
	case s.Accept("DROP", "COLUMN") || s.Accept("DROP"):
		c.Op = OpDropColumn
		c.Operand = s.Name()
	}
	return c
}

// parseWrite parses the text after the verb of a statement that changes rows.
func parseWrite(s *syntax.Scanner, op Op) Change {
	c := Change{Op: op}
	if s.Accept("OR") {
		resolution := s.Name()
		c.Overwrites = resolution == "replace"
	}
	_ = s.Accept("INTO") || s.Accept("FROM")
	c.Target = qualifiedName(s)
	return c
}

func qualifiedName(s *syntax.Scanner) (n Name) {
	n.Object = s.Name()
	if s.Accept(".") {
		n.Schema = n.Object
		n.Object = s.Name()
	}
	return n
}

// addClauses sets the fields that depend on clauses anywhere in the statement.
func (c *Change) addClauses(sql string) {
	s := syntax.NewScanner(sql)
	inFrom := []bool{false} // for each open parenthesis, whether the scanner is within a FROM clause
	for token := s.Next(); token != ""; token = s.Next() {
		ahead, depth := s, len(inFrom)-1
		word := syntax.FoldName(token)
		switch word {
		case "references":
			c.Parents = append(c.Parents, qualifiedName(&ahead).Object)
		case "do":
			c.Overwrites = c.Overwrites || ahead.Accept("UPDATE")
		case "from", "select", "values", "where", "group", "order":
			inFrom[depth] = word == "from"
		case "(":
			inFrom = append(inFrom, inFrom[depth])
		case ")":
			inFrom = inFrom[:max(depth, 1)]
		}
		if slices.Contains([]string{"from", "join", ",", "("}, word) && inFrom[depth] {
			c.Sources = append(c.Sources, qualifiedName(&ahead))
		}
	}
}
