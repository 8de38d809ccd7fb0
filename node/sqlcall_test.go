package node

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// TestGuardNeverChanges pins the text of sqlGuard, which includes sqlText. The guard is part of a call's record, and a
// retry is recognized by a hash of that record. If a release changed a single byte, it would refuse the retry of a call
// that another release has applied with idempotency_mismatch, instead of returning the stored result. If this test
// fails, restore the text. If the lookup needs another text, give it a constant of its own.
func TestGuardNeverChanges(t *testing.T) {
	t.Parallel()
	const released = "SELECT 1 WHERE abs(((SELECT CAST(sql AS BLOB) FROM kissvdb_statements " +
		"WHERE set_name=?1 AND name=?2) IS ?3)-9223372036854775807-1)<0"
	if sqlGuard != released {
		t.Errorf("the guard is\n%s\nbut released nodes propose\n%s", sqlGuard, released)
	}
}

// TestUnreadableSets checks sqlite.NamesUnknownObject against the messages of the real engine, which an update of
// SQLite could reword. A missing table or column means that the set does not exist. Other errors are passed on,
// although they have the same result code.
func TestUnreadableSets(t *testing.T) {
	t.Parallel()
	const view = "CREATE VIEW kissvdb_statements AS SELECT 'app' set_name, 'add' name, "
	for _, c := range []struct {
		schema, message string
		want            fault.Code
	}{
		{"CREATE TABLE other(x)", "no such table", fault.Forbidden},
		{"CREATE TABLE kissvdb_statements(set_name, name)", "no such column", fault.Forbidden},
		{view + "abs(-9223372036854775807-1) sql", "integer overflow", fault.SQLite},
	} {
		t.Run(c.message, func(t *testing.T) {
			t.Parallel()
			n, ctx := open(t, func(s *settings) { s.SQL.Open = true }), timeout(t)
			x, err := syntax.Script{Text: []byte(c.schema)}.Record(0)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := n.SQL.Exec(ctx, x, &Write{}); err != nil {
				t.Fatal(err)
			}
			call := &SQLCall{Set: "app", Name: "add"}
			_, err = n.SQL.appliedText(ctx, call)
			if !fault.Is(err, c.want) || !strings.Contains(err.Error(), c.message) {
				t.Errorf("got %v, want the code %v", err, c.want)
			}
		})
	}
}

// cachingNode is a node whose set "app" has the call "add", which inserts the version of its text into the table runs.
type cachingNode struct {
	*Node
	t *testing.T
}

func addText(version int) string { return fmt.Sprintf("INSERT INTO runs VALUES (%d)", version) }

func (n cachingNode) exec(script string) {
	n.t.Helper()
	x, err := syntax.Script{Text: []byte(script)}.Record(0)
	if err == nil {
		_, err = n.SQL.Exec(timeout(n.t), x, &Write{})
	}
	if err != nil {
		n.t.Fatalf("%s: %v", script, err)
	}
}

// wantCall calls "add", which must succeed after it has found the texts of the given versions.
func (n cachingNode) wantCall(after string, versions ...int) {
	n.t.Helper()
	var got, want []string
	for _, version := range versions {
		want = append(want, addText(version))
	}
	bind := func(text string) (iter.Seq[record.SQLStatement], error) {
		got = append(got, text)
		return slices.Values([]record.SQLStatement{{SQL: []byte(text)}}), nil
	}
	_, _, err := n.SQL.ExecCall(timeout(n.t), &SQLCall{Set: "app", Name: "add", Bind: bind}, &Write{})
	if err != nil || !slices.Equal(got, want) {
		n.t.Fatalf("after %s, the call has found %q, want %q: %v", after, got, want, err)
	}
}

func TestWritesReuseTheirText(t *testing.T) {
	t.Parallel()
	n := cachingNode{open(t, func(s *settings) { s.SQL.Open, s.SQL.Readers = true, 1 }), t}
	n.exec("CREATE TABLE runs (version); CREATE TABLE KissVDB_Statements AS SELECT 'app' set_name, 'add' name, '" + addText(0) + "' sql")
	n.wantCall("the first text", 0)
	reader, err := n.SQL.queries().Reader(timeout(t))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	n.wantCall("the only read connection was taken", 0)
}

func TestWriteFindsEachChangeOfItsTextAtOnce(t *testing.T) {
	t.Parallel()
	n := cachingNode{open(t, func(s *settings) { s.SQL.Open = true }), t}
	n.exec("CREATE TABLE runs (version); CREATE TABLE requests (sql)")
	const row = "SELECT 'app' set_name, 'add' name, TEXT sql"
	for version, change := range []string{
		"CREATE TABLE kissvdb_statements AS " + row,
		"UPDATE kissvdb_statements SET sql = TEXT",
		"DELETE FROM kissvdb_statements; INSERT INTO kissvdb_statements " + row,
		"CREATE TRIGGER t AFTER INSERT ON requests BEGIN UPDATE kissvdb_statements SET sql = new.sql; END; INSERT INTO requests VALUES (TEXT)",
		"DROP TRIGGER t; ALTER TABLE kissvdb_statements DROP sql; ALTER TABLE kissvdb_statements ADD sql DEFAULT TEXT",
		"CREATE TABLE next AS " + row + "; DROP TABLE kissvdb_statements; ALTER TABLE next RENAME TO KissVDB_Statements",
		"UPDATE kissvdb_statements SET sql = TEXT",
		"UPDATE requests SET sql = TEXT; DROP TABLE kissvdb_statements;" +
			"CREATE VIEW kissvdb_statements AS SELECT 'app' set_name, 'add' name, sql FROM requests",
	} {
		n.exec(strings.ReplaceAll(change, "TEXT", "'"+addText(version)+"'"))
		n.wantCall(change, version)
	}
}

// No event names the table of the sets if its rows come from other tables.
func TestWriteFindsTextsThatComeFromOtherTables(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]string{
		"view":          "CREATE VIEW kissvdb_statements AS SELECT * FROM source",
		"virtual table": "CREATE VIRTUAL TABLE kissvdb_statements USING fts5(set_name, name, sql, content=source)",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := cachingNode{open(t, func(s *settings) { s.SQL.Open = true }), t}
			n.exec("CREATE TABLE runs (version); CREATE TABLE source AS SELECT 'app' set_name, 'add' name, '" + addText(0) + "' sql;" + create)
			n.wantCall("the first text", 0)
			n.exec("UPDATE source SET sql = '" + addText(1) + "'")
			n.wantCall("a change of the source", 1)
			n.exec("DELETE FROM source")
			bind := func(text string) (iter.Seq[record.SQLStatement], error) {
				t.Errorf("the call has found the deleted text %q", text)
				return nil, fault.New(fault.Forbidden, "deleted")
			}
			_, _, err := n.SQL.ExecCall(timeout(t), &SQLCall{Set: "app", Name: "add", Bind: bind}, &Write{})
			if !fault.Is(err, fault.Forbidden) {
				t.Errorf("the call of a deleted text: %v", err)
			}
		})
	}
}

// A lookup that has begun before a change must not bring the earlier text back into the cache.
func TestConcurrentWritesDoNotKeepAnOutdatedText(t *testing.T) {
	t.Parallel()
	n := cachingNode{open(t, func(s *settings) { s.SQL.Open = true }), t}
	n.exec("CREATE TABLE runs (version); CREATE TABLE kissvdb_statements AS SELECT 'app' set_name, 'add' name, '" + addText(0) + "' sql")
	var others sync.WaitGroup
	defer others.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for range 2 {
		others.Go(func() {
			for ctx.Err() == nil {
				if _, err := n.SQL.loadText(ctx, &SQLCall{Set: "app", Name: "add"}); err != nil && ctx.Err() == nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for version := range 50 {
		n.exec("UPDATE kissvdb_statements SET sql = '" + addText(version) + "'")
		n.wantCall("a change", version)
	}
}
