package commands

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestSQLWithoutKey deploys a public query and a text that refuses its call, and calls them with arrays.
func TestSQLWithoutKey(t *testing.T) {
	t.Parallel()
	const key = "0123456789abcdef0123456789abcdef"
	_, port := serveOnFreePort(t, "--logs", "error", "--sqlite-enabled", "--data-dir", t.TempDir(), "--api-key", key,
		"--public-sql-set", "public")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"migrations/1.sql": `CREATE VIEW refusal (message) AS SELECT NULL;
			CREATE TRIGGER refuse INSTEAD OF INSERT ON refusal BEGIN SELECT RAISE(ABORT, new.message); END;`,
		"statements/public.sql": "-- name: each\nSELECT value FROM json_each(:list);",
		"statements/app.sql":    "-- name: refuse\nINSERT INTO refusal SELECT value FROM json_each(:list);",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	signing := start(t, nil, "token", "--api-key", key, "--subject", "ann", "--sql-set", "app")
	testenv.Eventually(t, "the token", func() bool { return strings.HasSuffix(signing.stdout.String(), "\n") })
	token := strings.TrimSpace(signing.stdout.String())
	each := func(params string) []string { return []string{"sql", "CALL each", "--params", params} }
	for _, c := range []call{
		{args: []string{"deploy", dir, "--api-key", key},
			stdout: "migration 1.sql\nadded to set app: refuse\nadded to set public: each\ndeployed\n"},
		{args: []string{"sql", "CALL refuse", "--params", `{"list":["No way."]}`, "--api-key", token}, code: exitError,
			stderr: "kissvdb: sqlite_error: No way."},
		{args: each(`{"list":[9007199254740993, "ñ", [1]]}`), stdout: "9007199254740993\nñ\n[1]\n"},
		{args: each(`{"list":["\ud800"]}`), code: exitUsage, stderr: "kissvdb: --params: has a string with invalid UTF-8"},
		{args: each(`{}`), code: exitError, stderr: `kissvdb: invalid_argument: params has no "list"`},
		{args: []string{"sql", "CALL each", "--api-key", key}, code: exitError, stderr: `kissvdb: sqlite_error: near "CALL": syntax error; ` +
			"CALL needs a token with statements in place of the API key, which kissvdb token --sql-set SET --subject USER creates; " +
			"a public query is called without a key\n"},
		{args: append(each(`{"list":[1]}`), "--api-key", token), stdout: "1\n"},
		{args: []string{"sql", "CALL totls", "--api-key", token}, code: exitError, stderr: `kissvdb: forbidden: the set "app" has no ` +
			`statement "totls"; check the name, and that kissvdb deploy has stored the statement`},
		{args: []string{"sql", "CALL each(1)", "--api-key", token}, code: exitError, stderr: `kissvdb: forbidden: "each(1)" is not the name ` +
			"of a statement: a name has only letters, digits and _, and parameters are sent separately; check the name"},
		{args: []string{"sql", "CALL refuse"}, code: exitError, stderr: "kissvdb: unauthorized: no public query has this name"},
		{args: []string{"sql", "--live", "CALL refuse"}, code: exitError, stderr: "kissvdb: unauthorized: "},
	} {
		c.check(t, port)
	}
	live := start(t, nil, append(each(`{"list":[7]}`), "--live", "--port", port)...)
	testenv.Eventually(t, "the result", func() bool { return strings.HasSuffix(live.stdout.String(), "1 row\n7\n") })
	(&call{args: []string{"sql", "DELETE FROM kissvdb_statements", "--api-key", key}, stdout: "2 rows changed\n"}).check(t, port)
	testenv.Eventually(t, "the refusal", func() bool { return strings.HasPrefix(live.stderr.String(), "kissvdb: unauthorized: ") })
}
