package layout

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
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
		code:    `\bos\.Truncate\(`,
		allowed: func(path string) bool { return path == "restart.go" || strings.HasPrefix(path, "dbfile/") },
		reason:  "only writer.truncateWAL may shorten the WAL",
	},
}

// TestFloorPlanOfSQLite applies sqliteRules to the non-test files of fsm/sqlite and its subpackages.
func TestFloorPlanOfSQLite(t *testing.T) {
	t.Parallel()
	root := os.DirFS(harness.Path("fsm/sqlite"))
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
