package transfer

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/partial"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
)

// listChanges returns a copy of r that appends a description of each schema change to *text.
func listChanges(r partial.Restore, text *string) partial.Restore {
	*text = ""
	r.Change = func(c partial.SchemaChange) { *text += fmt.Sprintf("%s %s %s;", c.Action, c.Type, c.Name) }
	return r
}

// TestRestoreAfterMigration restores a table whose indexes and triggers have changed since the backup. It
// checks that the restore keeps the new indexes and triggers by default, and brings back the old
// definitions with Overwrite.
func TestRestoreAfterMigration(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	const logs = " AFTER INSERT ON s BEGIN INSERT INTO log VALUES (new.v); END;"
	mustRun(t, c, `CREATE TABLE s (id INTEGER PRIMARY KEY, v); CREATE TABLE log (v); INSERT INTO s VALUES (1, 1), (2, 2);
		CREATE UNIQUE INDEX dropped ON s (v); CREATE INDEX changed ON s (v); CREATE TRIGGER old`+logs+`
		CREATE TRIGGER gone AFTER DELETE ON s BEGIN SELECT 1; END`)
	schema := func() string {
		return selectText(t, c, "SELECT name, sql FROM sqlite_schema WHERE tbl_name = 's' ORDER BY name")
	}
	withBackup(t, c, func(restore func(context.Context, partial.Restore, string) string) {
		mustRun(t, c, `DROP INDEX dropped; DROP INDEX changed; CREATE INDEX changed ON s (v, id); DROP TRIGGER gone;
			DROP TRIGGER old; CREATE TRIGGER renamed`+strings.ToLower(logs)+`
			CREATE TRIGGER added AFTER UPDATE ON s BEGIN SELECT 2; END; DELETE FROM s WHERE id = 1`)
		migrated := schema()
		var changes string
		for _, r := range []partial.Restore{{DryRun: true}, {}} {
			expectText(t, restore(t.Context(), listChanges(r, &changes), "sql/s"),
				"sql/s 1+1 warning: sql/s keeps its schema; --overwrite would create the index dropped\n...")
			expectText(t, changes, "")
			expectText(t, schema(), migrated)
		}
		for _, r := range []partial.Restore{{Overwrite: true, DryRun: true}, {Overwrite: true}} {
			expectText(t, schema(), migrated)
			if report := restore(t.Context(), listChanges(r, &changes), "sql/s"); !strings.Contains(report, "trigger gone, and keeps added") {
				t.Errorf("no warning of the added trigger: %s", report)
			}
			expectText(t, changes, "create index dropped;replace index changed;drop trigger renamed;create trigger old;create trigger gone;")
		}
		expectText(t, selectText(t, c, "SELECT group_concat(name ORDER BY name) FROM sqlite_schema WHERE tbl_name = 's'"),
			`["added,changed,dropped,gone,old,s"]`)
		mustRun(t, c, "INSERT INTO s VALUES (3, 3)")
		expectText(t, selectText(t, c, "SELECT v FROM log"), "[3]")

		mustRun(t, c, "DROP TABLE s")
		expectText(t, restore(t.Context(), listChanges(partial.Restore{DryRun: true}, &changes), "sql/s"), "sql/s 2+0")
		expectText(t, changes, "create table s;create index dropped;create index changed;create trigger old;create trigger gone;")
	})
}

// TestRestoreReusedKey checks that a restore warns if the restored rows reference a parent row that was
// deleted, and whose key now belongs to a different row.
func TestRestoreReusedKey(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, `CREATE TABLE users (id INTEGER PRIMARY KEY, name COLLATE NOCASE, age);
		CREATE TABLE orders (id INTEGER PRIMARY KEY, user REFERENCES Users ON DELETE CASCADE);
		CREATE TABLE shelves (a, b, label, UNIQUE (a, b)); CREATE TABLE boxes (x, y, FOREIGN KEY (x, y) REFERENCES shelves (A, b));
		INSERT INTO users VALUES (1, 'ann', 1), (2, 'bob', 2); INSERT INTO orders VALUES (10, 1), (20, 2), (21, 2), (30, NULL);
		INSERT INTO shelves VALUES (1, 'x', 'old'), (1, 'y', 'same'); INSERT INTO boxes VALUES (1, 'x'), (1, 'y')`)
	withBackup(t, c, func(restore func(context.Context, partial.Restore, string) string) {
		const reuse = "DELETE FROM orders; DELETE FROM users WHERE id = 2; INSERT INTO users (name, age) VALUES ('BOB', 2);"
		const stranger = "warning: sql/orders gets 2 rows whose parent in sql/Users differs from the backup's (key 2)..."
		for _, r := range []partial.Restore{{DryRun: true}, {}, {Overwrite: true}} {
			mustRun(t, c, reuse)
			expectText(t, restore(t.Context(), r, "sql/orders"), "sql/orders 4+0 "+stranger)
		}
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/orders"), "sql/orders 0+4")
		mustRun(t, c, reuse)
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/orders sql/users"),
			"sql/users 0+2! sql/orders 4+0 warning: sql/users keeps 1 row whose values differ from the backup's (key 2)\n"+stranger)
		mustRun(t, c, reuse)
		expectText(t, restore(t.Context(), partial.Restore{Overwrite: true}, "sql/orders sql/users"), "sql/users 2+0! sql/orders 4+0")
		mustRun(t, c, reuse+"ALTER TABLE users DROP COLUMN age")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/orders"), "sql/orders 4+0 "+stranger)

		mustRun(t, c, "DELETE FROM boxes; UPDATE shelves SET label = 'new' WHERE b = 'x'")
		expectText(t, restore(t.Context(), partial.Restore{}, "sql/boxes"),
			"sql/boxes 2+0 warning: sql/boxes gets 1 row whose parent in sql/shelves differs from the backup's (key 1,'x')...")
	})
}

// TestRestoreAs copies tables under other names. The copies and the originals do not affect each other.
func TestRestoreAs(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, library+`CREATE TABLE parts (id INTEGER PRIMARY KEY CHECK (parts.id > 0), book REFERENCES books ON DELETE CASCADE);
		CREATE UNIQUE INDEX "on" ON parts (book) WHERE parts.id > 1; INSERT INTO parts VALUES (1, 5)`)
	withBackup(t, c, func(restore func(context.Context, partial.Restore, string) string) {
		before := contents(t, sqldb.Cluster{Client: c})
		var changes string
		for _, r := range []partial.Restore{{As: "old books", DryRun: true}, {As: "old books"}} {
			expectText(t, restore(t.Context(), listChanges(r, &changes), "sql/BOOKS"), "sql/old books 5+0")
			expectText(t, changes, "create table old books;create index old books_by_title;")
		}
		expectText(t, restore(t.Context(), partial.Restore{As: "old books"}, "sql/books"), "sql/old books 0+5")
		expectText(t, selectText(t, c, `SELECT count(*) FROM (SELECT * FROM books INTERSECT SELECT * FROM "old books")`), "[5]")
		expectText(t, selectText(t, c, "SELECT seq FROM sqlite_sequence"), "[9][9]")
		expectText(t, restore(t.Context(), partial.Restore{As: "w"}, "sql/words"), "sql/w 1+0")
		expectText(t, selectText(t, c, "SELECT rowid FROM w WHERE w MATCH 'three'"), "[70]")
		mustRun(t, c, `INSERT INTO "old books" (before) VALUES (77); DROP TABLE "old books"; DROP TABLE w`)
		expectText(t, contents(t, sqldb.Cluster{Client: c}), before)

		expectText(t, restore(t.Context(), partial.Restore{As: "p"}, "sql/parts"), "sql/p 1+0")
		mustRun(t, c, "DELETE FROM books WHERE id = 5")
		expectText(t, selectText(t, c, "SELECT *, (SELECT count(*) FROM parts) FROM p"), "[1 5 0]")

		expectText(t, restore(t.Context(), partial.Restore{As: "v"}, "sql/cheap"), "--as: is for a table with rows of its own...")
		expectText(t, restore(t.Context(), partial.Restore{As: "sqlite_x"}, "sql/log"), "--as: ...")
		expectText(t, restore(t.Context(), partial.Restore{As: "pairs"}, "sql/log"), "already_exists: sql/pairs has another primary key...")
	})
}
