package sqlite

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"

	_ "github.com/ncruces/go-sqlite3/driver"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	_ "github.com/kissvdb/kissvdb/api/client/sqldriver"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// rebuildSchema has the parent p with ON DELETE actions and a reference to itself, and the parent q without actions,
// whose key is a separate index. The column v identifies a row in the whole database.
const rebuildSchema = `
	CREATE TABLE p (v PRIMARY KEY, ref REFERENCES p ON DELETE CASCADE);
	CREATE TABLE cascading (v, ref REFERENCES p ON DELETE CASCADE);
	CREATE TABLE nulling (v, ref REFERENCES p ON DELETE SET NULL);
	CREATE TABLE q (v, ref); CREATE UNIQUE INDEX q_v ON q (v);
	CREATE TABLE plain (v, ref REFERENCES q (v));
	INSERT INTO p VALUES ('p1', NULL), ('p2', 'p1'); INSERT INTO q VALUES ('q1', NULL);
	INSERT INTO cascading VALUES ('c1', 'p2'); INSERT INTO nulling VALUES ('n1', 'p1'); INSERT INTO plain VALUES ('a1', 'q1')`

const (
	fkOff       = "PRAGMA foreign_keys=OFF; "
	fkOn        = "PRAGMA foreign_keys=ON; "
	columnsOfP  = " (v PRIMARY KEY NOT NULL, ref REFERENCES p ON DELETE CASCADE); "
	copyP       = "CREATE TABLE new_p" + columnsOfP + "INSERT INTO `new_p` SELECT * FROM \"p\"; "
	replaceP    = "DROP TABLE IF EXISTS main.[P]; ALTER TABLE new_p RENAME TO p; "
	rebuildP    = copyP + replaceP
	renameFirst = "ALTER TABLE p RENAME TO old; CREATE TABLE p" + columnsOfP + "INSERT INTO p SELECT * FROM old; "
	rebuildQ    = "CREATE TABLE new_q (v NOT NULL, ref); INSERT INTO new_q SELECT * FROM q; DROP TABLE q; " +
		"ALTER TABLE new_q RENAME TO q; CREATE UNIQUE INDEX q_v ON q (v); "
)

// A rebuildDemand says what a rebuild must achieve besides keeping the rows that SQLite keeps.
type rebuildDemand int

const (
	keepsRows  rebuildDemand = iota
	sameResult               // The schema and the rows are those of SQLite.
	keepsAll                 // A statement may be refused, and all rows remain.
)

var rebuildCases = []struct {
	name   string
	demand rebuildDemand
	script string
}{
	{"Drizzle", keepsRows, fkOff + rebuildQ + fkOn + rebuildP},
	{"Prisma", sameResult, "PRAGMA defer_foreign_keys=ON; " + fkOff + rebuildP + rebuildQ + fkOn + "PRAGMA defer_foreign_keys=OFF"},
	{"twelve steps", sameResult, fkOff + "BEGIN; " + rebuildP + rebuildQ + "PRAGMA foreign_key_check; COMMIT; " + fkOn},
	{"on again", sameResult, fkOff + rebuildP + fkOn + "DELETE FROM p"},
	{"late pragma", sameResult, copyP + fkOff + replaceP},
	{"copy back", sameResult, fkOff + "CREATE TABLE t AS SELECT * FROM p; DROP TABLE p; CREATE TABLE p" + columnsOfP +
		"INSERT INTO p SELECT * FROM t; DROP TABLE t"},
	{"copy by values", keepsAll, fkOff + "CREATE TABLE new_p" + columnsOfP + "INSERT INTO new_p VALUES ('p1', NULL), ('p2', 'p1'); " + replaceP},
	{"no pragma", keepsRows, rebuildP + rebuildQ},
	{"deferred", keepsRows, "BEGIN; PRAGMA defer_foreign_keys=ON; " + rebuildP + rebuildQ + "COMMIT"},
	{"deferred early", keepsRows, "PRAGMA defer_foreign_keys=ON; BEGIN; " + rebuildP + rebuildQ + "COMMIT"},
	{"rename first", keepsRows, fkOff + renameFirst + "DROP TABLE old"},
	{"legacy", keepsAll, fkOff + "PRAGMA legacy_alter_table=ON; " + renameFirst + "DROP TABLE old"},
	{"legacy and late drop", keepsAll, fkOff + "PRAGMA legacy_alter_table=ON; " + renameFirst + fkOn + "DROP TABLE old"},
	{"off in transaction", keepsRows, "BEGIN; " + fkOff + rebuildP + fkOn + "COMMIT"},
	{"on in transaction", sameResult, fkOff + "BEGIN; " + fkOff + rebuildQ + fkOn + rebuildP + "COMMIT"},
	{"on in earlier transaction", sameResult, fkOff + "BEGIN; " + fkOn + "ROLLBACK; BEGIN; " + rebuildP + "COMMIT"},
	{"on in savepoint", sameResult, fkOff + "SAVEPOINT a; " + fkOn + rebuildP + "RELEASE a"},
	{"second attempt", sameResult, fkOff + "BEGIN; SAVEPOINT a; " + rebuildP + "ROLLBACK TO a; " + rebuildP + "COMMIT"},
	{"undone", sameResult, "SAVEPOINT a; " + rebuildP + "ROLLBACK TO a; RELEASE a"},
	{"spelling", sameResult, "pragma /* ; */ Main.\"Foreign_Keys\" ( 'no' ); " + rebuildP},
	{"empty value", sameResult, "PRAGMA foreign_keys=''; " + rebuildP},
	{"numbers", sameResult, "PRAGMA foreign_keys=4294967296; " + rebuildP + "PRAGMA foreign_keys=+0x01; DELETE FROM p WHERE v = 'p2'"},
	{"drop for good", keepsAll, fkOff + "DROP TABLE p"},
	{"drop after another table", keepsAll, fkOff + "CREATE TABLE t (v, ref); DROP TABLE p"},
	{"drop after another rebuild", keepsAll, fkOff + rebuildQ + "DROP TABLE p"},
	{"drop after its copy", keepsAll, fkOff + copyP + "DROP TABLE new_p; DROP TABLE p"},
	{"twice", sameResult, fkOff + rebuildP + rebuildP},
	{"refused copy", keepsAll, fkOff + "CREATE TABLE t (v, ref REFERENCES later); INSERT INTO t SELECT * FROM plain; " +
		"DROP TABLE plain; ALTER TABLE t RENAME TO plain"},
}

// A rebuildWay sends statements to the node at url. If it sends them one by one, it continues after an error.
type rebuildWay func(t *testing.T, url string, statements []string)

// checkRebuilds compares the rebuilds through a way with those in SQLite with foreign keys on. mayRefuse, if it is not
// nil, tells for which scripts the way only has to keep the rows.
func checkRebuilds(t *testing.T, send rebuildWay, mayRefuse func(script string) bool) {
	url := rebuildNode(t)
	for _, c := range rebuildCases {
		if c.demand == sameResult && mayRefuse != nil && mayRefuse(c.script) {
			c.demand = keepsRows
		}
		t.Run(c.name, func(t *testing.T) { checkRebuild(t, send, url, c.script, c.demand) })
	}
}

// checkCleanup checks that a program can drop its staging table after a copy that also fails in SQLite.
func checkCleanup(t *testing.T, send rebuildWay) {
	checkRebuild(t, send, rebuildNode(t), fkOff+"CREATE TABLE staging AS SELECT * FROM q; CREATE TABLE t (v, ref NOT NULL); "+
		"INSERT INTO t SELECT * FROM staging; DROP TABLE staging", sameResult)
}

func rebuildNode(t *testing.T) (url string) {
	url, stop, err := clienttest.Serve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return url
}

func checkRebuild(t *testing.T, send rebuildWay, url, script string, demand rebuildDemand) {
	ours, twin := openPool(t, "kissvdb", url), openPool(t, "sqlite3", ":memory:")
	for _, db := range []*sql.DB{ours, twin} {
		drops := firstColumn(t, db, "SELECT 'DROP TABLE ' || name || ';' FROM sqlite_schema WHERE type = 'table'")
		if _, err := db.Exec(fkOn + strings.Join(drops, "") + rebuildSchema); err != nil {
			t.Fatal(err)
		}
	}
	var statements []string
	for _, s := range sqltext.Split(script) {
		statements = append(statements, s.SQL+";")
	}
	send(t, url, statements)
	if demand != keepsAll {
		execEach(t, twin, statements)
	}
	_, _ = twin.Exec("ROLLBACK") // A refused COMMIT leaves SQLite's transaction open.

	got, want := rowFacts(t, ours), rowFacts(t, twin)
	if slices.ContainsFunc(want, func(fact string) bool { return !slices.Contains(got, fact) }) {
		t.Fatalf("rows are lost: got %q, want %q", got, want)
	}
	if orphans := firstColumn(t, ours, `SELECT "table" FROM pragma_foreign_key_check`); orphans != nil {
		t.Errorf("orphans are left in %q", orphans)
	}
	const schema = "SELECT sql FROM sqlite_schema WHERE sql NOT NULL ORDER BY name"
	got, want = append(got, firstColumn(t, ours, schema)...), append(want, firstColumn(t, twin, schema)...)
	if demand == sameResult && !slices.Equal(got, want) {
		t.Errorf("the results differ:\n got %q\nwant %q", got, want)
	}
}

func openPool(t *testing.T, driver, source string) *sql.DB {
	db, err := sql.Open(driver, source)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// execEach runs statements one by one. A pool that is used in this way has a single connection.
func execEach(t *testing.T, db *sql.DB, statements []string) {
	for _, statement := range statements {
		if _, err := db.Exec(statement); err != nil {
			t.Log(statement, err)
		}
	}
}

// rowFacts returns the rows of all tables, and their references.
func rowFacts(t *testing.T, db *sql.DB) (facts []string) {
	for _, table := range firstColumn(t, db, "SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name") {
		const query = "SELECT v FROM %s UNION SELECT v || ' to ' || ref FROM %[1]s WHERE ref NOT NULL ORDER BY 1"
		facts = append(facts, firstColumn(t, db, fmt.Sprintf(query, table))...)
	}
	return facts
}

func firstColumn(t *testing.T, db *sql.DB, query string) (values []string) {
	rows, err := db.Query(query)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var value string
		if err := rows.Scan(&value); err != nil {
			t.Fatal(err)
		}
		values = append(values, value)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	return values
}

// atOnce returns a way that passes all statements to send as one text.
func atOnce(send rebuildWay) rebuildWay {
	return func(t *testing.T, url string, statements []string) {
		send(t, url, []string{strings.Join(statements, " ")})
	}
}
