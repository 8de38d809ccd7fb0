package sqlite

import (
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Verb is what a statement asks of a connection.
type Verb uint8

// The verbs.
const (
	VerbWrite       Verb = iota // also everything that is not recognized
	VerbRead                    // a query, or a pragma that changes nothing
	VerbExplain                 // a read as well
	VerbPragma                  // sets user_version or application_id
	VerbTune                    // sets a pragma that each node decides for itself
	VerbForeignKeys             // reads foreign_keys
	VerbSetForeignKeys
	VerbDeferForeignKeys
	VerbBegin
	VerbCommit
	VerbRollback
	VerbSavepoint
	VerbRelease
	VerbRollbackTo
)

// Class describes a statement for protocols whose clients expect a connection of their own.
type Class struct {
	Verb Verb
	Mode record.SQLMode // of VerbBegin
	On   bool           // the value of VerbSetForeignKeys
	Name string         // of a savepoint, in lower case
	// ReadsCounters is set if it calls last_insert_rowid(), changes() or total_changes() when it runs.
	ReadsCounters bool
}

// Classify returns the class of a statement by its text alone. Queries and writes are checked
// when they are compiled, so a wrong guess is refused then. BEGIN may end with libSQL's READONLY.
func Classify(sql string) (Class, error) {
	l := lexer{text: sql}
	var c Class
	var ended bool // by a semicolon
	switch word := firstWord(sql); word {
	case "SELECT", "VALUES", "":
		return Class{Verb: VerbRead, ReadsCounters: ReadsCounters(sql)}, nil
	case "EXPLAIN":
		return Class{Verb: VerbExplain}, nil
	case "WITH":
		return Class{Verb: l.verbAfterWith(), ReadsCounters: ReadsCounters(sql)}, nil
	case "PRAGMA":
		if _, end := l.statement(); end == tokenUnterminated {
			return c, refuse("incomplete input")
		}
		c, ended = classifyPragma(sql), true
	case "BEGIN":
		l.accept(word)
		c = Class{Verb: VerbBegin, Mode: l.mode()}
	case "COMMIT", "END":
		l.accept(word)
		l.accept("TRANSACTION")
		c.Verb = VerbCommit
	case "ROLLBACK", "SAVEPOINT", "RELEASE":
		if op, name := ParseSavepoint([]byte(sql)); op != record.StepExec {
			verbs := map[record.SQLStepOp]Verb{record.StepSavepoint: VerbSavepoint, record.StepRelease: VerbRelease, record.StepRollbackTo: VerbRollbackTo}
			return Class{Verb: verbs[op], Name: name}, nil
		}
		if l.accept("ROLLBACK") {
			l.accept("TRANSACTION")
		}
		c.Verb = VerbRollback
	default:
		return Class{Verb: VerbWrite, ReadsCounters: countsRows(sql) && ReadsCounters(sql)}, nil
	}
	for l.accept(";") {
		ended = true
	}
	switch kind, token := l.next(); {
	case kind == tokenEnd:
		return c, nil
	case ended:
		return c, refuse("there is more behind the end of the statement")
	default:
		return c, refuse("near %q: syntax error", excerpt([]byte(token)))
	}
}

// verbAfterWith finds the statement that follows the common table expressions.
func (l *lexer) verbAfterWith() Verb {
	depth := 0
	for kind, token := l.next(); kind != tokenEnd; kind, token = l.next() {
		switch token {
		case "(":
			depth++
		case ")":
			if depth--; depth == 0 && (l.accept("INSERT") || l.accept("REPLACE") || l.accept("UPDATE") || l.accept("DELETE")) {
				return VerbWrite
			}
		}
	}
	return VerbRead
}

// mode reads what follows BEGIN.
func (l *lexer) mode() record.SQLMode {
	mode := record.SQLDeferred
	if !l.accept("DEFERRED") && (l.accept("IMMEDIATE") || l.accept("EXCLUSIVE")) {
		mode = record.SQLImmediate
	}
	if l.accept("READONLY") || l.accept("TRANSACTION", "READONLY") {
		mode = record.SQLReadOnly
	}
	l.accept("TRANSACTION")
	return mode
}

func classifyPragma(sql string) Class {
	switch name, value := parsePragma(sql); {
	case name == "foreign_keys" && value == "":
		return Class{Verb: VerbForeignKeys}
	case value == "":
	case name == "foreign_keys":
		return Class{Verb: VerbSetForeignKeys, On: isOn(value)}
	case name == "defer_foreign_keys":
		return Class{Verb: VerbDeferForeignKeys}
	case name == "user_version", name == "application_id":
		return Class{Verb: VerbPragma}
	case isTuningPragma(name), name == "legacy_alter_table" && !isOn(value):
		return Class{Verb: VerbTune}
	}
	return Class{Verb: VerbRead}
}

// ParamNames returns the names of the parameters of a statement by position, with their
// prefixes. That of a plain ? or an unused number is empty.
func ParamNames(sql string) (names []string) {
	seen := map[string]bool{}
	l := lexer{text: sql}
	for kind, name := l.next(); kind != tokenEnd && len(names) <= maxParams; kind, name = l.next() {
		switch {
		case kind != tokenParam || seen[name]:
		case name == "?":
			names = append(names, "")
		case name[0] != '?':
			names, seen[name] = append(names, name), true
		default:
			if n, err := strconv.Atoi(name[1:]); err == nil && n >= 1 && n <= maxParams { // SQLite refuses the others
				if names = append(names, make([]string, max(n-len(names), 0))...); names[n-1] == "" {
					names[n-1] = name
				}
			}
		}
	}
	return names
}

// Columns compiles a statement, and returns the names and declared types of its result columns.
// Errors are those of Query.
func (r *Reader) Columns(sql string) (names, types []string, err error) {
	defer func() { err = r.explain(newBudget(), err) }()
	defer recoverEngine(&err)
	c := r.c
	c.authorizer.validating = firstWord(sql) != "PRAGMA"
	defer func() { c.authorizer.validating = false }()
	stmt, err := c.compile(sql)
	if err != nil {
		return nil, nil, err
	}
	defer closeStatement(stmt)
	names, types = (&statement{Stmt: stmt}).columns()
	return names, types, nil
}
