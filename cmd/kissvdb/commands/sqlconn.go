package commands

import (
	"context"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

const (
	foreignKeysOn        = "PRAGMA foreign_keys=ON"
	foreignKeysOff       = "PRAGMA foreign_keys=OFF"
	deferForeignKeys     = "PRAGMA defer_foreign_keys=ON"
	foreignKeysUnchecked = "PRAGMA foreign_keys=UNCHECKED"
)

// A connection is the state that SQLite would keep from one statement to the next. The nodes forget PRAGMA foreign_keys
// at each commit, so the command sends it again with each write or transaction.
type connection struct {
	keysOff    bool
	overridden bool // Foreign keys are on where SQLite has them off, after a dump or an ON within a transaction.
	deferred   bool // PRAGMA defer_foreign_keys waits for the next write or transaction.
	begun      bool // BEGIN has opened a transaction.
	savepoints sqltext.Savepoints
}

func (c connection) inTransaction() bool { return c.begun || len(c.savepoints) > 0 }

// takePragmas returns the script with which the next transaction must begin, which may be empty.
func (c *connection) takePragmas() (script string) {
	if c.keysOff {
		script += foreignKeysOff + ";\n"
	}
	if c.deferred {
		script += deferForeignKeys + ";\n"
	}
	c.deferred = false
	return script
}

// after returns the state after a statement has succeeded.
func (c connection) after(statement string) connection {
	if !isControl(statement) && !setsForeignKeys(statement) {
		return c
	}
	switch class := classOf(statement); class.Verb {
	case syntax.VerbBegin:
		c.begun = true
	case syntax.VerbCommit, syntax.VerbRollback:
		c.begun, c.savepoints = false, nil
	case syntax.VerbSavepoint:
		c.savepoints = c.savepoints.Add(class.Name)
	case syntax.VerbRelease:
		c.savepoints = c.savepoints.Release(class.Name)
	case syntax.VerbRollbackTo:
		c.savepoints = c.savepoints.RollbackTo(class.Name)
	case syntax.VerbSetForeignKeys:
		if !c.inTransaction() {
			c.keysOff, c.overridden = !class.On, false
		} else if c.keysOff && class.On {
			c.overridden = true
		}
	}
	return c
}

func setsForeignKeys(statement string) bool {
	return hasVerb(statement, "PRAGMA") && classOf(statement).Verb == syntax.VerbSetForeignKeys
}

// runConnected is like runSQL, for a text that other texts may follow, as in the shell.
func (s *Session) runConnected(ctx context.Context, text string) (err error) {
	request := sqltext.Split(text)
	if err := s.rebuilds.CheckDrops(request); err != nil {
		return err
	}
	switch class := classOf(text); {
	case s.tx == nil && class.Verb == syntax.VerbSetForeignKeys: // It takes effect in note.
	case s.tx == nil && class.Verb == syntax.VerbDeferForeignKeys:
		s.conn.deferred = class.On
	default:
		err = s.runSQL(ctx, text, nil)
	}
	hasRow := func(query string) bool {
		rows, err := s.Query(ctx, query)
		return err == nil && len(rows.Rows) > 0
	}
	if s.tx == nil && (s.conn.keysOff || s.conn.overridden) && s.rebuilds.Excuses(request, err, hasRow) {
		err = s.runSQL(ctx, foreignKeysUnchecked+";\n"+text, nil)
	}
	s.note(request, err)
	if sqltext.NeedsRemedy(request, err) {
		return fmt.Errorf("%w: %s", err, sqltext.Remedy)
	}
	return err
}

// guardDrops returns statements with foreign keys off for the drops that would otherwise delete rows that SQLite keeps.
func (s *Session) guardDrops(statements []string) (guarded []string) {
	c := s.conn
	for _, statement := range statements {
		c = c.after(statement)
		table, drops := syntax.DroppedTable(statement)
		switch {
		case drops && c.overridden:
			guarded = append(guarded, foreignKeysOff, statement)
		case drops && !c.keysOff && s.rebuilds.IsSetAside(table):
			guarded = append(guarded, foreignKeysOff, statement, foreignKeysOn)
		default:
			guarded = append(guarded, statement)
		}
	}
	return guarded
}

// note records what a request means for later ones. A request that has failed can turn foreign keys off but not on,
// because SQLite might have stopped between the two pragmas.
func (s *Session) note(request []sqltext.Statement, err error) {
	c, ok := s.conn, err == nil
	wereOn := !c.keysOff
	s.rebuilds.HoldsAll = true
	for _, statement := range request {
		c = c.after(statement.SQL)
		if ok || c.keysOff {
			s.conn.keysOff = c.keysOff
		}
		if ok || c.overridden {
			s.conn.overridden = c.overridden
		}
		s.rebuilds.Note(&statement, err, c.keysOff)
	}
	// A dump turns foreign keys off for its own transaction, and never on again. Later deletions should still cascade.
	if ok && wereOn && c.keysOff && classOf(request[len(request)-1].SQL).Verb == syntax.VerbCommit {
		s.conn.keysOff, s.conn.overridden = false, true
	}
}
