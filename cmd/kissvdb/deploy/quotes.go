package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// Most builds of SQLite take a double-quoted name for a string if no column has that name. The nodes refuse the first
// such name, and only a database that accepts it can find the next one.

// quotedLog precedes such a name in SQLite's log.
const quotedLog = "double-quoted string literal: "

// addedColumnAdvice replaces SQLite's advice to use single quotes if isDrizzleCopy is true. drizzle-kit also selects the
// columns that the migration adds, and single quotes would store the name of such a column in every row.
const addedColumnAdvice = "if the migration adds this column, remove it from both lists of the INSERT"

// isDrizzleCopy reports whether sql is the statement with which Drizzle copies a table.
func isDrizzleCopy(sql string) bool { return strings.Contains(sql, "INSERT INTO `__new_") }

// explainAddedColumn corrects SQLite's advice in the message of a statement's error.
func explainAddedColumn(message, sql string) string {
	cause, advised := strings.CutSuffix(message, " - should this be a string literal in single-quotes?")
	if !advised || !isDrizzleCopy(sql) {
		return message
	}
	return cause + ": " + addedColumnAdvice
}

// listQuotedStrings adds all double-quoted strings of the pending migrations to an error about one such string. It
// returns other errors unchanged. stored is the schema before the migrations.
func listQuotedStrings(ctx context.Context, cause error, stored schema, pending []*migration) error {
	if !isRefusal(cause) || !sqltext.IsUnknownQuotedColumn(cause) {
		return cause
	}
	var list []string
	// If the search fails, the list is only incomplete.
	_ = withPrivateDatabase(ctx, func(db *sqlite3.Conn) error {
		finder, err := newQuoteFinder(db, stored)
		if err != nil {
			return err
		}
		for s := range allSteps(pending) {
			found := finder.find(s.sql)
			if len(found) == 0 {
				continue
			}
			item := fmt.Sprintf("%s: %s", s.at, strings.Join(found, ", "))
			if isDrizzleCopy(s.sql) {
				item += " (" + addedColumnAdvice + ")"
			}
			list = append(list, item)
		}
		return nil
	})
	if list == nil {
		return cause
	}
	return fmt.Errorf("%w; these double-quoted names in the new migrations match no column: %s", cause, strings.Join(list, "; "))
}

// A quoteFinder follows migrations in a private database, whose log names each double-quoted string. It ignores the
// errors of statements, so that one mistake does not hide the strings after it.
type quoteFinder struct {
	db     *sqlite3.Conn
	logged []string
}

// SQLite resolves the names in views and triggers only when they are used, or when a column is renamed. The rename
// also gives their strings single quotes, so each string is logged once. writable_schema makes it ignore broken objects.
const resolveSchema = `PRAGMA writable_schema=ON; CREATE TABLE kissvdb_probe (a); ALTER TABLE kissvdb_probe RENAME a TO b;
DROP TABLE kissvdb_probe; PRAGMA writable_schema=OFF`

func newQuoteFinder(db *sqlite3.Conn, stored schema) (*quoteFinder, error) {
	for _, o := range stored {
		_ = db.Exec(o.SQL) // A virtual table creates its shadow tables itself.
	}
	_ = db.Exec(resolveSchema)
	f := &quoteFinder{db: db}
	return f, db.ConfigLog(func(_ sqlite3.ExtendedErrorCode, message string) {
		if name, ok := strings.CutPrefix(message, quotedLog); ok {
			f.logged = append(f.logged, name)
		}
	})
}

// find returns the distinct double-quoted strings of a statement, and makes its changes to the schema.
func (f *quoteFinder) find(sql string) (found []string) {
	f.logged = nil
	if shapesSchema(sql) {
		_ = f.db.Exec(sql)
		if kind := sqlchange.Parse(sql).Type; f.logged != nil || kind == "view" || kind == "trigger" {
			_ = f.db.Exec(resolveSchema)
		}
	} else if compiled, _, err := f.db.Prepare(sql); err == nil {
		_ = compiled.Close()
	}
	for token := range syntax.Tokens(sql) {
		isLogged := slices.ContainsFunc(f.logged, func(name string) bool { return isLoggedAs(token, name) })
		if isLogged && !slices.Contains(found, token) {
			found = append(found, token)
		}
	}
	return found
}

// maxLogged is a length up to which the log has the whole of a name.
const maxLogged = 128

// isLoggedAs reports whether name is what the log has for a token. A name without its closing quote has been shortened.
func isLoggedAs(token, name string) bool {
	isShortened := strings.Count(name, `"`)%2 == 1
	return token == name || isShortened && len(token) > maxLogged && strings.HasPrefix(token, name)
}
