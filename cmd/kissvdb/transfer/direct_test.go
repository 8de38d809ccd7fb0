package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldump"
)

const (
	populated = `CREATE TABLE a (id INTEGER PRIMARY KEY, up REFERENCES a ON DELETE CASCADE);
		CREATE TABLE p (id INTEGER PRIMARY KEY, up REFERENCES p ON DELETE SET NULL);
		CREATE TABLE cascades (id, up REFERENCES p ON DELETE CASCADE);
		CREATE TABLE nulls (id, up REFERENCES a ON DELETE SET NULL);
		INSERT INTO a VALUES (1, NULL), (2, 1); INSERT INTO p VALUES (1, NULL), (2, 1);
		INSERT INTO cascades VALUES (1, 1), (2, 2); INSERT INTO nulls VALUES (1, 1), (2, 2);`
	blocksDeletion = "CREATE TABLE blocks (up REFERENCES p); INSERT INTO blocks VALUES (1);"

	keysOff = "PRAGMA foreign_keys=OFF;\n"
	keysOn  = "PRAGMA foreign_keys=ON;\n"
	refill  = `CREATE TABLE kept AS SELECT * FROM p; DROP TABLE p; CREATE TABLE p (id INTEGER PRIMARY KEY, up);
		INSERT INTO p SELECT * FROM kept; DROP TABLE kept;`
	renameFirst = `ALTER TABLE p RENAME TO old; CREATE TABLE p (id INTEGER PRIMARY KEY, up);
		INSERT INTO p SELECT * FROM old; DROP TABLE old;`
)

// rebuildOf returns the statements that give a table of populated another constraint.
func rebuildOf(table, constraint string) string {
	return fmt.Sprintf(`DROP TABLE IF EXISTS fresh;
		CREATE TABLE fresh (id INTEGER PRIMARY KEY, up %s REFERENCES %s ON DELETE CASCADE);--> statement-breakpoint
		INSERT INTO fresh SELECT * FROM %[2]s;
		DROP TABLE %[2]s;
		ALTER TABLE fresh RENAME TO %[2]s;`, constraint, table)
}

// populatedRows returns the rows and the references in the tables of populated.
func populatedRows(t *testing.T, db sqldb.DB) (all []string) {
	t.Helper()
	for _, table := range []string{"a", "p", "cascades", "nulls"} {
		rows, err := sqldb.QueryTexts(t.Context(), db, fmt.Sprintf(
			"SELECT '%s' || id FROM %[1]s UNION SELECT '%[1]s' || id || '>' || up FROM %[1]s WHERE up", table))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, rows...)
	}
	return all
}

// keptBySQLite returns what is left after SQLite, with foreign keys on, has run a script up to its first error.
func keptBySQLite(t *testing.T, setup, script string) []string {
	t.Helper()
	twin, err := sqldb.OpenFile("twin", "memory")
	if err != nil {
		t.Fatal(err)
	}
	defer twin.Close()
	if err := twin.Exec(keysOn + setup); err != nil {
		t.Fatal(err)
	}
	t.Log("SQLite:", errors.Join(twin.Exec(script), twin.Exec("ROLLBACK")))
	return populatedRows(t, twin)
}

func expectKept(t *testing.T, c *client.Client, want []string) {
	t.Helper()
	got := populatedRows(t, sqldb.Cluster{Client: c})
	if slices.ContainsFunc(want, func(row string) bool { return !slices.Contains(got, row) }) {
		t.Errorf("the cluster has %v, but SQLite keeps %v", got, want)
	}
}

var (
	// inSteps divides a transaction between any two statements.
	inSteps = sqldump.Limits{Request: 1, Transaction: sqldump.MaxScript, Step: 1}
	// noTransaction leaves no room for a transaction.
	noTransaction = sqldump.Limits{Request: 1}
)

// TestRebuildsKeepRows checks that a script loses no row that it keeps in SQLite, however it is divided.
func TestRebuildsKeepRows(t *testing.T) {
	t.Parallel()
	const defers, tooLarge, violation = bulk.DeferKeys + ";", "committed in parts", "FOREIGN KEY"
	a, p := rebuildOf("a", ""), rebuildOf("p", "")
	c := startSQL(t)
	for _, tt := range []struct{ name, setup, script, failure, failureInParts string }{
		{"Drizzle", "", keysOff + a + keysOn + p, "", tooLarge},
		{"Prisma", blocksDeletion, defers + keysOff + a + p + keysOn + bulk.NoOperation, "", tooLarge},
		{"no pragma", "", p, "", ""},
		{"deferred", "", "BEGIN;" + defers + p + "COMMIT;", "", ""},
		{"transaction", "", keysOff + "BEGIN;" + a + p + "PRAGMA foreign_key_check; COMMIT;" + keysOn, "", tooLarge},
		{"off in a transaction", "", "BEGIN;" + keysOff + p + keysOn + "COMMIT;", "", tooLarge},
		{"on in a transaction", "", keysOff + "BEGIN;" + a + keysOn + p + "COMMIT;", "", tooLarge},
		{"rename first", "", renameFirst, "", ""},
		{"rename first, off", "", keysOff + renameFirst, violation, tooLarge},
		{"rename first, legacy", "", keysOff + "PRAGMA legacy_alter_table=ON;" + renameFirst, "legacy_alter_table", tooLarge},
		{"refused by SQLite", blocksDeletion, refill, "", violation},
		{"deferred too early", blocksDeletion, defers + refill, "", violation},
		{"delete", "", keysOff + "DELETE FROM p; INSERT INTO p VALUES (1, NULL), (2, 1);", "", tooLarge},
		{"replace", "", keysOff + "INSERT OR REPLACE INTO p VALUES (2, 1);", "", tooLarge},
		{
			"trigger", "CREATE TRIGGER g BEFORE INSERT ON p BEGIN DELETE FROM p WHERE id = new.id; END;",
			keysOff + "INSERT INTO p VALUES (2, 1);", "", tooLarge,
		},
		{"child first", "", "DELETE FROM p; INSERT INTO cascades VALUES (3, 3); INSERT INTO p VALUES (3, 3);", "", violation},
		{"failed copy", "", rebuildOf("p", "NOT NULL"), "NOT NULL", "NOT NULL"},
		{"late failure", "", keysOff + "BEGIN; DROP TABLE p; DROP TABLE missing; COMMIT;", "missing", tooLarge},
		{"cut off", "", "BEGIN; DROP TABLE p;", "COMMIT", "COMMIT"},
		{"rolled back", "", "BEGIN; DROP TABLE p; ROLLBACK;", "COMMIT", "COMMIT"},
	} {
		for way, limits := range map[string]sqldump.Limits{"request": {}, "steps": inSteps, "parts": noTransaction} {
			t.Run(tt.name+"/"+way, func(t *testing.T) {
				dropAll(t, c)
				mustRun(t, c, populated+tt.setup)
				want := tt.failure
				if limits == noTransaction {
					want = tt.failureInParts
				}
				if _, report := importText(t, c, "sql", "a.sql", tt.script, Import{limits: limits}); !mentions(report, want) {
					t.Errorf("the report is %q, want %q", report, want)
				}
				expectKept(t, c, keptBySQLite(t, populated+tt.setup, tt.script))
			})
		}
	}
}

// TestDumpsInParts checks that a dump for existing tables is committed in parts unless that would lose rows.
func TestDumpsInParts(t *testing.T) {
	t.Parallel()
	const (
		parent = "DROP TABLE IF EXISTS p; CREATE TABLE p (id INTEGER PRIMARY KEY, up); INSERT INTO p VALUES (3, NULL);"
		child  = `DROP TABLE IF EXISTS cascades; CREATE TABLE cascades (id, up REFERENCES p ON DELETE CASCADE);
			INSERT INTO cascades VALUES (3, 3);`
		insert  = "INSERT INTO p VALUES (3, NULL);"
		refused = "committed in parts"
	)
	c := startSQL(t)
	for _, tt := range []struct{ name, setup, script, failure string }{
		{"counters", "CREATE TABLE n (id INTEGER PRIMARY KEY AUTOINCREMENT);", insert + `DELETE FROM "sqlite_sequence";`, ""},
		{"trigger", "CREATE TABLE f (a); CREATE TRIGGER g AFTER UPDATE ON p BEGIN DELETE FROM f; END;", insert, ""},
		{"parent first", "", parent + child, ""},
		{"drops first", "", "DROP TABLE cascades;" + parent + child, ""},
		{"child first", insert, child + parent, refused},
		{"child stays", "", parent, refused},
		{"child is read", "", parent + "INSERT INTO a SELECT id + 2, NULL FROM cascades;" + child, refused},
		{"child is renamed", "", parent + "ALTER TABLE cascades RENAME TO old;" + child, refused},
		{"child has a trigger", "CREATE TRIGGER g AFTER DELETE ON cascades BEGIN DELETE FROM nulls; END;", parent + child, refused},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dropAll(t, c)
			mustRun(t, c, populated+tt.setup)
			want := populatedRows(t, sqldb.Cluster{Client: c})
			if tt.failure == "" {
				want = keptBySQLite(t, populated+tt.setup, keysOff+tt.script)
			}
			if _, report := importText(t, c, "sql", "a.sql", keysOff+tt.script, Import{limits: noTransaction}); !mentions(report, tt.failure) {
				t.Errorf("the report is %q, want %q", report, tt.failure)
			}
			expectKept(t, c, want)
		})
	}
}

// TestTransactionOnlyIfNeeded checks which large scripts hold the write lock from their first statement to their last.
// Only those scripts leave nothing behind if they fail at their end.
func TestTransactionOnlyIfNeeded(t *testing.T) {
	t.Parallel()
	const refresh, fresh = "DELETE FROM t; INSERT INTO t VALUES (1);", "CREATE TABLE t (a); INSERT INTO t VALUES (1);"
	filler := strings.Repeat("INSERT INTO filler VALUES (1);", bulk.BatchRows)
	c := startSQL(t)
	for _, tt := range []struct {
		name, setup, script string
		atomic              bool
	}{
		{"refresh", "", refresh, false},
		{"foreign keys off", "", keysOff + refresh, false},
		{"drop", "", keysOff + "DROP TABLE t;" + fresh, false},
		{"child", "", keysOff + "DELETE FROM cascades;", false},
		{"child before its parent", "", refresh + "INSERT INTO cascades VALUES (3, 3); INSERT INTO p VALUES (3, 3);", false},
		{"trigger", "CREATE TRIGGER g AFTER DELETE ON t BEGIN DELETE FROM nulls; END;", refresh, false},
		{"parent", "CREATE TABLE blocks (up REFERENCES t (a));", keysOff + refresh, true},
		{"trigger on a parent", "CREATE TRIGGER g AFTER DELETE ON t BEGIN DELETE FROM p; END;", refresh, true},
		{"copy", "", "CREATE TABLE kept AS SELECT * FROM t; DROP TABLE t; ALTER TABLE kept RENAME TO t;", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dropAll(t, c)
			mustRun(t, c, populated+"CREATE TABLE t (a UNIQUE); CREATE TABLE filler (a);"+tt.setup)
			_, report := importText(t, c, "sql", "a.sql", tt.script+filler+"UPDATE missing SET a = 1;", Import{limits: inSteps})
			if !mentions(report, "missing") || mentions(report, "FOREIGN KEY") {
				t.Errorf("the report is %q", report)
			}
			if atomic := selectText(t, c, "SELECT count(*) FROM filler") == "[0]"; atomic != tt.atomic {
				t.Errorf("the script runs in one transaction: %t, want %t", atomic, tt.atomic)
			}
		})
	}
}

// TestLongRebuild checks a script with more than a request between its pragma and its DROP TABLE.
func TestLongRebuild(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, populated+"CREATE TABLE filler (a);")
	want := populatedRows(t, sqldb.Cluster{Client: c})
	filler := strings.Repeat("INSERT INTO filler VALUES (length('"+strings.Repeat("x", sqldump.MaxScript/100)+"'));\n", 100)
	for _, tt := range [][3]string{{"NOT NULL", "line 104, INSERT INTO fresh", "[0]"}, {"", "", "[100]"}} {
		if _, report := importText(t, c, "sql", "a.sql", keysOff+filler+rebuildOf("p", tt[0]), Import{}); !mentions(report, tt[1]) {
			t.Errorf("the report is %q, want %q", report, tt[1])
		}
		expectKept(t, c, want)
		expectText(t, selectText(t, c, "SELECT count(*) FROM filler"), tt[2])
	}
}

// TestFailedCopyOfNewTable checks that a large script does not drop its own table after it has failed to copy the rows.
func TestFailedCopyOfNewTable(t *testing.T) {
	t.Parallel()
	done, report := importText(t, startSQL(t), "sql", "a.sql", populated+rebuildOf("p", "NOT NULL"), Import{limits: inSteps})
	if done.Written > 0 || !mentions(report, "NOT NULL") {
		t.Errorf("%+v, %s", done, report)
	}
}

// TestFailedCopyOfColumn checks that a large script keeps a column whose values it has failed to copy, even if the column's
// name is also a kind of object.
func TestFailedCopyOfColumn(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	for _, name := range []string{"kind", "trigger", "view"} {
		mustRun(t, c, fmt.Sprintf("CREATE TABLE t (id, %s); INSERT INTO t VALUES (1, NULL); CREATE TABLE log (x NOT NULL)", name))
		script := fmt.Sprintf("INSERT INTO log SELECT %[1]s FROM t; ALTER TABLE t DROP %[1]s;", name)
		if _, report := importText(t, c, "sql", "a.sql", script, Import{limits: inSteps}); !mentions(report, "NOT NULL") {
			t.Errorf("%s: the report is %q", name, report)
		}
		mustRun(t, c, fmt.Sprintf("UPDATE t SET %s = 1; DROP TABLE t; DROP TABLE log", name))
	}
}

// TestInterruptedRebuild interrupts a rebuild at each of its requests, and then runs it again.
func TestInterruptedRebuild(t *testing.T) {
	t.Parallel()
	nodes := startSQLCluster(t)
	c := nodes.Client()
	mustRun(t, c, populated)
	want := populatedRows(t, sqldb.Cluster{Client: c})
	// After the filler, a full batch would end between DROP TABLE and RENAME.
	filler := strings.Repeat("UPDATE p SET up = up;", bulk.BatchRows-4)
	for script, im := range map[string]Import{
		keysOff + rebuildOf("p", ""):          {limits: inSteps},
		keysOff + filler + rebuildOf("p", ""): {limits: noTransaction, KeepOrphans: true},
	} {
		im.Into, im.File, im.Report = "sql", writeFile(t, "a.sql", script), io.Discard
		for lost, interrupted := 1, true; interrupted; lost++ {
			ctx, cancel := context.WithCancel(t.Context())
			broken, err := client.Open(client.Config{Endpoints: nodes.URLs(), HTTP: &http.Client{Transport: &lostResponse{lost, cancel}}})
			if err != nil {
				t.Fatal(err)
			}
			im.Client = broken
			_, err = im.Run(ctx)
			broken.Close()
			if interrupted = ctx.Err() != nil; interrupted != (err != nil) {
				t.Fatalf("request %d: %v", lost, err)
			}
			expectKept(t, c, want)
			im.Client, im.Resume = c, lost%2 == 0
			if _, err := im.Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			expectKept(t, c, want)
		}
	}
}
