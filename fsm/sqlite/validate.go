package sqlite

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Allowed selects what Validate accepts in addition to ordinary writes.
type Allowed struct {
	Reads     bool // accept statements that only read
	Temporary bool // accept statements that use temporary objects, as an open transaction does
}

// Validate rejects statements that cannot run on any database: invalid SQL, several statements in one text,
// and forbidden statements. Anything that depends on the schema is decided when the statement is applied,
// because earlier writes may still be in flight. The error is a *fault.Error, ctx.Err(), or a local
// failure.
func (q *Queries) Validate(ctx context.Context, x *record.SQLExec, allowed Allowed) error {
	if x.IsScript() && allowed.Temporary {
		if err := checkDeferralIsPlanned(x); err != nil {
			return err
		}
	}
	v := validation{q: q, script: x.IsScript(), allowed: allowed}
	defer v.close()
	for i, statement := range x.All {
		if statement.Action != record.SQLRun {
			continue
		}
		err := v.validate(ctx, &statement)
		if errors.Is(err, errLargeSchema) {
			// The schema is too large for a read connection, so the statement cannot be validated. Accept
			// it anyway, because it may be meant to shrink the schema.
			return nil
		}
		var f *fault.Error
		if x.Len() == 1 || !errors.As(err, &f) {
			if err != nil {
				return err
			}
			continue
		}
		if x.IsScript() {
			return syntax.RefuseStatement(i, statement.SQL, "%s", f.Message)
		}
		return fault.InOperation(f, i)
	}
	return nil
}

// checkDeferralIsPlanned refuses a script of an open transaction that would pass an assignment to defer_foreign_keys to
// SQLite. Apply lets an empty value pass (see authorizer.sets), and SQLite sets this pragma during compilation. Even a refused
// record could therefore change it, and a node that rebuilds the transaction without that record would differ. The check
// reads the text, because not every statement can be compiled before apply.
func checkDeferralIsPlanned(x *record.SQLExec) error {
	const pragma = "defer_foreign_keys"
	for i, s := range x.All {
		if s.Action == record.SQLRun && syntax.SetsPragma(string(s.SQL), pragma) {
			return syntax.RefuseStatement(i, s.SQL,
				"PRAGMA %s can be set only by a statement of its own, with nothing before it and no vertical tab", pragma)
		}
	}
	return nil
}

// validation holds the state of one call of Validate.
type validation struct {
	q       *Queries
	r       *Reader // opened lazily
	script  bool
	allowed Allowed
}

// open sets v.r to a new Reader. If the parameter begin is true, open also starts a read transaction and
// loads the schema.
func (v *validation) open(ctx context.Context, begin bool) (err error) {
	if v.r, err = v.q.Reader(ctx); err != nil || !begin {
		return err
	}
	if err := v.r.Begin(0); err != nil {
		return err
	}
	return v.r.loadSchema()
}

func (v *validation) close() {
	if v.r != nil {
		v.r.Close()
		v.r = nil
	}
}

func (v *validation) validate(ctx context.Context, x *record.SQLStatement) error {
	if valid, known := v.q.validated.get(x.SQL); known && (v.allowed.Reads || !valid.mayOnlyRead) {
		return checkParams(valid.params, x.Params.Len())
	}
	if v.r == nil {
		// Validate a script within one read transaction, so that the file is locked only once.
		if err := v.open(ctx, v.script); err != nil {
			return err
		}
	}
	c := v.r.c
	c.authorizer.script, c.authorizer.open = v.script, v.allowed.Temporary
	var params int
	d := &deadline{ctx: ctx, processorTime: noTimeLimit}
	err := v.r.supervise(d, func() (err error) {
		params, err = c.validate(string(x.SQL), v.allowed.Reads)
		return err
	})
	c.authorizer.script, c.authorizer.open = false, false
	if d.interrupted {
		return ctx.Err()
	}
	if err != nil {
		f, lost := c.classify(err)
		if lost != nil {
			v.r.drop()
			v.close()
			return cmp.Or(v.open(ctx, true), error(errMemory()))
		}
		if f == nil {
			return err
		}
		// Ignore errors that depend on the schema, which may change before the statement is applied.
		if (errors.Is(err, sqlite3.ERROR) || errors.Is(err, sqlite3.SCHEMA)) && !isSyntax(f.Message) {
			return nil
		}
		return f
	}
	if !v.script && !c.authorizer.temporary {
		v.q.validated.put(x.SQL, validStatement{params: params, mayOnlyRead: v.allowed.Reads})
	}
	return checkParams(params, x.Params.Len())
}

// validate compiles a statement as the writer would and returns its number of
// parameters.
func (c *conn) validate(sql string, reads bool) (params int, err error) {
	word := syntax.FirstWord(sql)
	switch word {
	case "SELECT", "VALUES", "EXPLAIN":
		if !reads {
			return 0, errReadOnly // These statements only read, whatever the schema is.
		}
	}
	c.authorizer.validating = true
	defer func() { c.authorizer.validating = false }()
	stmt, err := c.compile(sql)
	if err != nil {
		return 0, err
	}
	defer closeStatement(stmt)
	s := statement{Stmt: stmt}
	if !reads && s.reads() && (word != "PRAGMA" || !c.authorizer.script) {
		return 0, errReadOnly
	}
	return stmt.BindCount(), nil
}

// isSyntax reports whether an error of SQLite depends only on the text.
func isSyntax(message string) bool {
	return strings.HasSuffix(message, "syntax error") ||
		strings.HasPrefix(message, "unrecognized token") ||
		message == "incomplete input"
}

// validated caches valid statements, because clients repeat them.
type validated struct {
	mu    sync.RWMutex
	bySQL map[string]validStatement
}

type validStatement struct {
	params      int
	mayOnlyRead bool // true if the statement was validated with Allowed.Reads
}

func (v *validated) get(sql []byte) (s validStatement, known bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	s, known = v.bySQL[string(sql)]
	return s, known
}

func (v *validated) put(sql []byte, s validStatement) {
	if len(sql) > maxCachedLen {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.bySQL) >= maxCached || v.bySQL == nil {
		v.bySQL = map[string]validStatement{}
	}
	v.bySQL[string(sql)] = s
}

var (
	errEmpty    = refuse("there is no statement")
	errReadOnly = refuse("the statement only reads: send it to /v1/sql/query")
)

func checkParams(taken, given int) error {
	if taken != given {
		return refuse("the statement takes %d parameters, %d are given", taken, given)
	}
	return nil
}
