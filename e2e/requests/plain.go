package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"github.com/ncruces/go-sqlite3/ext/rtree"

	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

// maxCompared is the maximum size in bytes of a request or a database that is compared with plain SQLite.
const maxCompared = 512 << 10

// maxDepth limits the depth of expressions in plain SQLite. A deeper expression can overflow its stack.
const maxDepth = 200

// errTooDeep means that a statement cannot be compared, because plain SQLite runs with a smaller stack than
// the node.
var errTooDeep = errors.New("the expression is too deep")

// lastRowid is the largest possible rowid. Once a table contains it, SQLite picks new rowids at random.
const lastRowid = "9223372036854775807"

var (
	// departures matches SQL for which KissVDB deliberately differs from SQLite, as docs/SQL.md describes.
	departures = regexp.MustCompile(`(?i)random|'now'|CURRENT_|localtime|changes\(|exp\(|pow\(|` + lastRowid + `|` +
		`SELECT rowid,f,|PRAGMA|temp\b|ATTACH|VACUUM|EXPLAIN|_kissvdb|sqlite_|\x00|(CREATE|ALTER) .*(--|/\*)|` +
		`(^|;|\*/) *(BEGIN|COMMIT|ROLLBACK|SAVEPOINT|RELEASE)`)
	// shadowMismatch matches the error for an invalid foreign key to a shadow table of an R*Tree. Plain SQLite
	// reports it when it opens the R*Tree, and a node only when it writes to that shadow table.
	shadowMismatch = regexp.MustCompile(`(?i)foreign key mismatch .* referencing ".*_(node|rowid|parent)"`)
	// ownRefusals matches the errors with which a node can refuse SQL that plain SQLite accepts: exceeded
	// limits, and statements that were sent to the wrong route.
	ownRefusals = regexp.MustCompile(`SQLITE_(TOOBIG|INTERRUPT|NOMEM|FULL)|too large|too many terms|Recursion limit|` +
		`pattern too complex|nested too deep|only reads|there is no statement|there is more behind|parameters`)
)

// sqlOracle expects SQL to have the same outcome as in plain SQLite, on a copy of the database.
func sqlOracle(r *runner, req *grammar.Request) (verdict, error) {
	sql, ok := plainSQL(req)
	if !ok || r.primary.tap.SQLTransactions().Stats().Open > 0 {
		return nil, nil
	}
	var plain *sqlite3.Conn
	err := r.primary.readDatabase(func(path string) (err error) {
		plain, err = copyDatabase(path)
		return err
	})
	if plain == nil {
		return nil, err
	}
	return func(res *response) error {
		defer func() {
			// A panic means that SQLite's stack has overflowed, after which even Close must not be called.
			if recover() == nil {
				plain.Close()
			}
		}()
		refused := strings.Contains(res.Body.String(), `"error":"sqlite_error"`)
		if res.Code != http.StatusOK && !refused || refused && ownRefusals.Match(res.Body.Bytes()) {
			return nil
		}
		if hasLastRowid(dump(plain)) {
			return nil
		}
		err := execPlain(plain, sql, refused)
		if errors.Is(err, errTooDeep) || err != nil && shadowMismatch.MatchString(err.Error()) {
			return nil
		}
		if refused != (err != nil) {
			return fail("SQL has another outcome than in SQLite", "node: %s\nSQLite: %v", res, err)
		}
		if refused && !plain.GetAutocommit() {
			plain.Exec("ROLLBACK")
		}
		return r.primary.readDatabase(func(path string) error { return compareDatabases(path, plain) })
	}, nil
}

// execPlain runs sql in a transaction on db. mustFail means that the node has refused the same script. The
// node might not have run any of the script then, so the script could be arbitrarily slow. execPlain
// therefore sets a timeout if mustFail is true.
func execPlain(db *sqlite3.Conn, sql string, mustFail bool) (err error) {
	defer func() {
		if err != nil && strings.Contains(err.Error(), "Expression tree is too large") {
			err = errTooDeep
		}
	}()
	usual := db.Limit(sqlite3.LIMIT_EXPR_DEPTH, maxDepth)
	// Restore the limit afterwards, because the schema may contain a deeper expression.
	defer db.Limit(sqlite3.LIMIT_EXPR_DEPTH, usual)
	if mustFail {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		defer db.SetInterrupt(db.SetInterrupt(ctx))
	}
	if err := db.Exec("PRAGMA foreign_keys=ON; BEGIN; " + sql); err != nil {
		return err
	}
	return db.Exec("COMMIT")
}

// plainSQL returns the statements of a request that plain SQLite can run as they are.
func plainSQL(req *grammar.Request) (sql string, ok bool) {
	if req.Path != "/v1/sql/exec" || len(req.Body) > maxCompared || req.Header.Get("Idempotency-Key") != "" {
		return "", false
	}
	sql = req.Body
	if req.Header.Get("Content-Type") != "application/sql" {
		var body struct {
			SQL        string
			Statements []struct{ SQL string }
		}
		if decode(req.Body, &body) != nil ||
			strings.Contains(req.Body, `"params"`) || strings.Contains(req.Body, `"transaction"`) {
			return "", false
		}
		sql = body.SQL
		for _, s := range body.Statements {
			sql += s.SQL + "; "
		}
	}
	return sql, !departures.MatchString(sql)
}

// copyDatabase returns an in-memory copy of the database at path. It returns nil if the database is larger
// than maxCompared, or if the schema uses a feature in which KissVDB deliberately differs from SQLite (see
// departures).
func copyDatabase(path string) (*sqlite3.Conn, error) {
	file, err := sqlite3.OpenFlags(path, sqlite3.OPEN_READONLY)
	if err != nil {
		return nil, err
	}
	query := fmt.Sprintf("SELECT page_count*page_size > %d FROM pragma_page_count, pragma_page_size", maxCompared)
	size := selectRows(file, query)
	schema := selectRows(file, userSchema)
	file.Close()
	if size[0] != "INTEGER 0" || slices.ContainsFunc(schema, departures.MatchString) {
		return nil, nil
	}
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		return nil, err
	}
	_, err = db.Config(sqlite3.DBCONFIG_DEFENSIVE, true)
	if err = errors.Join(err, db.Restore("main", "file:"+path+"?mode=ro"), registerModules(db)); err != nil {
		db.Close()
		return nil, err
	}
	return db, nil
}

// registerModules registers the FTS5 and R*Tree modules, and then reloads the schema.
//
// The reload is needed because registration makes SQLite load the schema before it knows the modules. SQLite
// then fails to recognize the modules' internal ("shadow") tables. The PRAGMA only discards the loaded
// schema, and the SELECT loads it again. Without the SELECT, a following CREATE TABLE would check its table
// name before the schema is reloaded.
func registerModules(db *sqlite3.Conn) error {
	const reload = "PRAGMA writable_schema=RESET; SELECT 1 FROM sqlite_schema LIMIT 0"
	return errors.Join(fts5.Register(db), rtree.Register(db), db.Exec(reload))
}

// hasLastRowid reports whether the dumped rows of a database contain the largest possible rowid, after
// which SQLite chooses new rowids at random.
func hasLastRowid(rows []string) bool {
	return slices.ContainsFunc(rows, func(row string) bool { return strings.Contains(row, lastRowid) })
}

func compareDatabases(path string, plain *sqlite3.Conn) error {
	file, err := sqlite3.OpenFlags(path, sqlite3.OPEN_READONLY)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := registerModules(file); err != nil {
		return err
	}
	got, want := append(dump(file), "the end"), append(dump(plain), "the end")
	if hasLastRowid(want) {
		return nil
	}
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fail("SQL leaves other data than in SQLite", "node: %s\nSQLite: %s", got[i], want[i])
		}
	}
	return nil
}

const (
	usersOwn   = `name NOT LIKE '\_kissvdb%' ESCAPE '\' AND name NOT LIKE 'sqlite%'`
	userSchema = `SELECT sql FROM sqlite_schema WHERE ` + usersOwn + ` ORDER BY type, name`
	userTables = `SELECT printf('SELECT * FROM "%w"', name) FROM pragma_table_list
		WHERE type IN ('table', 'virtual') AND ` + usersOwn + ` ORDER BY name`
)

// dump returns the schema and the rows of db as text. It omits the rows of shadow tables, because they
// depend on when the virtual table was flushed.
func dump(db *sqlite3.Conn) []string {
	lines := selectRows(db, userSchema)
	tables, _, err := db.Prepare(userTables)
	if err != nil {
		return append(lines, err.Error())
	}
	defer tables.Close()
	for tables.Step() {
		query := tables.ColumnText(0)
		lines = append(append(lines, query), selectRows(db, query)...)
	}
	return lines
}

// selectRows returns the rows of a query as text, and then its error if it has one.
func selectRows(db *sqlite3.Conn, query string) (rows []string) {
	s, _, err := db.Prepare(query)
	if err != nil {
		return []string{err.Error()}
	}
	defer s.Close()
	for s.Step() {
		var row []string
		for i := range s.ColumnCount() {
			row = append(row, s.ColumnType(i).String(), s.ColumnText(i))
		}
		rows = append(rows, strings.Join(row, " "))
	}
	if s.Err() != nil {
		rows = append(rows, s.Err().Error())
	}
	return rows
}
