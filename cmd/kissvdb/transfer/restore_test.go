package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/partial"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/offline"
)

// withBackup takes a backup of c, and calls test with a function that restores parts of the backup into c,
// unless it is given another client. It returns a summary as text: the row counts of each part, with a "!" for
// each differing row, followed by the report and any error.
func withBackup(t *testing.T, c *client.Client, test func(restore func(ctx context.Context, r partial.Restore, only string) string)) {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Backup(t.Context(), f); errors.Join(err, f.Close()) != nil {
		t.Fatal(err)
	}
	err = offline.Read(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: f.Name()}, offline.RestorePoint{}, func(from *offline.Data) error {
		test(func(ctx context.Context, r partial.Restore, only string) string {
			var counts, report strings.Builder
			for text := range strings.FieldsSeq(only) {
				p, err := partial.ParsePattern(text)
				if err != nil {
					t.Fatal(err)
				}
				r.Only = append(r.Only, p)
			}
			r.Client, r.Report = cmp.Or(r.Client, c), &report
			r.Done = func(name string, done bulk.Result) {
				fmt.Fprintf(&counts, "%s %d+%d%s ", name, done.Written, done.Skipped, strings.Repeat("!", done.Differing))
			}
			if r.Change == nil {
				r.Change = func(partial.SchemaChange) {}
			}
			if err := r.Run(ctx, from); err != nil {
				report.WriteString(err.Error())
			}
			return strings.TrimSpace(counts.String() + report.String())
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func expectText(t *testing.T, got, want string) {
	t.Helper()
	if prefix, open := strings.CutSuffix(want, "..."); got != want && !(open && strings.HasPrefix(got, prefix)) {
		t.Fatalf("got  %s\nwant %s", got, want)
	}
}

// TestRestoreDatabase drops all tables of a database that has hard cases such as virtual tables and cyclic
// foreign keys. It checks that a restore brings back the same contents, and that repeating the restore
// changes nothing.
func TestRestoreDatabase(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, library+`CREATE VIRTUAL TABLE boxes USING rtree (id, x0, x1); INSERT INTO boxes VALUES (5, 1, 2);
		CREATE TABLE hen (id INTEGER PRIMARY KEY, egg REFERENCES egg); CREATE TABLE egg (id TEXT PRIMARY KEY, hen REFERENCES hen);
		INSERT INTO hen VALUES (1, NULL); INSERT INTO egg (rowid, id, hen) VALUES (8, 'e', 1); UPDATE hen SET egg = 'e';
		CREATE TABLE odd (rowid TEXT); INSERT INTO odd (oid, rowid) VALUES (4, CAST(X'e9' AS TEXT))`)
	state := func() string {
		return contents(t, sqldb.Cluster{Client: c}) + selectText(t, c, "SELECT egg.rowid, odd.oid, hex(odd.rowid), hen.*, egg.*, boxes.* FROM hen, egg, odd, boxes")
	}
	want := state()
	withBackup(t, c, func(restore func(context.Context, partial.Restore, string) string) {
		dropAll(t, c)
		mustRun(t, c, "PRAGMA user_version = 12")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/loans"), "sql/loans references sql/books, which the cluster does not have...")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/BOOKS sql/lons"), "not_found: the backup has no sql/lons at offset 1...")
		const all = "sql/books 5+0 sql/loans 2+0 sql/pairs 2+0 sql/empty 0+0 sql/log 6+0 sql/words 1+0 sql/boxes 1+0 sql/egg 1+0 sql/hen 1+0 sql/odd 1+0 sql/titles 0+0 sql/cheap 0+0"
		expectText(t, restore(t.Context(), partial.Restore{DryRun: true}, "sql"), all)
		expectText(t, selectText(t, c, "SELECT name FROM sqlite_schema WHERE name NOT GLOB '*_*'"), "")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql"), all)
		expectText(t, state(), want)
		for _, r := range []partial.Restore{{DryRun: true}, {}} {
			expectText(t, restore(t.Context(), r, "sql/*"), "sql/books 0+5 sql/loans 0+2 sql/pairs 0+2 sql/empty 0+0 sql/log 0+6 sql/words 0+1 sql/boxes 0+1 sql/egg 0+1 sql/hen 0+1 sql/odd 0+1...")
		}
		expectText(t, restore(t.Context(), partial.Restore{Overwrite: true}, "sql/*"), all)
		expectText(t, state(), want)
	})
}

// TestRestoreRows restores into tables that have changed since the backup. It checks that newer rows are
// kept unless Overwrite is set, that an interrupted restore can be repeated, and that incompatible tables
// are refused.
func TestRestoreRows(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, `CREATE TABLE users (name TEXT PRIMARY KEY, mail UNIQUE ON CONFLICT REPLACE); CREATE TABLE posts (user REFERENCES users ON DELETE CASCADE);
		CREATE VIRTUAL TABLE mails USING fts5 (mail, content=users); CREATE TABLE log (what); CREATE TABLE many (id INTEGER PRIMARY KEY, v);
		CREATE TRIGGER logged AFTER INSERT ON users BEGIN INSERT INTO log VALUES (new.name); END; CREATE INDEX by_v ON many (v);
		INSERT INTO users VALUES ('ana', 'a'), ('leo', 'l'), ('eva', 'e'); INSERT INTO posts VALUES ('ana'), ('leo');
		INSERT INTO many WITH s(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM s WHERE x < 600) SELECT x, 'old' FROM s`)
	withBackup(t, c, func(restore func(context.Context, partial.Restore, string) string) {
		mustRun(t, c, "DELETE FROM users; DELETE FROM log; INSERT INTO users VALUES ('new', 'e'), ('leo', 'changed'); DROP TABLE many")
		counts, rejected, _ := strings.Cut(restore(t.Context(), partial.Restore{}, "sql/posts"), "\n")
		expectText(t, counts, "sql/posts 1+0 warning: sql/posts gets 1 row whose parent...")
		expectText(t, rejected, `sql/posts "1": FOREIGN KEY...`)
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/users"),
			"sql/users 1+2!! warning: sql/users keeps 1 row whose values differ from the backup's (key 'leo')")
		expectText(t, selectText(t, c, "SELECT name, mail FROM users ORDER BY name"), `["ana" "a"]["leo" "changed"]["new" "e"]`)
		expectText(t, selectText(t, c, "SELECT mail FROM mails WHERE mails MATCH 'a'"), `["a"]`)
		expectText(t, restore(t.Context(), partial.Restore{Overwrite: true}, "sql/users"), `sql/users 2+0! sql/users "'eva'": ...`)
		mustRun(t, c, "INSERT INTO users VALUES ('last', 'z')")
		expectText(t, selectText(t, c, "SELECT group_concat(name || ':' || mail ORDER BY name), (SELECT group_concat(what) FROM log), (SELECT count(*) FROM posts) FROM users"),
			`["ana:a,last:z,leo:l,new:e" "new,leo,last" 1]`)

		ctx, cancel := context.WithCancel(t.Context())
		// interrupt cancels the restore only once the first batch has been written, not during the
		// comparison that precedes it.
		interrupt := func() {
			if selectText(t, c, "SELECT 1 FROM many LIMIT 1") == "[1]" {
				cancel()
			}
		}
		if got := restore(ctx, partial.Restore{Bar: cancelOnProgress{interrupt}}, "sql/many"); !strings.Contains(got, "canceled") {
			t.Fatalf("not interrupted: %s", got)
		}
		mustRun(t, c, "INSERT INTO many (v) VALUES ('new')")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/many"), "sql/many 344+256")
		expectText(t, selectText(t, c, "SELECT v, count(*) FROM many INDEXED BY by_v GROUP BY v"), `["new" 1]["old" 600]`)

		mustRun(t, c, "ALTER TABLE many RENAME TO more; CREATE TABLE many (id INTEGER PRIMARY KEY); DROP TABLE log; CREATE TABLE log (what PRIMARY KEY)")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/many"), "already_exists: sql/many lacks the column v...")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/log"), "already_exists: sql/log has another primary key...")
		mustRun(t, c, "DROP TABLE many")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/many"), "sql/many 600+0 warning: sql/many does not get its index by_v...")
	})
}

func TestRestoreItems(t *testing.T) {
	t.Parallel()
	c, ctx := start(t), t.Context() // a cluster with SQL disabled
	later := time.Now().Add(time.Hour).UnixMilli()
	for into, lines := range map[string]string{
		"state":    `{"key":"job:1","value":null} {"key":"job:2","value":2,"expires_at_ms":LATER} {"key":"job","value":3}`,
		"doc/d":    `{"_id":"a","_doc":{"_id":9007199254740993,"<":1.0}} {"_id":"b","_expires_at_ms":LATER}`,
		"vector/v": `{"id":"a","vector":[0.1,-3e-9],"meta":{"vector":1},"_expires_at_ms":LATER} {"id":"b","vector":[1,2]}`,
	} {
		importText(t, c, into, "a.jsonl", strings.NewReplacer("} {", "}\n{", "LATER", fmt.Sprint(later)).Replace(lines), Import{Metric: "dot"})
	}
	many := "id\n"
	for i := range bulk.BatchRows + 10 {
		many += fmt.Sprintln(999 - i)
	}
	importText(t, c, "doc/many", "a.csv", many, Import{})
	if err := c.Vectors("none").Create(ctx, 3, client.Euclidean); err != nil {
		t.Fatal(err)
	}
	// state returns all data as text. A restore converts each expiration time to a TTL, which shifts the
	// time slightly, so the text shows only whether an item expires.
	state := func() string {
		var text strings.Builder
		for _, from := range []string{"state", "vector/v"} {
			if _, err := (&Export{Client: c, From: from, File: "-", Stdout: &text}).Run(ctx); err != nil {
				t.Fatal(err)
			}
		}
		none, err := c.Vectors("none").Describe(ctx)
		return fmt.Sprint(regexp.MustCompile(`_ms":\d+`).ReplaceAllString(text.String(), ""), none.Dim, none.Metric, err)
	}
	want := state()
	withBackup(t, c, func(restore func(context.Context, partial.Restore, string) string) {
		var tx client.Tx
		tx.Delete("job:1")
		tx.Put("job:2", "new")
		tx.DeleteDocument("d", "b")
		tx.PutDocument("d", "a", map[string]string{"is": "new"})
		if err := errors.Join(c.Commit(ctx, &tx), c.Vectors("v").Drop(ctx), c.Vectors("none").Drop(ctx)); err != nil {
			t.Fatal(err)
		}
		const only = "state/job:* doc/d doc/d* vector/*"
		for _, r := range []partial.Restore{{DryRun: true}, {}} {
			expectText(t, restore(ctx, r, only), "doc/d 1+1! vector/none 0+0 vector/v 2+0 state/job:* 1+1!")
		}
		tx = client.Tx{}
		tx.UpsertVector("v", client.Point{ID: "b", Vector: []float32{3, 4}, Meta: "new"})
		if err := c.Commit(ctx, &tx); err != nil {
			t.Fatal(err)
		}
		expectText(t, restore(ctx, partial.Restore{}, "vector/v state/job state"), "vector/v 0+2! state/job 0+1 state/* 0+3!")
		if kept := strings.Count(state(), `"new"`); kept != 3 {
			t.Fatalf("%d of 3 later writes are kept:\n%s", kept, state())
		}
		expectText(t, restore(ctx, partial.Restore{Overwrite: true}, only), "doc/d 2+0! vector/none 0+0 vector/v 2+0! state/job:* 2+0!")
		expectText(t, state(), want)

		// The restore must also find a missing document whose id sorts after a full batch of existing
		// documents.
		if _, err := c.Documents("many").Delete(ctx, "999"); err != nil {
			t.Fatal(err)
		}
		expectText(t, restore(ctx, partial.Restore{}, "doc/many"), fmt.Sprint("doc/many 1+", bulk.BatchRows+9))
		expectText(t, restore(ctx, partial.Restore{}, "state/jo"), "not_found...")
		for _, part := range []string{"doc/d", "vector/v"} {
			expectText(t, restore(ctx, partial.Restore{As: "old"}, part), path.Dir(part)+"/old 2+0")
			expectText(t, restore(ctx, partial.Restore{As: "old"}, part), path.Dir(part)+"/old 0+2")
		}
		if err := errors.Join(c.Vectors("v").Drop(ctx), c.Vectors("v").Create(ctx, 5, client.Dot)); err != nil {
			t.Fatal(err)
		}
		expectText(t, restore(ctx, partial.Restore{}, only), "already_exists: vector/v has 5 dimensions...")
	})
}

func TestSkipExisting(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	const table = "CREATE TABLE t (id INTEGER PRIMARY KEY, v NOT NULL);"
	mustRun(t, c, table)
	for _, test := range []struct{ into, file, header, row string }{
		{"state", "a.csv", "key,value\n", "%d,%s\n"},
		{"doc/d", "a.csv", "id,v\n", "%d,%s\n"},
		{"vector/v", "a.csv", "id,v,vector\n", "%d,%s,[1]\n"},
		{"sql/t", "a.csv", "id,v\n", "%d,%s\n"},
		{"sql", "a.sql", strings.Replace(table, " t ", " u ", 1), "INSERT OR IGNORE INTO u VALUES (%d, '%s');"},
	} {
		importText(t, c, test.into, test.file, test.header+fmt.Sprintf(test.row, 1, "kept"), Import{})
		rows := fmt.Sprintf(strings.Repeat(test.row, 3), 1, "skipped", 2, "added", 2, "skipped")
		done, report := importText(t, c, test.into, test.file, test.header+rows, Import{SkipExisting: true})
		var text strings.Builder
		if _, err := (&Export{Client: c, From: test.into, File: "-", Stdout: &text}).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := text.String(); done.Written != 1 || done.Skipped == 0 || report != "" || !strings.Contains(got, "kept") || !strings.Contains(got, "added") || strings.Contains(got, "skipped") {
			t.Errorf("%s: %+v, %s\n%s", test.into, done, report, got)
		}
	}
	if done, _ := importText(t, c, "sql/t", "a.jsonl", `{"id":3}`, Import{SkipExisting: true}); done != (bulk.Result{Rejected: 1}) {
		t.Errorf("a row that violates NOT NULL: %+v", done)
	}
}

// TestCopiesSkipReservedNames checks that wildcards and exports leave out the data of embeddings, but not the names
// that sort after it, even if a user has given them the reserved prefix.
func TestCopiesSkipReservedNames(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	for _, name := range []string{"_kissvdb.0123456789abcdef.7", "_kissvdb.x", "mine"} {
		_, err := c.Put(t.Context(), name, 1)
		if err := errors.Join(err, c.Vectors(name).Create(t.Context(), 1, client.Cosine)); err != nil {
			t.Fatal(err)
		}
	}
	withBackup(t, c, func(restore func(context.Context, partial.Restore, string) string) {
		expectText(t, restore(t.Context(), partial.Restore{}, "state vector"), "vector/_kissvdb.x 0+0 vector/mine 0+0 state/* 0+2")
	})
	var exported string
	for r, err := range (bulk.Keys{}).Read(t.Context(), c) {
		if err != nil {
			t.Fatal(err)
		}
		exported += string(r.Take("key"))
	}
	expectText(t, exported, `"_kissvdb.x""mine"`)
}

// TestRestoreWithoutCounter restores rows into a table that has lost AUTOINCREMENT, but still mentions it.
func TestRestoreWithoutCounter(t *testing.T) {
	t.Parallel()
	from, to := startSQL(t), startSQL(t)
	mustRun(t, from, "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES (7)")
	mustRun(t, to, "CREATE TABLE t (id INTEGER PRIMARY KEY /* needs no AUTOINCREMENT */)")
	withBackup(t, from, func(restore func(context.Context, partial.Restore, string) string) {
		expectText(t, restore(t.Context(), partial.Restore{Client: to}, "sql/t"), "sql/t 1+0")
		expectText(t, selectText(t, to, "SELECT id FROM t"), "[7]")
	})
}
