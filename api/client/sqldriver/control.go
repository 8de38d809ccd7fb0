package sqldriver

import (
	"regexp"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

// An action is what a statement does to the transaction.
type action string

const (
	actBegin      action = "begin"
	actCommit     action = "commit"
	actRollback   action = "rollback"
	actSavepoint  action = "savepoint"
	actRelease    action = "release"
	actRollbackTo action = "rollback_to"
)

// actions maps the first word of a statement to its action. ROLLBACK TO is recognized later, by the parser.
var actions = map[string]action{
	"BEGIN":     actBegin,
	"COMMIT":    actCommit,
	"END":       actCommit,
	"ROLLBACK":  actRollback,
	"SAVEPOINT": actSavepoint,
	"RELEASE":   actRelease,
}

// A command is a statement that begins or ends a transaction or a savepoint.
type command struct {
	action action
	mode   client.SQLMode // the transaction mode, if action is actBegin
	name   string         // the savepoint name, normalized by foldName
}

// nameToken matches a quoted or unquoted identifier. It also matches keywords.
var nameToken = regexp.MustCompile(`^(?:[\w[:^ascii:]].*|\[[^]]*]|("[^"]*")+|('[^']*')+|` + "(`[^`]*`)+)$")

// command parses a transaction control statement. See ../testdata/transaction_control.json for examples.
func (s *statement) command() (command, error) {
	p := parser{statement: s, next: 1}
	c := command{action: actions[s.Word(0)]}
	if c.action == actBegin {
		c.mode = client.Deferred
		if !p.accept("DEFERRED") && (p.accept("IMMEDIATE") || p.accept("EXCLUSIVE")) {
			c.mode = client.Immediate
		}
	}
	if c.action != actSavepoint && c.action != actRelease {
		if p.accept("TRANSACTION") {
			p.acceptName() // SQLite ignores the name of a transaction.
		}
		if c.action != actRollback || !p.accept("TO") {
			return c, p.end()
		}
		c.action = actRollbackTo
	}
	if c.action != actSavepoint {
		p.accept("SAVEPOINT")
	}
	if !p.acceptName() {
		return c, p.syntaxError()
	}
	c.name = foldName(s.Tokens[p.next-1].Text)
	return c, p.end()
}

// A parser reads the tokens of a statement in order.
type parser struct {
	*statement
	next int
}

func (p *parser) accept(keyword string) bool {
	if p.Word(p.next) != keyword {
		return false
	}
	p.next++
	return true
}

func (p *parser) acceptName() bool {
	if word := p.Word(p.next); word == "TO" || !nameToken.MatchString(word) {
		return false
	}
	p.next++
	return true
}

// end returns an error if tokens are left.
func (p *parser) end() error {
	if p.next < len(p.Tokens) {
		return p.syntaxError()
	}
	return nil
}

func (p *parser) syntaxError() error {
	if p.next == len(p.Tokens) {
		return refuse("incomplete input")
	}
	return refuse(`near "` + p.Tokens[p.next].Text + `": syntax error`)
}

// foldName returns a name as SQLite compares it: without quotes, and with ASCII letters in lower case.
func foldName(name string) string {
	switch quote := name[:1]; quote {
	case "[":
		name = name[1 : len(name)-1]
	case `"`, "'", "`":
		name = strings.ReplaceAll(name[1:len(name)-1], quote+quote, quote)
	}
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, name)
}
