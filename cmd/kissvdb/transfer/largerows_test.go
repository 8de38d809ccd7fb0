package transfer

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/partial"
	"github.com/kissvdb/kissvdb/node"
)

const (
	createFiles = "CREATE TABLE files (id INTEGER PRIMARY KEY, body BLOB, text TEXT)"
	// In JSON, the second row has twice its size, and the third more than the default limit of a request.
	fillFiles = `INSERT INTO files VALUES (1, randomblob(8388590), NULL),
		(2, NULL, replace(hex(zeroblob(4194290)), '00', '"' || char(10))), (3, NULL, printf('%.*c', 3000000, char(1)))`
)

// startWithFiles starts a node with the default limit of a request, and returns a function that checks its table "files".
func startWithFiles(t *testing.T) (c *client.Client, check func(how string)) {
	t.Helper()
	if testing.Short() {
		t.Skip("moves hundreds of megabytes")
	}
	c = clienttest.Start(t, 1, clienttest.Options{
		Node: func(cfg *node.Config) { cfg.SQL.Open = true },
		API:  func(cfg *api.Config) { cfg.MaxBodyBytes, cfg.RequestTimeout = 16<<20, time.Minute },
	}).Client()
	mustRun(t, c, createFiles+";"+fillFiles+"; CREATE TABLE copy AS SELECT * FROM files")
	return c, func(how string) {
		t.Helper()
		const equal = "SELECT count(*) FROM files f JOIN copy c USING (id) WHERE f.body IS c.body AND f.text IS c.text"
		if got := selectText(t, c, equal); got != "[3]" {
			t.Errorf("after %s, %s of 3 rows are equal", how, got)
		}
	}
}

func TestLargeRowsRoundTrip(t *testing.T) {
	t.Parallel()
	c, check := startWithFiles(t)
	for _, file := range []string{"a.sql", "a.sqlite", "a.csv", "a.jsonl"} {
		var report strings.Builder
		path := filepath.Join(t.TempDir(), file)
		if _, err := (&Export{Client: c, From: "sql/files", File: path, Report: &report}).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(report.String(), "warning") {
			t.Errorf("%s: %s", file, &report)
		}
		report.Reset()
		into, reset := "sql/files", "DELETE FROM files"
		if slices.Contains([]string{"a.sql", "a.sqlite"}, file) {
			into, reset = "sql", "DROP TABLE files"
		}
		mustRun(t, c, reset)
		if _, err := (&Import{Client: c, Into: into, File: path, Report: &report}).Run(t.Context()); err != nil || report.Len() > 0 {
			t.Fatalf("%s: %v\n%.500s", file, err, &report)
		}
		check(file)
	}
}

func TestRestoreLargeRows(t *testing.T) {
	t.Parallel()
	c, check := startWithFiles(t)
	withBackup(t, c, func(restore func(context.Context, partial.Restore, string) string) {
		mustRun(t, c, "DELETE FROM files WHERE id > 1")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/files"), "sql/files 2+1")
		check("a restore")
		mustRun(t, c, "UPDATE files SET text = NULL")
		expectText(t, restore(t.Context(), partial.Restore{Overwrite: true}, "sql/files"), "sql/files 3+0!!")
		check("a restore that overwrites")
	})
}

func TestExportNamesTooLargeRow(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, "CREATE TABLE t (id, a); INSERT INTO t VALUES (6, 1), (7, zeroblob(8388000));"+
		"ALTER TABLE t ADD COLUMN b DEFAULT '"+strings.Repeat("x", 1000)+"'")
	const want = "warning: the row of t that begins with 7 has more than 8 MiB, so it cannot be imported\n"
	for _, format := range []string{"sql", "jsonl"} {
		if _, report := exportText(t, Export{Client: c, From: "sql/t", Format: format}); report != want {
			t.Errorf("%s: %q", format, report)
		}
	}
}
