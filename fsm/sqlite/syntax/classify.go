package syntax

import (
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Verb is the kind of a statement, such as a read, a write, or transaction control.
type Verb uint8

// These are the possible values of a Verb.
const (
	VerbWrite       Verb = iota // a write, or any unrecognized statement
	VerbRead                    // a query, or a pragma that changes nothing
	VerbExplain                 // EXPLAIN, which only reads
	VerbPragma                  // sets user_version or application_id
	VerbTune                    // VACUUM, or a pragma without an effect
	VerbForeignKeys             // PRAGMA foreign_keys without a value
	VerbSetForeignKeys
	VerbDeferForeignKeys
	VerbBegin
	VerbCommit
	VerbRollback
	VerbSavepoint
	VerbRelease
	VerbRollbackTo
)

// Class describes a statement in enough detail for a protocol to emulate a dedicated SQLite connection for
// each client.
type Class struct {
	Verb Verb
	Mode record.SQLMode // the transaction mode, for VerbBegin
	On   bool           // the new setting, for VerbSetForeignKeys and VerbDeferForeignKeys
	Name string         // the savepoint's name in lower case
	// Reads has the counters that the statement's text takes from earlier statements, and Sets those that the
	// statement leaves to later ones.
	Reads, Sets Counters
}

// Classify returns the class of a statement, judging by its text alone. Mistaking a write for a query, or
// the reverse, is safe, because the statement is checked again when it is compiled. BEGIN may be followed
// by libSQL's keyword READONLY.
func Classify(sql string) (Class, error) {
	l := lexer{text: sql}
	var c Class
	var ended bool // true once a semicolon has ended the statement
	switch word := FirstWord(sql); word {
	case "SELECT", "VALUES", "":
		return Class{Verb: VerbRead, Reads: countersRead(sql, 0)}, nil
	case "EXPLAIN":
		return Class{Verb: VerbExplain}, nil
	case "VACUUM":
		if l.accept(word); l.isEndAfterName() {
			return Class{Verb: VerbTune}, nil
		}
		return Class{Verb: VerbWrite}, nil
	case "WITH":
		if c.Verb, c.Sets = VerbWrite, l.countersSetAfterWith(); c.Sets == 0 {
			c.Verb = VerbRead
		}
		c.Reads = countersRead(sql, c.Sets)
		return c, nil
	case "PRAGMA":
		if _, end := l.statement(); end == tokenUnterminated {
			return c, refuse("incomplete input")
		}
		c, ended = classifyPragma(sql), true
	case "BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT", "RELEASE":
		var ok bool
		if c, ok = l.control(word); !ok {
			_, token := l.next()
			return c, errNear(token)
		}
	default:
		c = Class{Verb: VerbWrite, Sets: countersSet(word)}
		if c.Sets != 0 || createsTableFromQuery(sql) {
			c.Reads = countersRead(sql, c.Sets)
		}
		return c, nil
	}
	for l.accept(";") {
		ended = true
	}
	switch kind, token := l.next(); {
	case kind == tokenEnd:
		return c, nil
	case ended:
		return c, errSeveral
	default:
		return c, errNear(token)
	}
}

func errNear(token string) error {
	if token == "" {
		return refuse("incomplete input")
	}
	return refuse("near %q: syntax error", excerpt([]byte(token)))
}

// control parses a statement that begins or ends a transaction or a savepoint. The parameter verb is the
// statement's first word. ok is false if the name of a savepoint is missing.
func (l *lexer) control(verb string) (c Class, ok bool) {
	l.accept(verb)
	switch verb {
	case "BEGIN":
		return Class{Verb: VerbBegin, Mode: l.mode()}, true
	case "COMMIT", "END":
		l.transaction()
		return Class{Verb: VerbCommit}, true
	case "SAVEPOINT":
		c.Verb = VerbSavepoint
	case "RELEASE":
		c.Verb = VerbRelease
		l.accept("SAVEPOINT")
	default:
		l.transaction()
		if !l.accept("TO") {
			return Class{Verb: VerbRollback}, true
		}
		c.Verb = VerbRollbackTo
		l.accept("SAVEPOINT")
	}
	c.Name, ok = l.name()
	return c, ok
}

// transaction reads an optional TRANSACTION, and its name, which SQLite ignores.
func (l *lexer) transaction() {
	if !l.accept("TRANSACTION") {
		return
	}
	if ahead := *l; !ahead.accept("TO") {
		l.name()
	}
}

// name consumes the next token if it is a name, and returns it unquoted and in lower case.
func (l *lexer) name() (name string, ok bool) {
	ahead := *l
	kind, token := ahead.next()
	if kind != tokenWord && kind != tokenName && kind != tokenText {
		return "", false
	}
	*l = ahead
	return FoldName(unescaped(token)), true
}

// isEndAfterName reports whether the remaining text consists only of an optional name and semicolons.
func (l *lexer) isEndAfterName() bool {
	l.name()
	for l.accept(";") {
	}
	kind, _ := l.next()
	return kind == tokenEnd
}

// ParseSavepoint parses SAVEPOINT, RELEASE and ROLLBACK TO. The name is in lower case. For all
// other statements, it returns record.StepExec.
func ParseSavepoint(sql []byte) (op record.SQLStepOp, name string) {
	head := string(sql[:min(len(sql), maxHead)])
	if word := FirstWord(head); word != "SAVEPOINT" && word != "RELEASE" && word != "ROLLBACK" {
		return record.StepExec, "" // Return early, because Classify would scan the whole text of a write.
	}
	c, err := Classify(head)
	switch {
	case err != nil:
		return record.StepExec, ""
	case c.Verb == VerbSavepoint:
		return record.StepSavepoint, c.Name
	case c.Verb == VerbRelease:
		return record.StepRelease, c.Name
	case c.Verb == VerbRollbackTo:
		return record.StepRollbackTo, c.Name
	}
	return record.StepExec, ""
}

// countersSetAfterWith finds the statement that follows the common table expressions. It returns the counters that the
// statement sets, which are none if it is a query.
func (l *lexer) countersSetAfterWith() Counters {
	depth := 0
	for kind, token := l.next(); kind != tokenEnd; kind, token = l.next() {
		switch token {
		case "(":
			depth++
		case ")":
			depth--
			ahead := *l
			_, verb := ahead.next()
			isAlias := strings.EqualFold(verb, "REPLACE") && !ahead.accept("INTO")
			if depth == 0 && !isAlias && countersSet(verb) != 0 {
				return countersSet(verb)
			}
		}
	}
	return 0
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
	l.transaction()
	return mode
}

func classifyPragma(sql string) Class {
	switch name, value := parsePragma(sql); {
	case name == "foreign_keys" && value == "":
		return Class{Verb: VerbForeignKeys}
	case isIgnored(name, value):
		return Class{Verb: VerbTune}
	case value == "":
	case name == "foreign_keys":
		return Class{Verb: VerbSetForeignKeys, On: isOn(value)}
	case name == "defer_foreign_keys":
		return Class{Verb: VerbDeferForeignKeys, On: isOn(value)}
	case name == "user_version", name == "application_id":
		return Class{Verb: VerbPragma}
	}
	return Class{Verb: VerbRead}
}

// ParamNames returns the names of the parameters in sql by position, including their prefixes. The name is
// empty for a plain ? and for an unused position.
func ParamNames(sql string) (names []string) {
	seen := map[string]bool{}
	l := lexer{text: sql}
	for kind, name := l.next(); kind != tokenEnd && len(names) <= MaxParams; kind, name = l.next() {
		switch {
		case kind != tokenParam || seen[name]:
		case name == "?":
			names = append(names, "")
		case name[0] != '?':
			names = append(names, name)
			seen[name] = true
		default:
			// SQLite rejects numbers outside this range.
			if n, err := strconv.Atoi(name[1:]); err == nil && n >= 1 && n <= MaxParams {
				names = append(names, make([]string, max(n-len(names), 0))...)
				if names[n-1] == "" {
					names[n-1] = name
				}
			}
		}
	}
	return names
}
