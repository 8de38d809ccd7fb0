package commands

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

var (
	errNested  = usage.Invalid("BEGIN", "a transaction is open already; SAVEPOINT nests one")
	errUnended = usage.Invalid("BEGIN", "has no COMMIT or ROLLBACK; nothing was run")
)

func errNoBegin(statement string) error {
	return usage.Invalid(syntax.FirstWord(statement), "has no matching BEGIN")
}

// classOf classifies statement. An invalid statement is treated as a write, so that it is sent to the node,
// which reports the error.
func classOf(statement string) syntax.Class {
	c, err := syntax.Classify(statement)
	if err != nil {
		return syntax.Class{Verb: syntax.VerbWrite}
	}
	return c
}

// endsTransaction reports whether a verb is COMMIT or ROLLBACK.
func endsTransaction(v syntax.Verb) bool { return v == syntax.VerbCommit || v == syntax.VerbRollback }

// isControl reports whether a statement begins or ends a transaction or a savepoint.
func isControl(statement string) bool {
	return hasVerb(statement, "BEGIN", "COMMIT", "END") || needsSavepoints(statement)
}

// needsSavepoints reports whether statement is ROLLBACK, SAVEPOINT or RELEASE. A script that contains such
// a statement cannot be sent as a single request.
func needsSavepoints(statement string) bool {
	return hasVerb(statement, "ROLLBACK", "SAVEPOINT", "RELEASE")
}

// firstStep splits statements into the SQL to send in the next request (step) and the remaining statements
// (rest). The step is either a single transaction control statement, such as BEGIN or SAVEPOINT, or a
// script of all statements before the next control statement.
func firstStep(statements []string) (step string, rest []string) {
	n := slices.IndexFunc(statements, isControl)
	if n < 0 {
		n = len(statements)
	}
	n = max(n, 1)
	return strings.Join(statements[:n], ";\n"), statements[n:]
}

// runTyped runs what was typed into the shell. There, a transaction stays open from one
// line to the next.
func (s *Session) runTyped(ctx context.Context, text string) error {
	statements, err := splitScript(text)
	if err != nil || strings.HasPrefix(strings.TrimSpace(text), ".") {
		return s.runLine(ctx, text)
	}
	for len(statements) > 0 && err == nil {
		var step string
		step, statements = firstStep(statements)
		if isControl(step) {
			err = s.control(ctx, step)
		} else {
			err = s.runConnected(ctx, step)
		}
	}
	return err
}

// control runs a transaction control statement, such as BEGIN, COMMIT or SAVEPOINT, and updates s.tx and s.conn.
func (s *Session) control(ctx context.Context, statement string) error {
	err := s.sendControl(ctx, statement)
	switch {
	case s.tx == nil:
		s.conn = s.conn.after("ROLLBACK")
	case err == nil:
		s.conn = s.conn.after(statement)
	}
	return err
}

// sendControl sends a transaction control statement, and updates s.tx. As in SQLite, a SAVEPOINT outside a transaction
// begins one, and releasing that savepoint commits it.
func (s *Session) sendControl(ctx context.Context, statement string) error {
	c := classOf(statement)
	if c.Verb == syntax.VerbSavepoint && s.tx == nil {
		if err := s.begin(ctx, client.Deferred); err != nil {
			return err
		}
	}
	if c.Verb == syntax.VerbRelease && s.conn.inTransaction() && !s.conn.after(statement).inTransaction() {
		c.Verb = syntax.VerbCommit
	}
	switch tx := s.tx; {
	case c.Verb == syntax.VerbBegin && tx != nil:
		return errNested
	case c.Verb == syntax.VerbBegin && c.Mode == record.SQLImmediate:
		return s.begin(ctx, client.Immediate)
	case c.Verb == syntax.VerbBegin && c.Mode == record.SQLDeferred:
		return s.begin(ctx, client.Deferred)
	case hasVerb(statement, "BEGIN"):
		return usage.Invalid("BEGIN", "takes only DEFERRED, IMMEDIATE or EXCLUSIVE; is a semicolon missing?")
	case tx == nil:
		return errNoBegin(statement)
	// The statement concerns a savepoint or is invalid. The node handles both cases.
	case !endsTransaction(c.Verb):
		_, err := tx.Exec(ctx, statement)
		return err
	case c.Verb == syntax.VerbRollback:
		s.tx = nil
		return tx.Rollback(ctx)
	default:
		s.tx = nil
		return errors.Join(tx.Commit(ctx), tx.Rollback(ctx))
	}
}

// begin opens a transaction and keeps it alive in the background, so that it does not time out as idle
// while the user types.
func (s *Session) begin(ctx context.Context, mode client.SQLMode) error {
	tx, err := s.Arrays().Begin(ctx, client.SQLTxOptions{Mode: mode, KeepAlive: true})
	if err != nil {
		return err
	}
	if pragmas := s.conn.takePragmas(); pragmas != "" {
		if _, err := tx.Script(ctx, pragmas, nil); err != nil {
			return errors.Join(err, tx.Rollback(ctx))
		}
	}
	s.tx = tx
	return nil
}

// runNested runs a script that contains savepoints or ROLLBACK. The whole script runs in one transaction,
// like any other script, so each BEGIN block inside it becomes a savepoint.
func (s *Session) runNested(ctx context.Context, statements []string, params []any) (err error) {
	if statements, err = nest(statements); err != nil {
		return err
	}
	// The shell's .read command can run a script inside an open transaction. A savepoint keeps the script
	// atomic there.
	if s.tx != nil {
		statements = slices.Concat([]string{"SAVEPOINT script"}, statements, []string{"RELEASE script"})
		total, err := s.runSteps(ctx, statements, params)
		if err != nil {
			// Undo the failed script. The error is ignored, because the rollback fails only if the whole
			// transaction has already ended.
			_, _ = s.runSteps(ctx, []string{"ROLLBACK TO script", "RELEASE script"}, nil)
			return err
		}
		return s.printResults(total)
	}
	if err := s.begin(ctx, client.Immediate); err != nil {
		return err
	}
	total, err := s.runSteps(ctx, statements, params)
	if err != nil {
		return errors.Join(err, s.control(ctx, "ROLLBACK"))
	}
	if err := s.control(ctx, "COMMIT"); err != nil {
		return err
	}
	return s.printResults(total)
}

// nest replaces BEGIN, COMMIT and ROLLBACK with the equivalent savepoint statements.
func nest(statements []string) (nested []string, err error) {
	open := false
	for _, statement := range statements {
		switch verb := classOf(statement).Verb; {
		case verb == syntax.VerbBegin && open:
			return nil, errNested
		case endsTransaction(verb) && !open:
			return nil, errNoBegin(statement)
		case verb == syntax.VerbBegin:
			nested = append(nested, `SAVEPOINT "begin"`)
			open = true
		case verb == syntax.VerbRollback:
			nested = append(nested, `ROLLBACK TO "begin"`, `RELEASE "begin"`)
			open = false
		case verb == syntax.VerbCommit:
			nested = append(nested, `RELEASE "begin"`)
			open = false
		default:
			nested = append(nested, statement)
		}
	}
	if open {
		return nil, errUnended
	}
	return nested, nil
}

// runSteps runs statements, which may include savepoint statements, in the open transaction. The returned
// RowsAffected and LastInsertID exclude changes that were rolled back.
func (s *Session) runSteps(ctx context.Context, statements []string, params []any) (*client.ScriptResult, error) {
	total, saved := &client.ScriptResult{}, map[string]client.ScriptResult{}
	for len(statements) > 0 {
		var step string
		step, statements = firstStep(statements)
		if !isControl(step) {
			r, err := s.script(ctx, step, params)
			if err != nil {
				return nil, err
			}
			total.RowsAffected, total.LastInsertID = total.RowsAffected+r.RowsAffected, r.LastInsertID
			total.Results = append(total.Results, r.Results...)
			continue
		}
		if _, err := s.tx.Exec(ctx, step); err != nil {
			return nil, err
		}
		switch c := classOf(step); c.Verb {
		case syntax.VerbSavepoint:
			saved[c.Name] = *total
		case syntax.VerbRollbackTo:
			total.RowsAffected, total.LastInsertID = saved[c.Name].RowsAffected, saved[c.Name].LastInsertID
		}
	}
	return total, nil
}

// splitScript returns the statements of a text.
func splitScript(text string) (statements []string, err error) {
	all, err := syntax.Split(text)
	for _, statement := range all {
		statements = append(statements, string(statement.SQL))
	}
	return statements, err
}
