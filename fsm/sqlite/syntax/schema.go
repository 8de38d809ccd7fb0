package syntax

import "slices"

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

// A Name identifies an object of the schema. Its parts are unquoted and folded with FoldName.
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

// ParseChange describes a statement, judging by its text alone. It does not validate the statement.
func ParseChange(sql string) Change {
	l := lexer{text: sql}
	var c Change
	if l.accept("WITH") {
		l.skipCommonTables()
	}
	switch _, verb := l.next(); FoldName(verb) {
	case "create":
		c = l.create()
	case "drop":
		c.Op = OpDrop
		c.Type, _ = l.name()
		l.accept("IF", "EXISTS")
		c.Target = l.qualifiedName()
	case "alter":
		c = l.alter()
	case "insert":
		c = l.write(OpInsert)
	case "replace":
		c = l.write(OpInsert)
		c.Overwrites = true
	case "update":
		c = l.write(OpUpdate)
	case "delete":
		c = l.write(OpDelete)
	default:
		return c
	}
	c.addClauses(sql)
	return c
}

// skipCommonTables advances to the verb of the write that follows WITH, or else to the end of the text.
func (l *lexer) skipCommonTables() {
	for kind, token := l.next(); kind != tokenEnd; kind, token = l.next() {
		ahead := *l
		if token == ")" && (ahead.accept("INSERT") || ahead.accept("REPLACE", "INTO") || ahead.accept("UPDATE") || ahead.accept("DELETE")) {
			return
		}
	}
}

// create parses the text after CREATE.
func (l *lexer) create() Change {
	c := Change{Op: OpCreate}
	temporary := l.accept("TEMP") || l.accept("TEMPORARY")
	_ = l.accept("UNIQUE") || l.accept("VIRTUAL")
	c.Type, _ = l.name()
	l.accept("IF", "NOT", "EXISTS")
	c.Target = l.qualifiedName()
	if temporary {
		c.Target.Schema = "temp"
	}
	if l.accept("USING") {
		c.Operand, _ = l.name()
	}
	if c.Type == "trigger" {
		for l.at < len(l.text) && !l.accept("ON") {
			l.next()
		}
		c.Operand = l.qualifiedName().Object
	}
	return c
}

// alter parses the text after ALTER.
func (l *lexer) alter() Change {
	c := Change{Op: OpAlter}
	c.Type, _ = l.name()
	c.Target = l.qualifiedName()
	switch {
	case l.accept("RENAME", "TO"):
		c.Op = OpRename
		c.Operand, _ = l.name()
	case l.accept("ADD"):
		c.Op = OpAddColumn
	case l.accept("DROP", "COLUMN") || l.accept("DROP"):
		c.Op = OpDropColumn
		c.Operand, _ = l.name()
	}
	return c
}

// write parses the text after the verb of a statement that changes rows.
func (l *lexer) write(op Op) Change {
	c := Change{Op: op}
	if l.accept("OR") {
		resolution, _ := l.name()
		c.Overwrites = resolution == "replace"
	}
	_ = l.accept("INTO") || l.accept("FROM")
	c.Target = l.qualifiedName()
	return c
}

func (l *lexer) qualifiedName() (n Name) {
	n.Object, _ = l.name()
	if l.accept(".") {
		n.Schema = n.Object
		n.Object, _ = l.name()
	}
	return n
}

// addClauses sets the fields that depend on clauses anywhere in the statement.
func (c *Change) addClauses(sql string) {
	l := lexer{text: sql}
	inFrom := []bool{false} // for each open parenthesis, whether the lexer is within a FROM clause
	for kind, token := l.next(); kind != tokenEnd; kind, token = l.next() {
		ahead, depth := l, len(inFrom)-1
		word := FoldName(token)
		switch word {
		case "references":
			c.Parents = append(c.Parents, ahead.qualifiedName().Object)
		case "do":
			c.Overwrites = c.Overwrites || ahead.accept("UPDATE")
		case "from", "select", "values", "where", "group", "order":
			inFrom[depth] = word == "from"
		case "(":
			inFrom = append(inFrom, inFrom[depth])
		case ")":
			inFrom = inFrom[:max(depth, 1)]
		}
		if slices.Contains([]string{"from", "join", ",", "("}, word) && inFrom[depth] {
			c.Sources = append(c.Sources, ahead.qualifiedName())
		}
	}
}

// ExternalContent returns the folded name of the table or view that an FTS5 table indexes, given the statement that
// creates the FTS5 table. The name is empty for a table without content, and ok is false for all other statements.
func ExternalContent(sql string) (name string, ok bool) {
	l := lexer{text: sql}
	if !l.accept("CREATE") {
		return "", false
	}
	if c := l.create(); c.Type != "table" || c.Operand != "fts5" {
		return "", false
	}
	_, name, ok = fullTextColumns(&l)
	return FoldName(name), ok
}
