package deploy

import "testing"

const (
	keysOff = "PRAGMA foreign_keys=OFF;\n"
	family  = `CREATE TABLE parents (id INTEGER PRIMARY KEY);
		CREATE TABLE children (parent TEXT REFERENCES parents ON DELETE CASCADE);
		CREATE TABLE late (parent PRIMARY KEY REFERENCES parents DEFERRABLE INITIALLY DEFERRED) WITHOUT ROWID;
		INSERT INTO parents VALUES (1), (2);
		INSERT INTO children VALUES (1), (2);`
)

func TestForeignKeys(t *testing.T) {
	db := start(t)
	db.deploy(files{first: family})
	const orphan = "INSERT INTO children VALUES (7);"
	for _, pragma := range []string{keysOff, "PRAGMA foreign_keys=UNCHECKED;", "PRAGMA defer_foreign_keys=ON;"} {
		db.refuse(files{second: pragma + orphan + "PRAGMA foreign_keys=ON", third: "INSERT INTO parents VALUES (7)"},
			"2.sql: a foreign key is violated: parents lacks the key (7) for 1 row of children")
	}
	db.refuse(files{second: keysOff, third: orphan}, "3.sql:1: FOREIGN KEY constraint failed")
	db.refuse(files{second: "INSERT INTO late VALUES (7)"}, "parents lacks the parent for 1 row of late")
	db.refuse(files{second: keysOff + "DROP TABLE parents"}, "parents lacks the key (1)")
	db.refuse(files{second: "CREATE TABLE odd (x REFERENCES children (parent))"}, "foreign key mismatch")

	db.deploy(files{second: keysOff, third: "DELETE FROM parents WHERE id = 1"})
	db.expect("SELECT * FROM children", `["2"]`)
}

// TestDeferredRebuild replaces a parent table while its foreign keys are only deferred.
func TestDeferredRebuild(t *testing.T) {
	db := start(t)
	db.deploy(files{first: family + "INSERT INTO late VALUES (1)"})
	db.deploy(files{second: `CREATE TABLE copy (id INTEGER PRIMARY KEY);
		INSERT INTO copy SELECT * FROM parents;
		DROP TABLE parents;
		ALTER TABLE copy RENAME TO parents`})
	db.expect("SELECT id FROM late JOIN parents ON parent = id", "[1]")
}

func TestExistingViolations(t *testing.T) {
	db := start(t)
	db.run(family + `PRAGMA foreign_keys=UNCHECKED;
		INSERT INTO children (rowid, parent) VALUES (100, 7);
		INSERT INTO late VALUES (7);
		CREATE TABLE others (parent REFERENCES parents);
		CREATE TABLE odd (x REFERENCES odd (x))`)
	for script, want := range map[string]string{
		"INSERT INTO children VALUES (7)":                                  "key (7) for 2 rows of children",
		"UPDATE children SET parent = 8 WHERE parent = 7":                  "key (8) for 1 row of children",
		"INSERT INTO late VALUES (8)":                                      "2 rows of late",
		"DELETE FROM children; INSERT INTO others VALUES (7)":              "1 row of others",
		"CREATE TABLE t (p REFERENCES parents); INSERT INTO t VALUES (7);": "1 row of t",
	} {
		db.refuse(files{first: keysOff + script}, want)
	}
	db.deploy(files{
		first: keysOff + `CREATE TABLE kids (parent_id INTEGER REFERENCES parents);
			INSERT INTO kids SELECT * FROM children;
			DROP TABLE children`,
		second: "ALTER TABLE parents RENAME TO adults",
	})
	db.expect("SELECT * FROM kids", "[1] [2] [7]")
}

// TestExistingMismatch checks that a foreign key which SQLite could never enforce does not block other changes.
func TestExistingMismatch(t *testing.T) {
	db := start(t)
	db.run(family + "CREATE TABLE odd (x REFERENCES odd (x))")
	db.deploy(files{first: "DROP TABLE late"})
	db.deploy(files{second: keysOff + "ALTER TABLE odd RENAME TO strange"})
	db.refuse(files{third: keysOff + "INSERT INTO children VALUES (7)"}, "parents lacks the key (7)")
}

// TestDeferralAndLaterFiles checks that a file which defers foreign keys does not let the next one leave a violation.
func TestDeferralAndLaterFiles(t *testing.T) {
	db := start(t)
	db.run(family)
	const deferral, write = "PRAGMA defer_foreign_keys=ON;", "INSERT INTO children VALUES (3); INSERT INTO parents VALUES (3);"
	for script, want := range map[string]string{
		deferral + write: "2.sql: a foreign key is violated",
		deferral + keysOff + write + "PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF; DELETE FROM late": "2.sql:1: FOREIGN KEY",
	} {
		db.refuse(files{first: script, second: "INSERT INTO children VALUES (7)", third: "INSERT INTO parents VALUES (7)"}, want)
	}
}

// TestRefusedOrphans checks that a statement which SQLite refuses because of a foreign key is explained.
func TestRefusedOrphans(t *testing.T) {
	db := start(t)
	db.run(family + `CREATE TABLE guards (parent REFERENCES parents ON DELETE RESTRICT); INSERT INTO guards VALUES (2);
		PRAGMA foreign_keys=UNCHECKED; INSERT INTO children VALUES (9)`)
	const copyTable = "CREATE TABLE copy (parent REFERENCES parents);"
	for script, want := range map[string]string{
		"INSERT INTO parents VALUES (3); INSERT INTO guards VALUES (3), (7), (7)":                        "(7) for 2 rows of guards",
		keysOff + "INSERT INTO guards VALUES (5); PRAGMA foreign_keys=ON; INSERT INTO guards VALUES (7)": "(7) for 1 row of guards",
		copyTable + "INSERT INTO copy SELECT * FROM children":                                            "(9) for 1 row of copy",
		"DELETE FROM parents":                             "(2) for 1 row of guards",
		"DROP TABLE parents":                              "(2) for 1 row of guards",
		"UPDATE parents SET id = 8 WHERE id = 1":          "(1) for 1 row of children",
		"UPDATE children SET parent = 9 WHERE parent = 9": "(9) for 1 row of children",
	} {
		db.refuse(files{first: script}, "FOREIGN KEY constraint failed: parents lacks the key "+want+": delete or correct")
	}
}

// TestMiscountedViolations checks that the commit accepts a database without violations, whatever SQLite has counted.
func TestMiscountedViolations(t *testing.T) {
	db := start(t)
	db.run(family + "PRAGMA foreign_keys=UNCHECKED; INSERT INTO children VALUES (9)")
	db.deploy(files{first: "PRAGMA defer_foreign_keys=ON; INSERT INTO children VALUES (9); INSERT INTO parents VALUES (9)"})
	db.deploy(files{second: `ALTER TABLE children ADD other REFERENCES parents DEFERRABLE INITIALLY DEFERRED;
		UPDATE children SET other = 7; ALTER TABLE children DROP other`})
	db.expect("SELECT count(*) FROM children", "[4]")
}
