package commands

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestDeploy(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error", "--sqlite-enabled")
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"good/migrations/1.sql":   {Data: []byte("CREATE TABLE t (x)")},
		"good/statements/app.sql": {Data: []byte("-- name: all\nSELECT x FROM t")},
		"bad/migrations/1.sql":    {Data: []byte("\nDROP TABLE t")},
		"stray/migrations/1.sql":  {Data: []byte("CREATE TABLE t (x)")},
		"stray/statement/app.sql": {},
		"sets/statements/app.sql": {Data: []byte("-- name: all\nSELECT x FROM t")},
		"tool/1.sql":              {Data: []byte("CREATE TABLE t (x)")},
		"tool/2.sql":              {Data: []byte("INSERT INTO t VALUES (1)")},
		"tool/10.sql":             {Data: []byte("DELETE FROM t;\n-- +goose Down\nDROP TABLE t")},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []call{
		{args: []string{"deploy"}, code: exitUsage, stderr: `kissvdb: expected "<dir>"`},
		{args: []string{"deploy", dir, "--timeout", "0s"}, code: exitUsage, stderr: "kissvdb: --timeout: "},
		{args: []string{"deploy", dir, "--baseline="}, code: exitUsage, stderr: "kissvdb: --baseline: must not be empty"},
		{args: []string{"deploy", dir, "--types="}, code: exitUsage, stderr: "kissvdb: --types: must not be empty"},
		{args: []string{"deploy", dir, "--types=a.d.ts", "--baseline=1.sql"}, code: exitUsage, stderr: "kissvdb: --types: cannot be combined"},
		{args: []string{"deploy", dir}, code: exitError, stderr: "kissvdb: " + dir + " has nothing to deploy"},
		{args: []string{"deploy", dir + "/bad"}, code: exitError, stderr: "kissvdb: " + dir + "/bad/migrations/1.sql:2: no such table: t\n"},
		{args: []string{"deploy", dir + "/good", "--dry-run", "-o", "json"}, stdout: `{"migrations":["1.sql"],"sets":[{"set":"app","added":["all"]}],"dry_run":true}` + "\n"},
		{args: []string{"deploy", dir + "/good"}, stdout: "migration 1.sql\nadded to set app: all\ndeployed\n"},
		{args: []string{"deploy", dir + "/stray"}, stdout: "the database is up to date\n", stderr: "warning: " + dir + "/stray/statement/app.sql is ignored"},
		{
			args: []string{"deploy", dir + "/sets"}, code: exitError,
			stderr: "kissvdb: the migration 1.sql has run, but " + dir + "/sets/migrations has no migrations: " +
				"if they are in another tool's folder, name it with --migrations\n",
		},
		{args: []string{"sql", "INSERT INTO t VALUES (1)"}, stdout: "1 row changed\n"},
		{args: []string{"deploy", "--migrations", dir + "/tool", "--allow", "3.sql"}, code: exitError, stderr: "kissvdb: --allow: 3.sql is not among"},
		{
			args:   []string{"deploy", "--migrations", dir + "/tool", "--baseline", "2.sql"},
			stdout: "recorded 2.sql\npending 10.sql\nthe baseline is recorded; deploy without --baseline from here on\n",
			stderr: "warning: " + dir + "/tool/2.sql: the schema is the same after 1.sql or 10.sql",
		},
		{
			args:   []string{"deploy", "--migrations", dir + "/tool"},
			stdout: "skipped the down section of 10.sql:2: it undoes a migration\nmigration 10.sql\ndeleted from t: 1 row\ndeployed\n",
		},
	} {
		c.check(t, port)
	}
}
