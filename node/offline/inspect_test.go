package offline_test

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/node/offline"
)

// TestUncountedTables checks that Inspect names a table that it cannot scan, and counts the others.
func TestUncountedTables(t *testing.T) {
	t.Parallel()
	n := nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.Dir, cfg.SQL.Open = t.TempDir(), true })
	for _, sql := range []string{"CREATE VIRTUAL TABLE f USING fts5(a, content=gone)", "CREATE TABLE t AS SELECT 1"} {
		if err := execSQL(t, n, sql); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "backup")
	writeBackup(t, n, file)
	c, err := offline.Inspect(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: file}, offline.RestorePoint{})
	if err != nil || !maps.Equal(c.Tables, map[string]int{"t": 1}) || !strings.Contains(c.Uncounted["f"], "gone") {
		t.Errorf("Inspect returns %+v, %v", c, err)
	}
}
