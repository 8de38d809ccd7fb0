package e2e

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sqliteRules lists the code that only certain parts of fsm/sqlite may contain. Paths are relative to that folder.
var sqliteRules = []struct {
	code    string // a regular expression
	allowed func(path string) bool
	reason  string
}{
	{
		code:    `"unsafe"|"reflect"|//go:linkname|"github.com/ncruces/go-sqlite3-wasm|\.ExtEnv\b|\.ExtensionInit\b`,
		allowed: func(path string) bool { return strings.HasPrefix(path, "engine/") },
		reason:  "only package engine may reach into SQLite's memory",
	},
	{
		code:    `\bsqlite3\.(Open\w*|Conn|Stmt)\b`,
		allowed: func(path string) bool { return !strings.HasPrefix(path, "dbfile/") },
		reason:  "package dbfile handles files without a connection",
	},
	{
		code: `func \(\w+ \*writer\) \w+`,
		allowed: inFiles(
			"approval", "diskguard", "filekind", "foreignkeys", "hiddenwork", "limits", "long", "operation",
			"orphans", "reclaim", "replaylog", "restart", "rollback", "statement", "temporary", "views", "writer",
		),
		reason: "the writer only runs records in transactions, so another job needs its own type",
	},
	{
		code: `func \(\w+ \*conn\) \w+`,
		allowed: inFiles(
			"catalog", "compile", "conn", "counters", "failure", "filekind", "orphans", "primarykey", "readercache",
			"readtransaction", "rows", "scratch", "stack", "validate",
		),
		reason: "a conn only compiles and runs statements, so another job needs its own type",
	},
}

// inFiles returns a function that reports whether a path is one of the named Go files.
func inFiles(names ...string) func(path string) bool {
	return func(path string) bool { return slices.Contains(names, strings.TrimSuffix(path, ".go")) }
}

// TestFloorPlanOfSQLite applies sqliteRules to the non-test files of fsm/sqlite and its subpackages.
func TestFloorPlanOfSQLite(t *testing.T) {
	t.Parallel()
	root := os.DirFS("../fsm/sqlite")
	for _, rule := range sqliteRules {
		code, found := regexp.MustCompile(rule.code), false
		err := fs.WalkDir(root, ".", func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(root, path)
			match := code.Find(text)
			if match != nil && !rule.allowed(path) {
				t.Errorf("fsm/sqlite/%s contains %s, but %s", path, match, rule.reason)
			}
			found = found || match != nil
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		if !found {
			t.Errorf("no file matches %s, so that rule is out of date", rule.code)
		}
	}
}
