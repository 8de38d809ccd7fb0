package sqldriver_test

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	_ "github.com/ncruces/go-sqlite3/driver"

	"github.com/kissvdb/kissvdb/api/client/sqldriver"
)

const twinSchema = `
	CREATE TABLE p (id INTEGER PRIMARY KEY, a UNIQUE CHECK (a IS NOT 3), b);
	CREATE TABLE c (id INTEGER PRIMARY KEY AUTOINCREMENT, a REFERENCES p ON DELETE CASCADE, b NOT NULL DEFAULT 0);
	CREATE TABLE w (id, a, b INTEGER, PRIMARY KEY (a, b)) WITHOUT ROWID;
	CREATE TRIGGER g BEFORE DELETE ON c WHEN old.b = 7 BEGIN SELECT RAISE(ABORT, 'kept'); END`

// twinStatements holds statement templates. T stands for a table, {a|b} for either a or b, and each ? is
// bound to a value.
var twinStatements = []string{
	"INSERT {|OR IGNORE|OR REPLACE|OR ABORT} INTO T (a, b) VALUES (?, ?){|, (?, ?)}{| RETURNING *}",
	"INSERT INTO T VALUES (?, ?, ?)",
	"INSERT INTO p (a, b) VALUES (?, ?) ON CONFLICT (a) DO {NOTHING|UPDATE SET b = excluded.b}",
	"INSERT INTO c (a, b) SELECT id, ? FROM p ORDER BY id LIMIT 2",
	"UPDATE {|OR IGNORE} T SET {a|b} = ? WHERE id {=|>} ?{| RETURNING a, b}",
	"WITH old AS (SELECT min(id) FROM T) DELETE FROM c WHERE id IN old",
	"DELETE FROM T WHERE {a|b} = ?",
	"SELECT *, typeof(a) FROM T {|WHERE b > ?} ORDER BY 1, 2, 3",
	"SELECT count(*), total(c.b), ? FROM p LEFT JOIN c ON c.a = p.id",
	"SELECT type, name FROM sqlite_schema ORDER BY name",
	"{CREATE INDEX|CREATE UNIQUE INDEX} i ON T (b)", "DROP INDEX i", "VACUUM",
	"{BEGIN|BEGIN IMMEDIATE|COMMIT|COMMIT|ROLLBACK}",
	"{SAVEPOINT|RELEASE|ROLLBACK TO} {s|t}",
	"{SELEC 1|SELECT * FROM missing|INSERT INTO p (missing) VALUES (1)|SELECT abs(1 << 63)}",
}

func randomStatement(r *rand.Rand) (text string, args []any) {
	pick := func(options string) string {
		all := strings.Split(strings.Trim(options, "{}"), "|")
		return all[r.IntN(len(all))]
	}
	text = regexp.MustCompile(`\{.*?\}`).ReplaceAllStringFunc(twinStatements[r.IntN(len(twinStatements))], pick)
	text = regexp.MustCompile(`\bT\b`).ReplaceAllString(text, pick("p|p|c|w"))
	for range strings.Count(text, "?") {
		args = append(args, []any{1 + r.IntN(8), 1 + r.IntN(8), 1 + r.IntN(8), 1 + r.IntN(8), nil, 2.5, "ñ", []byte{1}}[r.IntN(8)])
	}
	return text, args
}

// observe runs a statement, and returns a description of everything that the caller can see of its result.
func observe(t *testing.T, c *sql.Conn, text string, args []any) string {
	outcome, err := tryStatement(t, c, text, args)
	if ours, ok := errors.AsType[*sqldriver.Error](err); ok {
		return fmt.Sprint("error ", ours.ExtendedCode)
	}
	if code, ok := errors.AsType[sqlite3.ExtendedErrorCode](err); ok {
		return fmt.Sprint("error ", int(code))
	}
	must(t, err)
	return outcome
}

func tryStatement(t *testing.T, c *sql.Conn, text string, args []any) (string, error) {
	if !strings.HasPrefix(text, "SELECT") && !strings.Contains(text, "RETURNING") {
		r, err := c.ExecContext(t.Context(), text, args...)
		if err != nil || !regexp.MustCompile(`^(INSERT|UPDATE|DELETE|WITH)`).MatchString(text) {
			return "", err
		}
		id, _ := r.LastInsertId()
		count, _ := r.RowsAffected()
		if count == 0 || !strings.HasPrefix(text, "INSERT") || strings.Contains(text, "INTO w") || strings.Contains(text, "DO UPDATE") {
			// Ignore the id. It is left over from an earlier statement, which in SQLite may even be a
			// statement that failed.
			id = 0
		}
		return fmt.Sprint(count, id), nil
	}
	rows, err := c.QueryContext(t.Context(), text, args...)
	if err != nil {
		return "", err
	}
	defer rows.Close()
	columns, _ := rows.Columns()
	outcome := fmt.Sprint(columns)
	for rows.Next() {
		row, into := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			into[i] = &row[i]
		}
		must(t, rows.Scan(into...))
		outcome += fmt.Sprintf(" %#v", row)
	}
	return outcome, rows.Err()
}

// TestTwin checks that random statements give the same results through this driver as through a plain
// SQLite driver.
func TestTwin(t *testing.T) {
	plain, err := sql.Open("sqlite3", ":memory:")
	must(t, err)
	defer plain.Close()
	var conns []*sql.Conn
	for _, db := range []*sql.DB{openDB(t, serve(t)), plain} {
		c := connect(t, db)
		c.exec(twinSchema)
		conns = append(conns, c.q.(*sql.Conn))
	}
	r, refused := rand.New(rand.NewPCG(1, 2)), 0
	const statements = 3000
	for i := range statements {
		text, args := randomStatement(r)
		got, want := observe(t, conns[0], text, args), observe(t, conns[1], text, args)
		if got != want {
			t.Fatalf("statement %d, %s %v:\n got %s\nwant %s", i, text, args, got, want)
		}
		if strings.HasPrefix(got, "error") {
			refused++
		}
	}
	if refused < statements/10 || refused > statements/2 {
		t.Errorf("%d of %d statements are refused", refused, statements)
	}
}
