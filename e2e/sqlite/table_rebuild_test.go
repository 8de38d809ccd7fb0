package sqlite

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "github.com/ncruces/go-sqlite3/driver"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	_ "github.com/kissvdb/kissvdb/api/client/sqldriver"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/sqltext"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// A rebuildCase is a case of api/client/testdata/rebuilds.json. The README beside that file describes its members.
type rebuildCase struct {
	Name, Schema, Varies string
	Except               map[string]string
	Steps                []rebuildStep
}

// A rebuildStep is one request of a program.
type rebuildStep struct {
	By, SQL, Refused string
	script           bool // SQL holds several steps.
}

func (s *rebuildStep) UnmarshalJSON(data []byte) error {
	if s.script = data[0] == '"'; s.script {
		return json.Unmarshal(data, &s.SQL)
	}
	type members rebuildStep
	return json.Unmarshal(data, (*members)(s))
}

// rebuildCases returns the cases, with the SQL of their schemas and with their scripts split into steps.
func rebuildCases(t *testing.T) []rebuildCase {
	var table struct {
		Schemas map[string][]string
		Cases   []rebuildCase
	}
	data, err := os.ReadFile(harness.Path("api/client/testdata/rebuilds.json"))
	if err := cmp.Or(err, json.Unmarshal(data, &table)); err != nil {
		t.Fatal(err)
	}
	for i, c := range table.Cases {
		var steps []rebuildStep
		for _, step := range c.Steps {
			if !step.script {
				steps = append(steps, step)
				continue
			}
			for _, s := range sqltext.Split(step.SQL) {
				steps = append(steps, rebuildStep{SQL: s.SQL})
			}
		}
		table.Cases[i].Schema, table.Cases[i].Steps = strings.Join(table.Schemas[c.Schema], ";"), steps
	}
	return table.Cases
}

// sampledCases returns the cases for a client. In the sample, only the Go client gets all, and the others every sixth.
func sampledCases(t *testing.T, client string) (cases []rebuildCase) {
	for i, c := range rebuildCases(t) {
		if client == "Go" || *allRebuilds || i%testenv.Sample(6, 1) == 0 {
			cases = append(cases, c)
		}
	}
	return cases
}

// A rebuildWay connects a program to a database, with foreign keys on. The function that it returns sends one request.
type rebuildWay func(t *testing.T, url string) (send func(sql string) error)

// run sends the steps of each program through its own connection, continues after errors, and returns the errors.
func (connect rebuildWay) run(t *testing.T, url string, steps []rebuildStep) (errs []error) {
	programs := map[string]func(string) error{}
	for _, step := range steps {
		if programs[step.By] == nil {
			programs[step.By] = connect(t, url)
		}
		errs = append(errs, programs[step.By](step.SQL))
	}
	return errs
}

// checkRebuilds sends the cases through a client, step by step. The client must refuse the steps that the case marks, and
// must end as SQLite does without those steps.
func checkRebuilds(t *testing.T, client string, way rebuildWay) {
	for _, c := range sampledCases(t, client) {
		if c.Except[client] != "" {
			continue
		}
		t.Run(c.Name, func(t *testing.T) {
			url := rebuildNode(t, c.Schema)
			for i, err := range way.run(t, url, c.Steps) {
				step := c.Steps[i]
				isRight := err == nil && step.Refused == "" || err != nil && step.Refused != "" && strings.Contains(err.Error(), step.Refused)
				if !isRight && c.Varies == "" {
					t.Errorf("%s: the error is %v, want %q", step.SQL, err, step.Refused)
				}
			}
			c.checkEnd(t, url, c.Varies == "")
		})
	}
}

// checkScripts passes all statements of a case to send, which may stop at an error or undo statements. mayRefuse, if it is
// not nil, tells for which further scripts it only has to keep the rows.
func checkScripts(t *testing.T, send func(t *testing.T, url string, statements []string), mayRefuse func(script string) bool) {
	for _, c := range sampledCases(t, "") {
		if slices.ContainsFunc(c.Steps, func(s rebuildStep) bool { return s.By != "" }) {
			continue
		}
		t.Run(c.Name, func(t *testing.T) {
			var statements []string
			exact := c.Varies == ""
			for _, step := range c.Steps {
				statements = append(statements, step.SQL+";")
				exact = exact && step.Refused == ""
			}
			url := rebuildNode(t, c.Schema)
			send(t, url, statements)
			c.checkEnd(t, url, exact && (mayRefuse == nil || !mayRefuse(strings.Join(statements, " "))))
		})
	}
}

// checkEnd checks that the node has no orphans, and has kept the rows that SQLite keeps. If exact is true, it must also have
// the schema and the rows that SQLite has after the steps that are not refused.
func (c rebuildCase) checkEnd(t *testing.T, url string, exact bool) {
	ours := openPool(t, "kissvdb", url)
	got, kept := rowFacts(t, ours), rowFacts(t, inSQLite(t, c.Schema, c.Steps))
	for _, fact := range rowFacts(t, inSQLite(t, c.Schema, nil)) {
		if slices.Contains(kept, fact) && !slices.Contains(got, fact) {
			t.Errorf("the row %s is lost", fact)
		}
	}
	if orphans := allRows(t, ours, "PRAGMA foreign_key_check"); orphans != nil {
		t.Errorf("orphans are left: %q", orphans)
	}
	if !exact {
		return
	}
	accepted := slices.DeleteFunc(slices.Clone(c.Steps), func(s rebuildStep) bool { return s.Refused != "" })
	if got, want := contents(t, ours), contents(t, inSQLite(t, c.Schema, accepted)); got != want {
		t.Errorf("the results differ:\n got %s\nwant %s", got, want)
	}
}

// rebuildNode starts a node and runs a script on it.
func rebuildNode(t *testing.T, script string) (url string) {
	url, stop, err := clienttest.Serve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	if script != "" {
		if _, err := rebuildClient(t, url).Script(t.Context(), script, nil); err != nil {
			t.Fatal(err)
		}
	}
	return url
}

// inSQLite returns a database file of SQLite in which the steps have run.
func inSQLite(t *testing.T, schema string, steps []rebuildStep) *sql.DB {
	file := "file:" + filepath.Join(t.TempDir(), "twin.db") + "?_pragma=foreign_keys(1)&_pragma=synchronous(0)"
	// A refused COMMIT leaves SQLite's transaction open.
	poolWay("sqlite3", "").run(t, file, slices.Concat([]rebuildStep{{SQL: schema}}, steps, []rebuildStep{{SQL: "ROLLBACK"}}))
	return openPool(t, "sqlite3", file)
}

// poolWay connects through database/sql. A pool whose calls do not overlap has a single connection.
func poolWay(driver, options string) rebuildWay {
	return func(t *testing.T, url string) func(string) error {
		db := openPool(t, driver, url+options)
		return func(sql string) error {
			_, err := db.Exec(sql)
			return err
		}
	}
}

func openPool(t *testing.T, driver, source string) *sql.DB {
	db, err := sql.Open(driver, source)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// tableRows returns the rows of all tables, each preceded by the name of its table.
func tableRows(t *testing.T, db *sql.DB) (rows [][]any) {
	const names = `SELECT format('SELECT %Q, * FROM "%w" ORDER BY 2', name, name) FROM sqlite_schema WHERE type = 'table' ORDER BY name`
	for _, query := range allRows(t, db, names) {
		rows = append(rows, allRows(t, db, fmt.Sprint(query[0]))...)
	}
	return rows
}

// rowFacts returns the first value of every row, which identifies the row in the whole database, and its first two values.
func rowFacts(t *testing.T, db *sql.DB) (facts []string) {
	for _, row := range tableRows(t, db) {
		facts = append(facts, fmt.Sprint(row[1]))
		if len(row) > 2 && row[2] != nil {
			facts = append(facts, fmt.Sprint(row[1:3]))
		}
	}
	return facts
}

// contents returns the schema and the rows of a database.
func contents(t *testing.T, db *sql.DB) string {
	return fmt.Sprint(allRows(t, db, "SELECT sql FROM sqlite_schema WHERE sql NOT NULL ORDER BY name"), tableRows(t, db))
}

func allRows(t *testing.T, db *sql.DB, query string) (all [][]any) {
	rows, err := db.Query(query)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	columns, _ := rows.Columns() // It fails only if the rows are closed.
	for rows.Next() {
		row, targets := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			targets[i] = &row[i]
		}
		if err := rows.Scan(targets...); err != nil {
			t.Fatal(err)
		}
		all = append(all, row)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	return all
}
