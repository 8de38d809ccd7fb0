package sqldump

import (
	"context"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// effects describes how a statement, or an object of the schema, can remove rows.
type effects struct {
	deletes  bool // whether it deletes rows, or drops a table or a column
	drops    bool // whether it drops a table
	replaces bool // whether it resolves a conflict by deleting a row
	inserts  bool
	// onDelete is true for a foreign key that changes its rows when their parent is deleted.
	onDelete bool
	// onWrite is true for a trigger or a constraint through which an INSERT or an UPDATE deletes rows.
	onWrite bool
}

func effectsOf(sql string) (e effects) {
	var last [3]string
	deleteTrigger := false
	for token := range syntax.Tokens(sql) {
		if token[0] == '\'' {
			token = "''" // Text can be long, and is never a keyword.
		}
		last = [3]string{last[1], last[2], syntax.FoldName(token)}
		switch before, word := last[1], last[2]; {
		case last[0] == "delete" && before == "from":
			// Dumps clear SQLite's own tables before they restore the counters and statistics.
			e.deletes = e.deletes || !strings.HasPrefix(syntax.TokenName(word), "sqlite_")
		case before == "delete" && word == "on":
			deleteTrigger = true
		case before == "delete" && (word == "cascade" || word == "set"):
			e.onDelete = true
		case last[0] == "" && before == "drop" && (word == "index" || word == "view" || word == "trigger"):
			// These objects hold no rows. After ALTER TABLE, such a word is the name of a column.
		case before == "drop":
			e.deletes = true
			e.drops = word == "table"
		case before == "replace" && (word == "into" || last[0] == "conflict" || last[0] == "or" && word != "("):
			e.replaces = true
		}
		e.inserts = e.inserts || last[2] == "into"
	}
	if syntax.FirstWord(sql) == "CREATE" {
		return effects{onDelete: e.onDelete, onWrite: (e.deletes || e.replaces) && !deleteTrigger}
	}
	return e
}

// A survey tells how a script can remove rows from the cluster. Its positions count statements from 1, and are 0 if the
// script has no such statement.
type survey struct {
	statements int
	size       int  // the bytes that the statements take in a transaction
	unfinished bool // whether a transaction is rolled back or left open

	drops        bool // whether a table is dropped
	lastDeletion int  // the position of the last statement that deletes rows
	lastRefilled int  // the position of the last such statement that an INSERT follows
	onDelete     bool // whether any object in the cluster or in the script has this effect
	cascades     *cascades

	deletesParents bool // whether it may delete a row to which a foreign key refers
	copies         bool // whether a statement reads or renames a table
	deletesCopied  bool // whether a deletion follows such a statement, as in a rebuild
}

// statementOverhead bounds the bytes that a statement takes in a transaction besides its text.
const statementOverhead = 8

// survey reads the cluster's schema and the whole script.
func (l *Loader) survey(ctx context.Context) (*survey, error) {
	objects, err := sqldb.ListSchema(ctx, sqldb.Cluster{Client: l.Client}, "true")
	if err != nil {
		return nil, err
	}
	s := &survey{cascades: newCascades()}
	for _, obj := range objects {
		e := effectsOf(obj.SQL)
		s.onDelete = s.onDelete || e.onDelete
		s.cascades.define(obj.SQL, sqlchange.Parse(obj.SQL), e)
	}
	for in := s.open(l.Input); ctx.Err() == nil; {
		r, err := in.Next()
		if errors.Is(err, io.EOF) {
			s.unfinished = s.unfinished || in.inTransaction
			return s, nil
		} else if err != nil {
			return nil, err
		}
		s.add(r, in.keysOff && !l.KeepOrphans)
	}
	return nil, ctx.Err()
}

// open returns a reader for the surveyed script.
func (s *survey) open(src *formats.Input) *session {
	return &session{script: newScriptReader(src), strict: s.onDelete && s.drops}
}

func (s *survey) add(r row.Row, keysOff bool) {
	e := effectsOf(r.Statement.SQL)
	change := sqlchange.Parse(r.Statement.SQL)
	if e.deletes {
		s.deletesParents = s.deletesParents || s.cascades.reachesParent(change.Target.Object)
		s.deletesCopied = s.deletesCopied || s.copies
	}
	s.copies = s.copies || !e.deletes && change.Sources != nil || change.Op == sqlchange.OpRename
	s.cascades.follow(r, change, e, keysOff)
	s.onDelete = s.onDelete || e.onDelete
	s.statements++
	s.size += len(r.Statement.SQL) + statementOverhead
	s.unfinished = s.unfinished || syntax.FirstWord(r.Statement.SQL) == "ROLLBACK"
	s.drops = s.drops || e.drops
	if e.deletes {
		s.lastDeletion = s.statements
	}
	if e.inserts {
		s.lastRefilled = s.lastDeletion
	}
}

// A session is a row.Reader that follows the state of a connection through a script. It replaces the statements that
// would have no effect in SQLite by bulk.NoOperation. The exception is a pragma that turns foreign keys off inside a
// transaction, because obeying it can only keep rows.
type session struct {
	script row.Reader
	// strict makes PRAGMA defer_foreign_keys count only inside a transaction, as in SQLite.
	strict bool

	inTransaction bool
	keysOff       bool
	beganOff      bool // whether foreign keys were off when the transaction began
}

func (s *session) Next() (row.Row, error) {
	r, err := s.script.Next()
	switch {
	case err != nil:
	case hasNoEffect(r.Statement.SQL) || !s.follow(r.Statement.SQL):
		r.Statement.SQL = bulk.NoOperation
	case !utf8.ValidString(r.Statement.SQL):
		r.Err = formats.ErrNotUTF8
	}
	return r, err
}

// follow updates the state, and reports whether the statement takes effect.
func (s *session) follow(sql string) bool {
	c, err := syntax.Classify(sql)
	if err != nil {
		return true // The cluster reports the error.
	}
	switch c.Verb {
	case syntax.VerbBegin:
		s.inTransaction = true
		s.beganOff = s.keysOff
	case syntax.VerbCommit:
		s.inTransaction = false
	case syntax.VerbDeferForeignKeys:
		return s.inTransaction || !s.strict
	case syntax.VerbSetForeignKeys:
		if c.On && s.inTransaction && s.beganOff {
			return false
		}
		s.keysOff = !c.On
	}
	return true
}
