package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// keyCheck finds the violations of foreign keys that a transaction has added. An imported database may have had
// violations before, and may keep them.
type keyCheck struct {
	tx *client.SQLTx
	// committed sees the database as it was before tx. That state cannot change, because tx holds the write lock.
	committed *client.Client
	before    *survey // nil until a violation has been found
	// inherited is true if the last check has found violations, all of which the database had before.
	inherited bool
}

// A survey lists the violations in a database.
type survey struct {
	tables     map[string]bool // the folded names of all tables
	violations []violation
}

// A violation stands for the rows of a table that refer to the same missing row. Rowids could not identify a
// violation, because they may change when a migration copies the table.
type violation struct {
	Table  string
	Parent string
	Key    string // the missing key; empty in a table without rowids, whose rows SQLite's check does not identify
	Rows   int
	// mismatch is set if SQLite cannot check the table, for example because a parent key is not unique.
	mismatch error
}

func (v violation) err() error {
	if v.mismatch != nil {
		return v.mismatch
	}
	return fmt.Errorf("a foreign key is violated: %s", v.describe())
}

// describe names the missing key and the rows that refer to it.
func (v violation) describe() string {
	if v.mismatch != nil {
		return v.mismatch.Error()
	}
	missing := "parent"
	if v.Key != "" {
		missing = fmt.Sprintf("key (%.100s)", v.Key)
	}
	return fmt.Sprintf("%s lacks the %s for %s of %s", v.Parent, missing, results.Count(v.Rows, "row"), v.Table)
}

// prepareCommit makes the commit accept what the last check has accepted, so that a dry run predicts its outcome.
// miscounted is the result of mayMiscount.
func (k *keyCheck) prepareCommit(ctx context.Context, miscounted bool) (err error) {
	switch {
	case k.inherited:
		// The commit does not always recognize earlier violations, for example an invalid foreign key in a renamed table.
		_, err = k.tx.Script(ctx, "PRAGMA foreign_keys=UNCHECKED; PRAGMA foreign_keys=ON", nil)
	case miscounted:
		// Once foreign keys have been off, the commit examines the rows instead of the counter.
		_, err = k.tx.Script(ctx, "PRAGMA foreign_keys=OFF; PRAGMA foreign_keys=ON", nil)
	}
	return err
}

// mayMiscount reports whether SQLite's counter of deferred violations can be wrong after the pending migrations. It
// stays too high if a violation ends with its table or column, and gets too low if an earlier violation is repaired.
func mayMiscount(stored schema, pending []*migration) bool {
	defers := slices.ContainsFunc(stored, func(o object) bool { return syntax.HasToken(o.SQL, "DEFERRED") })
	writesRows := false
	for s := range allSteps(pending) {
		if s.dropsTable() {
			return true
		}
		changesRows := s.Op == sqlchange.OpInsert || s.Op == sqlchange.OpUpdate || s.Op == sqlchange.OpDelete
		defers = defers || s.defersKeys() || !changesRows && syntax.HasToken(s.sql, "DEFERRED")
		writesRows = writesRows || changesRows
	}
	return defers && writesRows
}

// check returns an error if the transaction has added a violation. It reads the tables only once if there is none.
func (k *keyCheck) check(ctx context.Context) error {
	found, err := query[struct{}](ctx, k.tx, "SELECT 1 FROM pragma_foreign_key_check LIMIT 1")
	k.inherited = len(found) > 0 || isMismatch(err)
	if !k.inherited {
		return err
	}
	if k.before == nil {
		if k.before, err = takeSurvey(ctx, k.committed); err != nil {
			return err
		}
	}
	after, err := takeSurvey(ctx, k.tx)
	if err != nil {
		return err
	}
	if added := k.before.findAdded(after); added != nil {
		return added.err()
	}
	return nil
}

// findAdded returns a violation of a later survey that s lacks, or nil. A new table may take over the violations
// that other tables have lost, so that a table can be renamed.
func (s *survey) findAdded(later *survey) *violation {
	type place struct{ table, key string }
	inTable := map[place]int{}
	anywhere := map[string]int{}
	for _, v := range s.violations {
		inTable[place{syntax.FoldName(v.Table), v.Key}] += v.Rows
		anywhere[v.Key] += v.Rows
	}
	for _, v := range later.violations {
		p := place{syntax.FoldName(v.Table), v.Key}
		inTable[p] -= v.Rows
		anywhere[v.Key] -= v.Rows
		if anywhere[v.Key] < 0 || s.tables[p.table] && inTable[p] < 0 {
			return &v
		}
	}
	return nil
}

func takeSurvey(ctx context.Context, q querier) (*survey, error) {
	tables, err := query[struct{ Name string }](ctx, q, "SELECT name FROM sqlite_schema WHERE type = 'table'")
	if err != nil {
		return nil, err
	}
	s := &survey{tables: map[string]bool{}}
	for _, table := range tables {
		found, err := violationsOf(ctx, q, table.Name)
		if isMismatch(err) {
			found = []violation{{Table: table.Name, Key: mismatchKey, Rows: 1, mismatch: err}}
		} else if err != nil {
			return nil, err
		}
		s.tables[syntax.FoldName(table.Name)] = true
		s.violations = append(s.violations, found...)
	}
	return s, nil
}

func violationsOf(ctx context.Context, q querier, table string) ([]violation, error) {
	keys, err := query[struct{ ID, Rowids int }](ctx, q,
		"SELECT fkid AS id, count(rowid) AS rowids FROM pragma_foreign_key_check(?) GROUP BY fkid", table)
	if err != nil {
		return nil, err
	}
	var all []violation
	for _, key := range keys {
		value := "''"
		if key.Rowids > 0 {
			if value, err = keyExpression(ctx, q, table, key.ID); err != nil {
				return nil, err
			}
		}
		found, err := query[violation](ctx, q, `SELECT "table", parent, `+value+` AS "key", count(*) AS "rows"
			FROM pragma_foreign_key_check(?) AS violation WHERE fkid = ? GROUP BY 3`, table, key.ID)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// keyExpression returns SQL for the value that a foreign key has in the row violation.rowid. The value has no quotes,
// so it stays the same if a migration changes a column from TEXT to INTEGER.
func keyExpression(ctx context.Context, q querier, table string, id int) (string, error) {
	columns, err := query[struct{ From string }](ctx, q,
		`SELECT "from" FROM pragma_foreign_key_list(?) WHERE id = ? ORDER BY seq`, table, id)
	if err != nil {
		return "", err
	}
	var values []string
	for _, column := range columns {
		values = append(values, fmt.Sprintf("trim(quote(child.%s), '''')", sqlite3.QuoteIdentifier(column.From)))
	}
	return fmt.Sprintf("(SELECT concat_ws(', ', %s) FROM %s AS child WHERE child._rowid_ = violation.rowid)",
		strings.Join(values, ", "), sqlite3.QuoteIdentifier(table)), nil
}

// mismatchKey takes the place of the missing key if SQLite cannot enforce a foreign key.
const mismatchKey = "(mismatch)"

func isMismatch(err error) bool {
	return errors.Is(err, client.ErrSQLite) && sqltext.IsKeyMismatch(err)
}
