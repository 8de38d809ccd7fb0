package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// typedFiles has a text for each kind of object that the private database needs.
var typedFiles = files{
	"migrations/1.sql": `CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a TEXT NOT NULL) STRICT;
		CREATE UNIQUE INDEX by_a ON t (a);
		CREATE VIRTUAL TABLE f USING fts5(a);
		CREATE VIEW refusal (message) AS SELECT NULL;
		CREATE TRIGGER refuse INSTEAD OF INSERT ON refusal BEGIN SELECT RAISE(ABORT, new.message); END;
		ANALYZE;`,
	"statements/app.sql": `-- name: add
		INSERT INTO refusal SELECT :why WHERE :_sub REGEXP 'x' AND sqrt(4) = pow(2, 1);
		INSERT INTO t (a) VALUES (@a) ON CONFLICT (a) DO NOTHING;
		SELECT a FROM t;
		-- name: other
		SELECT 1 AS one FROM f_data, sqlite_sequence, sqlite_stat1, kissvdb_migrations, sqlite_schema;`,
}

func readTypes(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func TestTypes(t *testing.T) {
	db := start(t)
	path := filepath.Join(t.TempDir(), "src", "calls.d.ts")
	options := Options{Timeout: time.Hour, Types: path, DryRun: true}
	before := db.offset()
	_, err := db.try(typedFiles, options)
	must(t, err)
	db.expectOffset(before)
	planned := readTypes(t, path)
	if want := "add: { params: { a: k.CallValue; why: k.CallValue }; row: { a: string; }; };"; !strings.Contains(
		strings.Join(strings.Fields(planned), " "), want) {
		t.Errorf("the declarations lack %s:\n%s", want, planned)
	}

	// The same declarations leave the file alone.
	written, err := os.Stat(path)
	must(t, err)
	options.DryRun = false
	_, err = db.try(typedFiles, options)
	must(t, err)
	db.deployed = append(db.deployed, typedFiles)
	if now, err := os.Stat(path); err != nil || !os.SameFile(written, now) || !now.ModTime().Equal(written.ModTime()) {
		t.Errorf("the file has been replaced (%v)", err)
	}

	// So does a failed deployment.
	if _, err = db.try(files{"statements/app.sql": "-- name: bad\nSELECT b FROM t"}, options); err == nil {
		t.Error("a text that does not compile was deployed")
	}
	if readTypes(t, path) != planned {
		t.Error("a failed deployment has changed the file")
	}

	// A set without a file is declared too, and a link stays a link.
	options.Types = filepath.Join(t.TempDir(), "link.d.ts")
	must(t, os.Symlink(path, options.Types))
	_, err = db.try(files{"statements/app.sql": absent, "statements/site.sql": "-- name: all\nSELECT a FROM t"}, options)
	must(t, err)
	if got := readTypes(t, path); !strings.Contains(got, " add: {") || !strings.Contains(got, " all: {") {
		t.Errorf("the declarations lack a set:\n%s", got)
	}
}

func TestUnwritableTypesDeployNothing(t *testing.T) {
	db := start(t)
	dir := writeFiles(t, files{"file": ""})
	before := db.offset()
	for _, path := range []string{dir, filepath.Join(dir, "file", "calls.d.ts")} {
		if _, err := db.try(typedFiles, Options{Timeout: time.Hour, Types: path}); err == nil || !strings.HasPrefix(err.Error(), "--types: ") {
			t.Errorf("%s: got %v, want an error about --types", path, err)
		}
	}
	db.expectOffset(before)
}

func TestTypesReplaceOnlyTheirOwnFile(t *testing.T) {
	db := start(t)
	const source = "export const db = connect();\n"
	dir := writeFiles(t, files{"db.ts": source, "env.d.ts": source, "empty.d.ts": "\n"})
	must(t, os.Symlink("db.ts", filepath.Join(dir, "link.d.ts")))
	before := db.offset()
	for _, name := range []string{"db.ts", "env.d.ts", "link.d.ts"} {
		for _, dryRun := range []bool{false, true} {
			path := filepath.Join(dir, name)
			_, err := db.try(typedFiles, Options{Timeout: time.Hour, Types: path, DryRun: dryRun})
			if err == nil || !strings.Contains(err.Error(), "has not generated "+path) || readTypes(t, path) != source {
				t.Errorf("%s: got %v, want a refusal that keeps the file", name, err)
			}
		}
	}
	db.expectOffset(before)

	path := filepath.Join(dir, "empty.d.ts")
	for range 2 {
		_, err := db.try(typedFiles, Options{Timeout: time.Hour, Types: path, DryRun: true})
		must(t, err)
		licensed := "// Copyright\n" + readTypes(t, path)
		must(t, os.WriteFile(path, []byte(strings.ReplaceAll(licensed, "\n", "\r\n")), 0o600))
	}
}

func TestTypesBesideASourceOfTheSameName(t *testing.T) {
	db := start(t)
	dir := writeFiles(t, files{"db.ts": "export {}", "app.tsx": "export {}", "page.js": "export {}"})
	for name, want := range map[string]bool{"db.d.ts": true, "app.d.ts": true, "page.d.ts": false} {
		_, err := db.try(typedFiles, Options{Timeout: time.Hour, Types: filepath.Join(dir, name), DryRun: true})
		warned := strings.Contains(strings.Join(db.warnings, "\n"), "TypeScript ignores")
		if err != nil || warned != want {
			t.Errorf("%s: got %v, and warned is %v", name, err, warned)
		}
	}
}
