package sqlite

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// statement is an SQL statement of the corpus. If it must be refused, refused holds the reason.
type statement struct{ sql, refused string }

// sqlCorpus reads the statements in testdata/corpus.sql. A comment in that file can mark the next statement
// as one that must be refused.
func sqlCorpus(t testing.TB) []statement {
	t.Helper()
	text, err := os.ReadFile("testdata/corpus.sql")
	if err != nil {
		t.Fatal(err)
	}
	var all []statement
	refused := ""
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		if comment, ok := strings.CutPrefix(paragraph, "--"); ok {
			_, refused, _ = strings.Cut(comment, "refused: ")
			continue
		}
		all = append(all, statement{paragraph, refused})
		refused = ""
	}
	return all
}

// dump returns the tables of a node with all their rows, in the order in which
// the engine finds them.
func dump(t testing.TB, c *harness.Client, offset uint64) map[string]string {
	t.Helper()
	var tables []struct{ Name, SQL string }
	const list = "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND name <> '_kissvdb'"
	if err := json.Unmarshal([]byte(c.Query(t, list, offset)), &tables); err != nil {
		t.Fatal(err)
	}
	dump := map[string]string{}
	for _, table := range tables {
		dump[table.Name] = table.SQL + "\n" + c.Query(t, `SELECT * FROM "`+table.Name+`"`, offset)
	}
	return dump
}

// TestSQLCorpus runs many statements through nodes whose clocks are hours apart, one of which joins
// halfway, and then compares all their tables.
func TestSQLCorpus(t *testing.T) {
	t.Parallel()
	o := harness.SmallLogs(func(cfg *node.Config) { cfg.SQL.Open = true })
	small := o.Hooks
	o.Hooks = func(id string, h *node.Hooks) {
		small(id, h)
		skew := map[string]time.Duration{"n1": -time.Hour, "n3": 5 * time.Hour}[id]
		h.Wall = func() time.Time { return time.Now().Add(skew) }
	}
	c := harness.Start(t, 3, o)
	all := sqlCorpus(t)
	if len(all) < 200 {
		t.Errorf("the corpus has only %d statements", len(all))
	}
	var offset uint64
	for i, s := range all {
		if i == len(all)/2 {
			c.Join("n4")
		}
		at, err := c.Members()[i%len(c.Members())].Exec(t, s.sql)
		var f *harness.Failure
		switch {
		case s.refused == "" && err != nil:
			t.Errorf("%s\n%v", s.sql, err)
		case s.refused != "" && (!errors.As(err, &f) || f.Code != "sqlite_error"):
			t.Errorf("%s\nmust be refused (%s): %v", s.sql, s.refused, err)
		case s.refused == "" && at != offset+1, s.refused != "" && at != offset && at != 0:
			t.Errorf("%s\nat offset %d after %d", s.sql, at, offset)
		}
		offset = max(offset, at)
	}
	want := dump(t, c.Members()[0].Client, offset)
	if len(want) < 20 {
		t.Errorf("only %d tables are left", len(want))
	}
	for _, m := range c.Members()[1:] {
		got := dump(t, m.Client, offset)
		for table, rows := range want {
			if got[table] != rows {
				t.Errorf("table %s of %s is\n%s\nand of n1\n%s", table, m.ID, got[table], rows)
			}
		}
		if len(got) != len(want) {
			t.Errorf("%s has %d tables, n1 %d", m.ID, len(got), len(want))
		}
	}
}

// TestSQLKill kills every node once during writes. Afterwards each database must be intact and contain
// every acknowledged write exactly once.
func TestSQLKill(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3, "--sqlite-enabled", "--snapshot-interval-secs", "1")
	if _, err := c.Leader().Exec(t, "CREATE TABLE t (w INTEGER, i INTEGER, at TEXT DEFAULT (datetime('now', 'localtime')), r INTEGER DEFAULT (random()))"); err != nil {
		t.Fatal(err)
	}
	const writers = 6
	var (
		wg       sync.WaitGroup
		stop     atomic.Bool
		answered [writers]map[int]bool
		writes   atomic.Int64
	)
	for w := range writers {
		answered[w] = map[int]bool{}
		wg.Go(func() {
			for i := 0; !stop.Load(); i++ {
				node := c.Nodes()[(w+i)%len(c.Nodes())]
				if _, err := node.Exec(t, "INSERT INTO t (w, i) VALUES (?, ?)", w, i); err == nil {
					answered[w][i] = true
					writes.Add(1)
				}
			}
		})
	}
	more := func() {
		t.Helper()
		want := writes.Load() + 60
		clienttest.WaitFor(t, "more writes", func() error {
			if writes.Load() < want {
				return harness.ErrNotYet
			}
			return nil
		})
	}
	leader, followers := c.Roles()
	for _, node := range append(followers, leader) {
		more()
		node.Kill()
		more()
		node.Start()
		c.WaitReady()
	}
	more()
	stop.Store(true)
	wg.Wait()
	for _, node := range c.Nodes() {
		if got := node.Query(t, "PRAGMA integrity_check", 0); got != `[{"integrity_check":"ok"}]` {
			t.Errorf("%s: the integrity check failed: %s", node.ID, got)
		}
	}
	for w := range writers {
		var row []struct{ All string }
		var there []int
		sql := fmt.Sprintf("SELECT json_group_array(i ORDER BY i) AS 'all' FROM t WHERE w = %d", w)
		if err := errors.Join(json.Unmarshal([]byte(c.Nodes()[w%3].Query(t, sql, 0)), &row), json.Unmarshal([]byte(row[0].All), &there)); err != nil {
			t.Fatal(err)
		}
		if once := slices.Compact(slices.Clone(there)); len(once) != len(there) {
			t.Errorf("%d writes of writer %d are there more than once", len(there)-len(once), w)
		}
		for _, i := range there {
			delete(answered[w], i)
		}
		if len(answered[w]) > 0 {
			t.Errorf("%d writes of writer %d were answered and are gone", len(answered[w]), w)
		}
	}
}
