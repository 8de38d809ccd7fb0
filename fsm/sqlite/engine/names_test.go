package engine

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"github.com/ncruces/go-sqlite3/ext/rtree"
)

// engineFunctions returns the types of the functions in the engine's table, by name, before
// any is wrapped.
func engineFunctions(t *testing.T) map[string]string {
	t.Helper()
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	var h Host
	if err := h.attach(db); err != nil {
		t.Fatal(err)
	}
	if err := fts5.Register(db); err != nil {
		t.Fatal(err)
	}
	if err := rtree.Register(db); err != nil {
		t.Fatal(err)
	}
	types := map[string]string{}
	for _, entry := range *h.env.X__indirect_function_table() {
		if name := functionName(entry); strings.HasPrefix(name, "_") {
			types[name] = fmt.Sprintf("%T", entry)
		}
	}
	return types
}

// TestEngineNames checks that every engine function that the meter refers to exists, and that the functions
// it treats as SQL functions match the reviewed list.
func TestEngineNames(t *testing.T) {
	t.Parallel()
	types := engineFunctions(t)
	for _, file := range []string{"meter.go", "work.go", "hiddenwork.go", "modules.go", "recursion.go", "portable.go", "pagereads.go", "halt.go"} {
		source, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(source, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				if name, err := strconv.Unquote(literal.Value); err == nil && len(name) > 1 && name[0] == '_' && types[name] == "" {
					t.Errorf("%s: the engine has no function %s", file, name)
				}
			}
			return true
		})
	}
	text, err := os.ReadFile("testdata/functions.txt")
	if err != nil {
		t.Fatal(err)
	}
	known := strings.Fields(string(text))
	for name, kind := range types {
		if metered := kind == "func(int32, int32, int32)" && isFunction(name); metered != slices.Contains(known, name) {
			t.Errorf("%s is taken for a function of SQL: %t; testdata/functions.txt says otherwise", name, metered)
		}
	}
	for _, name := range known {
		if types[name] == "" {
			t.Errorf("the engine has no function %s, which testdata/functions.txt lists", name)
		}
	}
}
