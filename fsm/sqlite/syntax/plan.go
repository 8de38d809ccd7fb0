package syntax

import (
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/nocopy"
)

// Plan sets the Action of the statements in x that SQLite cannot run inside a transaction, such as BEGIN
// and some pragmas. If there are any, x becomes a script. Plan refuses statements that make no sense within
// a single request. If open is true, x is part of an open transaction, and its pragmas stay in effect until
// that transaction ends.
func Plan(x *record.SQLExec, open bool) error {
	start := plan{multi: x.Len() > 1, open: open}
	p := start
	for i, s := range x.All {
		if reason := p.add(&s); reason != nil {
			if !p.multi {
				return reason
			}
			return RefuseStatement(i, s.SQL, "%s", reason.Message)
		}
	}
	if p.inTx {
		return refuse("BEGIN without COMMIT: the script may be truncated")
	}
	if !p.script {
		return nil
	}
	// Most requests stay as they are, so the statements are copied only in a second pass, which cannot fail.
	p = start
	for range DroppedTables(x) {
		p.drops++
	}
	x.Rewrite(true, func(s record.SQLStatement) record.SQLStatement {
		_ = p.add(&s)
		return s
	})
	return nil
}

// plan is the state of Plan between two statements.
type plan struct {
	multi   bool
	open    bool
	inTx    bool // between BEGIN and COMMIT
	script  bool // the request must become a script
	keysOff bool // the last PRAGMA foreign_keys outside BEGIN and COMMIT has turned them off
	drops   int  // in the second pass, the number of DROP TABLE statements that are still to come
}

// ErrTxControl refuses a single statement that begins or ends a transaction or a savepoint.
var ErrTxControl = refuse(`transactions are not controlled by statements: use /v1/sql/begin, ` +
	`or send the statements in one request, as "statements"`)

// maxHead is how many bytes of a statement are searched for its first words.
const maxHead = 16 << 10

// headWord is like FirstWord, but looks only at the first maxHead bytes of sql.
func headWord(sql []byte) string { return FirstWord(nocopy.String(sql[:min(len(sql), maxHead)])) }

var (
	errLonePragma = refuse("the PRAGMA lasts for only one request: " +
		"send it with the statements that it should affect, as \"statements\" or as a script")
	errPartialRollback = refuse("a request is one transaction, and takes effect as a whole or not at all: " +
		"only BEGIN and COMMIT may enclose its statements. " +
		"A savepoint needs /v1/sql/begin, and a request of its own")
	errSeveral     = refuse("there is more behind the end of the statement")
	errNestedBegin = refuse("the previous BEGIN has no COMMIT")
	errNoBegin     = refuse("there is no matching BEGIN")
)

// add sets the action of the next statement, or returns why it is refused.
func (p *plan) add(s *record.SQLStatement) *fault.Error {
	switch headWord(s.SQL) {
	case "BEGIN":
		if !p.multi {
			return ErrTxControl
		}
		if p.inTx {
			return errNestedBegin
		}
		p.inTx = true
		return p.set(s, record.SQLSkip)
	case "COMMIT", "END":
		if !p.multi {
			return ErrTxControl
		}
		if !p.inTx {
			return errNoBegin
		}
		p.inTx = false
		return p.set(s, record.SQLSkip)
	case "ROLLBACK", "SAVEPOINT", "RELEASE":
		if !p.multi {
			return ErrTxControl
		}
		return errPartialRollback
	case "DROP":
		if _, ok := DroppedTable(nocopy.String(s.SQL)); ok {
			p.drops--
		}
	case "PRAGMA":
		return p.pragma(s)
	}
	return nil
}

// set replaces a statement by an action. SQLite will not compile its text, and so cannot notice a second statement in it.
func (p *plan) set(s *record.SQLStatement, action record.SQLAction) *fault.Error {
	keysOn, ok := hiddenStatements(nocopy.String(s.SQL))
	switch {
	case !ok:
		return errSeveral
	case keysOn && action != record.SQLDeferForeignKey:
		action = p.foreignKeys(true)
	case keysOn && p.keysOff:
		return errSeveral // A statement has only one action.
	}
	s.Action, p.script = action, true
	return nil
}

// hiddenStatements inspects the statements of sql behind the first. keysOn is true if one of them turns foreign keys on,
// and ok is false if one has any other effect.
func hiddenStatements(sql string) (keysOn, ok bool) {
	l := lexer{text: sql}
	for first := true; ; {
		text, end := l.statement()
		if text != "" && !first {
			switch c, err := Classify(text); {
			case err != nil:
				return false, false
			case c.Verb == VerbSetForeignKeys && c.On:
				keysOn = true
			case c.Verb == VerbTune, c.Verb == VerbDeferForeignKeys && !c.On: // Plan skips these anyway.
			default:
				return false, false
			}
		}
		if end != tokenSemicolon {
			return keysOn, true
		}
		first = first && text == ""
	}
}

func (p *plan) pragma(s *record.SQLStatement) *fault.Error {
	name, value := parsePragma(nocopy.String(s.SQL))
	lasts := p.multi || p.open // This is true if the pragma can affect a later statement.
	switch {
	case name == "user_version" || name == "application_id":
		p.script = p.script || value != "" || p.multi
	case lasts && isIgnored(name, value):
		return p.set(s, record.SQLSkip)
	case value == "":
		p.script = p.script || p.multi // Only a script can return the rows of a pragma.
	case name == "foreign_keys" && (lasts || isOn(value)):
		return p.set(s, p.foreignKeys(isOn(value)))
	case name == "defer_foreign_keys" && !isOn(value), name == "legacy_alter_table" && !isOn(value):
		// Turning these pragmas off can be skipped, because every request starts with them off.
		return p.set(s, record.SQLSkip)
	case name == "defer_foreign_keys" && lasts:
		return p.set(s, record.SQLDeferForeignKey)
	case name == "foreign_keys" || name == "defer_foreign_keys":
		return errLonePragma
	default:
		p.script = p.script || p.multi
	}
	return nil
}

// foreignKeys returns the action of PRAGMA foreign_keys. SQLite ignores the pragma between BEGIN and COMMIT. Here it
// takes effect there, unless a later DROP TABLE could then delete rows that SQLite keeps.
func (p *plan) foreignKeys(on bool) record.SQLAction {
	if !p.inTx {
		p.keysOff = !on
	}
	switch {
	case !on:
		return record.SQLForeignKeysOff
	case p.keysOff && p.drops > 0:
		return record.SQLSkip
	}
	return record.SQLForeignKeysOn
}

// Unquoted returns a name or string without its quotes, if there are any.
func Unquoted(name string) string {
	if len(name) > 1 && strings.ContainsRune("\"`['", rune(name[0])) {
		return name[1 : len(name)-1]
	}
	return name
}
