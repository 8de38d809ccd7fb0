package manual

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// accountRows is the size of the table accounts, which the tests move between KissVDB and other databases.
const accountRows = 1000

// A movedColumn is a column of the table accounts.
type movedColumn struct {
	name     string
	from, to string // its type in the other database, and its declaration according to the manual
	values   string // its first values, as a list in SQL
	random   string // an expression for further values, or empty
}

// togetherAndAlone returns a table with all columns, and a table for each column.
func togetherAndAlone(columns []movedColumn) [][]movedColumn {
	tables := [][]movedColumn{columns}
	for _, c := range columns {
		tables = append(tables, []movedColumn{c})
	}
	return tables
}

// importSteps returns the n blocks of commands in a section of the manual's page on import and export.
func importSteps(t *testing.T, heading string, n int) (steps []string) {
	_, section, _ := strings.Cut(harness.ReadFile(t, "docs/IMPORT.md"), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range regexp.MustCompile("(?s)```bash\n(.*?)```").FindAllStringSubmatch(section, -1) {
		steps = append(steps, match[1])
	}
	if len(steps) != n {
		t.Fatalf("the section %s has %d steps, but the test knows %d", heading, len(steps), n)
	}
	return steps
}

// createAccounts creates the empty table in KissVDB. Every column has a default, which must replace no value.
func (w *walkthrough) createAccounts(columns []movedColumn) {
	var declarations []string
	for _, c := range columns {
		declarations = append(declarations, fmt.Sprintf(`"%s" %s DEFAULT 'default'`, c.name, c.to))
	}
	w.output("kissvdb", "sql", "DROP TABLE IF EXISTS accounts; CREATE TABLE accounts ("+strings.Join(declarations, ",")+")")
}

// selectAccounts evaluates expressions for each row in KissVDB, and returns a JSON array of objects.
func (w *walkthrough) selectAccounts(expressions []string) []byte {
	return w.output("kissvdb", "sql", "-o", "json", "SELECT "+strings.Join(expressions, ",")+" FROM accounts ORDER BY rowid")
}

// compareAccounts compares two JSON arrays of rows. reader names the program that has produced got.
func (w *walkthrough) compareAccounts(reader string, got, want []byte) {
	w.t.Helper()
	rows := w.decodeAccounts(got)
	for i, original := range w.decodeAccounts(want) {
		if !reflect.DeepEqual(rows[i], original) {
			w.t.Fatalf("in %s, row %d is\n%#.100v\nbut the original is\n%#.100v", reader, i+1, rows[i], original)
		}
	}
}

func (w *walkthrough) decodeAccounts(text []byte) (rows []map[string]any) {
	if err := json.Unmarshal(text, &rows); err != nil || len(rows) != accountRows {
		w.t.Fatalf("%d rows, %v: %.200s", len(rows), err, text)
	}
	return rows
}

// output runs a command, which may begin with variables, and returns its standard output.
func (w *walkthrough) output(command ...string) []byte {
	var stderr strings.Builder
	cmd := exec.CommandContext(w.t.Context(), "env", command...)
	cmd.Dir, cmd.Env, cmd.Stderr = w.dir, w.environ, &stderr
	out, err := cmd.Output()
	if err != nil {
		w.t.Fatalf("%s: %v\n%s", command, err, &stderr)
	}
	return out
}
