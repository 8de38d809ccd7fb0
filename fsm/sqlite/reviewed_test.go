package sqlite

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestReviewed checks that statements can use nothing that was not reviewed for determinism.
// The engine, the driver and the version of Go may each add something.
func TestReviewed(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/reviewed.txt")
	if err != nil {
		t.Fatal(err)
	}
	reviewed := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		if kind, names, ok := strings.Cut(strings.TrimSpace(line), " "); ok && kind != "#" {
			reviewed[kind] = append(reviewed[kind], strings.Fields(names)...)
		}
	}
	w, exec := testWriter(t)
	exec("CREATE TABLE t AS SELECT 1 FROM json_each('[]'), json_tree('[]')") // these modules are registered on first use
	for kind, offered := range map[string]string{
		"function":  "SELECT DISTINCT name || '/' || narg FROM pragma_function_list",
		"module":    "SELECT name FROM pragma_module_list WHERE name NOT LIKE 'pragma%'",
		"collation": "SELECT name FROM pragma_collation_list",
		"pragma":    "SELECT name FROM pragma_pragma_list",
	} {
		var names []string
		err := w.c.queryEach(offered, func(row *sqlite3.Stmt) error {
			names = append(names, row.ColumnText(0))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if kind == "pragma" {
			names = slices.DeleteFunc(names, func(name string) bool { return w.refuses("INSERT INTO t SELECT 1 FROM pragma_" + name) })
		}
		slices.Sort(names)
		slices.Sort(reviewed[kind])
		for _, name := range names {
			if !slices.Contains(reviewed[kind], name) {
				t.Errorf("%s %s was not reviewed: see testdata/reviewed.txt", kind, name)
			}
		}
		for _, name := range reviewed[kind] {
			if !slices.Contains(names, name) {
				t.Errorf("%s %s does not exist", kind, name)
			}
		}
	}
}

// refuses reports whether a client statement fails to compile.
func (w *writer) refuses(sql string) bool {
	stmt, err := w.c.compile(sql)
	return err != nil || stmt.Close() != nil
}

// TestRootPageIsHidden checks that writes cannot observe the page layout, which differs
// between nodes.
func TestRootPageIsHidden(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(a, b)")
	exec("CREATE VIEW v AS SELECT name, rootpage AS page FROM sqlite_schema WHERE name = 't'")
	for _, sql := range []string{
		"INSERT INTO t SELECT name, rootpage FROM sqlite_schema",
		"INSERT INTO t SELECT name, RootPage FROM main.sqlite_master AS s",
		"INSERT INTO t SELECT * FROM v",
	} {
		exec(sql)
	}
	row, err := w.c.queryRow("SELECT count(*), count(b) FROM t")
	if err != nil || row[0] == int64(0) || row[1] != int64(0) {
		t.Errorf("rows, and rows with a page: %v, %v", row, err)
	}
	x := record.NewSQLExec(record.SQLStatement{SQL: []byte("SELECT uuid()")})
	if _, f, err := w.exec(operation{x: x}); f == nil || f.Message != "no such function: uuid" || errors.Is(err, sqlite3.ERROR) {
		t.Errorf("uuid: %v, %v", f, err)
	}
}
