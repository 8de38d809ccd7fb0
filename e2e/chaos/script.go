package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/kissvdb/kissvdb/e2e/check"
)

// A flaw is a piece of SQL that must make its request fail.
type flaw struct {
	sql  string
	code string // the expected error code; see refusedAs
	ends bool   // whether the error rolls back an open transaction
}

const orphanPosting = "INSERT INTO postings (account, amount) VALUES (99, 1)"

// flaws returns single SQL statements that a node must refuse.
func flaws() []flaw {
	return []flaw{
		{sql: orphanPosting, code: "SQLITE_CONSTRAINT_FOREIGNKEY"},
		{sql: "DELETE FROM accounts", code: "SQLITE_CONSTRAINT_FOREIGNKEY"},
		{sql: "UPDATE OR ROLLBACK accounts SET id = 0", code: "SQLITE_CONSTRAINT_UNIQUE", ends: true},
		{sql: "UPDATE accounts SET list = zeroblob(9000000)", code: "SQLITE_TOOBIG", ends: true},
		{
			sql:  "INSERT INTO sorted (place) SELECT * FROM generate_series(1, 5) RETURNING zeroblob(2000000)",
			code: "SQLITE_TOOBIG", ends: true,
		},
	}
}

// scriptFlaws returns pieces of SQL that make a script fail, but whose errors are detected only at the end
// of the script.
func scriptFlaws() []flaw {
	return []flaw{
		{sql: "PRAGMA defer_foreign_keys=ON; " + orphanPosting, code: "SQLITE_CONSTRAINT_FOREIGNKEY"},
		{
			sql:  "PRAGMA foreign_keys=OFF; " + orphanPosting + "; PRAGMA foreign_keys=ON",
			code: "SQLITE_CONSTRAINT_FOREIGNKEY",
		},
	}
}

// cascade is a script fragment that fails unless ON DELETE CASCADE works. It has no lasting effect.
const cascade = `CREATE TABLE parents (id INTEGER PRIMARY KEY);
	CREATE TABLE children (parent REFERENCES parents ON DELETE CASCADE, siblings CHECK (siblings = 0));
	INSERT INTO parents VALUES (1); INSERT INTO children VALUES (1, 0); DELETE FROM parents;
	INSERT INTO children SELECT NULL, count(*) FROM children;
	DROP TABLE children; DROP TABLE parents`

// scriptTransfer moves an amount between two accounts with an SQL script. Sometimes the script includes SQL
// that must fail (see flaw), in which case it must be refused and have no effect.
func (w *worker) scriptTransfer(ctx context.Context) error {
	postings := w.transfer()
	var parts []string
	for _, p := range postings {
		const insert = "INSERT INTO postings (id, account, amount) VALUES (%d, %d, %d)"
		parts = append(parts, fmt.Sprintf(insert, p.ID, p.Account, p.Amount))
	}
	var bad flaw
	switch w.random.IntN(4) {
	case 0:
		parts = append(parts, cascade)
	case 1, 2:
		bad = choose(w.random, append(flaws(), scriptFlaws()...)...)
		parts = append(parts, bad.sql)
	}
	script := strings.Join(parts, "; ")
	statements := strings.Count(script, ";") + 1

	op := check.Op{Client: w.id, Call: w.history.Now(), Transaction: &check.Transaction{Postings: postings}}
	var out struct{ Statements int }
	offset, outcome, err := w.send(ctx, "/v1/sql/exec", object{"sql": script, "script": true}, &out)
	op.Offset, op.Outcome = offset, outcome
	if bad.sql != "" {
		op.Offset, op.Outcome = 0, check.Never
	}
	w.history.Add(op)
	switch {
	case outcome == check.Refused && (bad.sql == "" || !refusedAs(err, bad.code)):
		return fmt.Errorf("%s: %w", script, err)
	case outcome == check.Done && (bad.sql != "" || out.Statements != statements):
		return fmt.Errorf("%s: is accepted with %d statements", script, out.Statements)
	}
	return nil
}
