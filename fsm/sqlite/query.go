package sqlite

import (
	"context"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// Query is a read-only statement whose rows are collected in memory.
type Query struct {
	record.SQLStatement
	// Large removes the row limit and raises the size limit of the result. It is used in transactions,
	// which cannot stream rows, because their next statement may arrive before the last row has been read.
	Large bool
	// ColumnsOnly asks for the result of Reader.Columns. The statement does not run, so it may be a write.
	ColumnsOnly bool
	Now         int64 // the time of day in Unix ms; not used by Reader.Query
}

// queryAt is like Query, but uses q.Now as the current time.
func (r *Reader) queryAt(ctx context.Context, q *Query) (record.SQLResult, error) {
	r.c.host.Now = q.Now
	return r.Query(ctx, q)
}

// Query runs a read-only statement and returns its rows. It is canceled with ctx. A
// refusal is a *fault.Error; other errors are local failures.
func (r *Reader) Query(ctx context.Context, q *Query) (res record.SQLResult, err error) {
	if q.ColumnsOnly {
		res.Columns, res.Types, err = r.Columns(ctx, string(q.SQL))
		return res, err
	}
	return r.query(ctx, q, (*conn).results)
}

// query implements Query. The function results runs the compiled statement.
func (r *Reader) query(
	ctx context.Context, q *Query, results func(*conn, *statement, *budget) (record.SQLResult, error),
) (res record.SQLResult, err error) {
	if err := r.loadSchema(); err != nil {
		return res, err
	}
	left, tooLarge := r.queryBudget(ctx), errResultTooLarge
	if q.Large {
		left.result.limit = largeResult()
		tooLarge = errTransactionResultTooLarge
	}
	if allowanceOf(ctx) > 0 {
		tooLarge = errTooLargeForAllowance
	}
	err = r.run(left, &q.SQLStatement, func(s *statement) (err error) {
		res, err = results(r.c, s, left)
		if err == nil && r.c.host.Meter.Steps > left.steps {
			err = errSteps // A function call was skipped at the step limit, so the rows may be wrong.
		}
		_, res.Types = s.columns()
		return err
	})
	if left.result.excess() != nil {
		err = tooLarge
	}
	return res, r.explain(left, err)
}

// errResultTooLarge suggests streaming, so it is used only for queries. Writes cannot stream their rows.
var errResultTooLarge = refuseAs(sqlite3.TOOBIG, "the query returns more than %d rows or %d MiB: "+
	"ask for fewer rows with LIMIT, or stream all rows with \"Accept: application/x-ndjson\"",
	maxRows, maxRowBytes>>20)

var errTransactionResultTooLarge = refuseAs(sqlite3.TOOBIG, "the query returns more than %d MiB within a transaction: "+
	"ask for fewer rows with LIMIT, or outside the transaction", maxLargeBytes>>20)

// reads reports whether a statement returns rows and changes nothing. EXPLAIN does not run the
// explained statement.
func (s *statement) reads() bool {
	switch syntax.FirstWord(s.SQL()) {
	case "EXPLAIN", "PRAGMA": // The authorizer has already denied pragmas that write.
		return true
	case "SELECT", "WITH", "VALUES":
		return s.ReadOnly()
	}
	return false
}

// authorizeRead is the authorizer callback for queries. It does not deny writes, because virtual tables and
// EXPLAIN compile writes without running them. Statements that really write are rejected later, by
// statement.reads.
func (a *authorizer) authorizeRead(
	action sqlite3.AuthorizerActionCode, name3rd, name4th, schema, inner string,
) sqlite3.AuthorizerReturnCode {
	if !a.client || a.validating {
		return a.authorize(action, name3rd, name4th, schema, inner)
	}
	switch {
	case action == sqlite3.AUTH_ANALYZE:
		return sqlite3.AUTH_OK // statement.reads rejects ANALYZE later, as a write.
	case action == sqlite3.AUTH_PRAGMA && syntax.IsStoreTable(name4th):
		return sqlite3.AUTH_IGNORE // Return no rows, as if the table did not exist.
	case syntax.IsStoreTable(name3rd) || syntax.IsStoreTable(name4th):
		return a.deny(errReservedTable)
	}
	switch action {
	case sqlite3.AUTH_ATTACH, sqlite3.AUTH_DETACH, sqlite3.AUTH_TRANSACTION, sqlite3.AUTH_SAVEPOINT:
		return a.deny(forbidden(action))
	case sqlite3.AUTH_PRAGMA:
		a.listsTables = strings.EqualFold(name3rd, "table_list")
		return a.readPragma(name3rd, name4th)
	}
	return sqlite3.AUTH_OK
}

// readPragma allows pragmas that return information about the data and set nothing.
func (a *authorizer) readPragma(name, value string) sqlite3.AuthorizerReturnCode {
	name = strings.ToLower(name)
	switch {
	case describesTables(name), name == "table_list", name == "integrity_check", name == "quick_check":
		return sqlite3.AUTH_OK
	case isReadable(name) && !a.sets(name, value):
		return sqlite3.AUTH_OK
	}
	return a.deny(refuse("PRAGMA %s: only a PRAGMA that describes the data is allowed in a query, "+
		"and the settings of connections are fixed", name))
}

// isReadable reports whether a query may use a pragma without a value.
func isReadable(pragma string) bool {
	switch pragma {
	case "application_id", "collation_list", "compile_options", "data_version", "defer_foreign_keys", "encoding",
		"foreign_keys", "freelist_count", "function_list", "legacy_alter_table", "module_list", "page_count",
		"pragma_list", "recursive_triggers", "schema_version", "user_version":
		return true
	}
	return syntax.IsTuningPragma(pragma)
}
