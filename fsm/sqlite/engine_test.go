package sqlite

import (
	"errors"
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

// The tests in this file fail when another build of the engine has moved something that
// host.go, meter.go or work.go rely on. doc.go describes the update.

// engineFunctions returns the types of the functions in the engine's table, by name, before
// any is wrapped.
func engineFunctions(t *testing.T) map[string]string {
	t.Helper()
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	var h host
	if err := errors.Join(h.install(db), h.verify(db)); err != nil {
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
	for _, file := range []string{"meter.go", "work.go", "hiddenwork.go", "fulltext.go", "modules.go", "recursion.go", "rowdigest.go", "portable.go"} {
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

// TestEngineOffsets checks the hard-coded offsets into SQLite's structs. It runs statements whose cost is
// known exactly, and expects the meter, which reads through those offsets, to report that cost.
func TestEngineOffsets(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(text, blob)")
	exec("INSERT INTO t VALUES (replace(hex(zeroblob(8000)), '0', 'x'), randomblob(3200))")
	for _, c := range []struct {
		sql   string
		steps int
	}{
		{"SELECT unicode(text) FROM t", 16000 / bytesPerStep},
		{"SELECT quote(blob) IS NULL FROM t", 3200/bytesPerStep + (2*3200+3)/writtenPerStep},
		{"SELECT unicode(12345) FROM t", 0},
		{"SELECT unicode(zeroblob(1600))", 1600/writtenPerStep + 1600/bytesPerStep},
		{"SELECT instr(text, substr(text, 1, 116)) FROM t", 16000/bytesPerStep + 116/writtenPerStep + 16116/bytesPerStep + 16000*100/pairsPerStep("_instrFunc")},
		// The sliding window adds three texts and removes one. It produces three rows, which concatenate
		// one, two and two texts. The expected cost is the sum of these parts.
		{"SELECT group_concat(text) OVER (ROWS 1 PRECEDING) IS NULL FROM t, generate_series(1, 3)", 3*(16000/bytesPerStep) + 16000/writtenPerStep + 2*(32001/writtenPerStep) + 16000/bytesPerStep + 32001/movedPerStep},
	} {
		exec(c.sql)
		if got := w.c.host.meter.steps; got != c.steps {
			t.Errorf("%s: %d steps, not %d", c.sql, got, c.steps)
		}
	}

	want := 0
	w.c.host.resetSteps()
	for _, sql := range []string{"SELECT sum(value) FROM generate_series(1, 100)", "SELECT 1"} {
		s, _, err := w.c.db.Prepare(sql)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for s.Step() {
		}
		want += s.Status(sqlite3.STMTSTATUS_VM_STEP, false)
	}
	if got := w.c.host.steps(); got != want || want < 100 {
		t.Errorf("the statements took %d steps, not %d", want, got)
	}
}

// TestFileHooks checks that the hooks on SQLite's file methods report the pages that a transaction writes.
func TestFileHooks(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	clear(w.chunks)
	exec("CREATE TABLE t AS SELECT hex(zeroblob(2000)) FROM generate_series(1, 2100)")
	commit(t, w)
	if len(w.chunks) != 2 || !w.chunks[0] || !w.chunks[1] {
		t.Errorf("parts of the file that have changed: %v", w.chunks)
	}
}
