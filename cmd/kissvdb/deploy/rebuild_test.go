package deploy

import (
	"fmt"
	"strings"
	"testing"
)

const (
	columnsOfP = " (id INTEGER PRIMARY KEY AUTOINCREMENT, boss REFERENCES p ON DELETE CASCADE);\n"
	// In shop, c is a child of p and has no key, so that duplicates would go unnoticed.
	shop = "CREATE TABLE P" + columnsOfP + `CREATE TABLE c (p REFERENCES p ON DELETE CASCADE, x);
		INSERT INTO p VALUES (1, NULL), (2, NULL), (9, NULL);
		DELETE FROM p WHERE id = 9;
		INSERT INTO c VALUES (1, 'a'), (2, 'b');`
	rowsOfC = `[1,"a"] [2,"b"]`
	// relatives adds a self-reference, a child with a key, a grandchild, and a child with SET NULL.
	relatives = `UPDATE p SET boss = 1 WHERE id = 2;
		CREATE TABLE k (id INTEGER PRIMARY KEY, p REFERENCES p ON DELETE CASCADE);
		CREATE TABLE g (k REFERENCES k ON DELETE CASCADE);
		CREATE TABLE n (p REFERENCES p ON DELETE SET NULL);
		INSERT INTO k VALUES (5, 2); INSERT INTO g VALUES (5); INSERT INTO n VALUES (2);`

	createNew   = "CREATE TABLE new_p" + columnsOfP
	copyP       = "INSERT INTO new_p SELECT * FROM p;\n"
	dropP       = "DROP TABLE p;\n"
	renameNew   = "ALTER TABLE new_p RENAME TO p;\n"
	rebuildP    = createNew + copyP + dropP + renameNew
	renameFirst = "ALTER TABLE p RENAME TO old_p; CREATE TABLE p" + columnsOfP + "INSERT INTO p SELECT * FROM old_p;\n"
	saveC       = "CREATE TABLE saved AS SELECT * FROM c;\n"
	restoreC    = "INSERT INTO c SELECT * FROM saved; DROP TABLE saved;\n"

	// nextFile and nextDeployment divide the script of a test.
	nextFile       = "\x01"
	nextDeployment = "\x02"
)

func rebuildC(columns string) string {
	return "CREATE TABLE tmp (" + columns + "); INSERT INTO tmp SELECT * FROM c; DROP TABLE c; ALTER TABLE tmp RENAME TO c;"
}

// prepare deploys shop and all but the last deployment of a script, and returns the files of the last deployment.
func (db *database) prepare(script string) (last files) {
	db.t.Helper()
	last = files{first: shop}
	number := 1
	for deployment := range strings.SplitSeq(script, nextDeployment) {
		db.deploy(last)
		last = files{}
		for text := range strings.SplitSeq(deployment, nextFile) {
			number++
			last[fmt.Sprintf("migrations/%d.sql", number)] = text
		}
	}
	return last
}

func TestRebuildKeepsRows(t *testing.T) {
	const recreate = "CREATE TABLE main.p" + columnsOfP
	for name, script := range map[string]string{
		"no pragma":   rebuildP,
		"keys off":    keysOff + rebuildP,
		"deferred":    "PRAGMA defer_foreign_keys=ON;" + rebuildP,
		"Drizzle":     keysOff + rebuildC("p REFERENCES p ON DELETE CASCADE, x") + "PRAGMA foreign_keys=ON;" + rebuildP,
		"twice":       rebuildP + rebuildP,
		"savepoints":  "SAVEPOINT a;" + dropP + "ROLLBACK TO a;" + rebuildP + "RELEASE a",
		"quoted":      createNew + "INSERT INTO `NEW_P` SELECT * FROM main.[p]; DROP TABLE IF EXISTS 'P';" + renameNew,
		"backup":      "CREATE TABLE b AS SELECT * FROM p;" + dropP + recreate + "INSERT INTO p SELECT * FROM b; DROP TABLE b",
		"temporary":   "CREATE TEMP TABLE p AS SELECT * FROM p; DROP TABLE main.p;" + recreate + "INSERT INTO main.p SELECT * FROM p",
		"without ids": createNew + "INSERT INTO new_p (boss) SELECT boss FROM p;" + dropP + renameNew,
		"four files":  createNew + nextFile + copyP + nextFile + dropP + nextFile + renameNew,
		"copied once": createNew + copyP + nextDeployment + dropP + renameNew,
		"idempotent":  "CREATE TABLE b AS SELECT * FROM k;" + rebuildP + "INSERT OR IGNORE INTO k SELECT * FROM b",
	} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			db.deploy(db.prepare(relatives + nextDeployment + script))
			db.expectDeleted("")
			db.expectWarnings()
			db.run("INSERT INTO p DEFAULT VALUES")
			db.expect("SELECT * FROM p", "[1,null] [2,1] [10,null]")
			db.expect("SELECT * FROM c", rowsOfC)
			db.expect("SELECT * FROM k, g, n", "[5,2,5,2]")
		})
	}
}

// TestDrops checks which drops run as written. Each script must give the same rows as an upgrade and in an empty database.
func TestDrops(t *testing.T) {
	const reset = dropP + "CREATE TABLE p" + columnsOfP
	const other = "CREATE TABLE q (id PRIMARY KEY); CREATE TABLE r (q REFERENCES q %s); INSERT INTO q VALUES (1); INSERT INTO r VALUES (1);"
	for name, c := range map[string]struct{ script, rows, deleted string }{
		"for good":            {dropP, "", "{P 2} {c 2}"},
		"archived":            {"CREATE TABLE archive AS SELECT * FROM p;" + dropP, "", "{P 2} {c 2}"},
		"reset":               {reset, "", "{P 2} {c 2}"},
		"reset and seeds":     {reset + "INSERT INTO p (boss) VALUES (NULL), (NULL); INSERT INTO c VALUES (1, 'y'), (2, 'z')", `[1,"y"] [2,"z"]`, "{P 2} {c 2}"},
		"reset to defaults":   {"CREATE TABLE d (id); INSERT INTO d VALUES (1);" + nextFile + reset + "INSERT INTO p (id) SELECT id FROM d", "", "{P 2} {c 2}"},
		"reset in two files":  {createNew + nextFile + dropP + renameNew, "", "{P 2} {c 2}"},
		"reset by empty copy": {strings.Replace(rebuildP, "FROM p", "FROM p WHERE 0", 1), "", "{P 2} {c 2}"},
		"archived with key":   {strings.ReplaceAll(createNew+copyP, "new_p", "p_archive") + dropP, "", "{P 2} {c 2}"},
		"beside rebuild":      {fmt.Sprintf(other, "ON DELETE CASCADE") + nextDeployment + "DROP TABLE q;" + rebuildP, rowsOfC, "{q 1} {r 1}"},
		"parent first":        {fmt.Sprintf(other, "") + nextDeployment + "DROP TABLE q; DROP TABLE r", rowsOfC, "{q 1} {r 1}"},
		"detached":            {dropP + keysOff + rebuildC("p, x"), rowsOfC, "{P 2}"},
		"column dropped":      {dropP + "ALTER TABLE c DROP COLUMN p", `["a"] ["b"]`, "{P 2}"},
		"renamed first":       {renameFirst + "DROP TABLE old_p;" + rebuildC("p REFERENCES p, x"), rowsOfC, ""},

		"restored":              {saveC + rebuildP + restoreC, rowsOfC, ""},
		"restored in next file": {saveC + rebuildP + nextFile + restoreC, rowsOfC, ""},
		"restored renamed":      {saveC + rebuildP + "ALTER TABLE c RENAME p TO q;" + restoreC, rowsOfC, ""},
		"restored twice":        {strings.Repeat(saveC+rebuildP+nextFile+restoreC+nextFile, 2), rowsOfC, ""},
		"restored into copy":    {saveC + rebuildP + rebuildC("p REFERENCES p, x") + restoreC, rowsOfC, ""},
		"filled from view": {
			"CREATE VIEW v AS SELECT * FROM c;" + rebuildP + "INSERT INTO c SELECT id, 'z' FROM p WHERE id NOT IN (SELECT p FROM v)", rowsOfC, "",
		},
		"filled from lookup": {
			"CREATE TABLE l AS SELECT x FROM c;" + nextFile + rebuildP + nextDeployment + "INSERT INTO c SELECT 1, max(x) FROM l", rowsOfC + ` [1,"b"]`, "",
		},
		"restored later":   {saveC + nextDeployment + rebuildP + restoreC, rowsOfC, "{saved 2}"},
		"restored changed": {saveC + rebuildP + "INSERT INTO c SELECT p, upper(x) FROM saved", `[1,"A"] [2,"B"]`, ""},
		"seeded again":     {rebuildP + "INSERT INTO c VALUES (1, 'a'); INSERT INTO c VALUES (2, 'b')", rowsOfC, ""},
		"other seeds":      {rebuildP + "INSERT INTO c SELECT id, 'z' FROM p", rowsOfC + ` [1,"z"] [2,"z"]`, ""},
		"seeds and column": {rebuildP + "ALTER TABLE c ADD y; INSERT INTO c VALUES (1, 'z', 0); ALTER TABLE c DROP y", rowsOfC + ` [1,"z"]`, ""},

		"delete after rebuild": {rebuildP + "DELETE FROM p WHERE id = 1", `[2,"b"]`, "{P 1} {c 1}"},
		"replace":              {"REPLACE INTO p VALUES (1, NULL)", `[2,"b"]`, "{c 1}"},
		"replace both":         {"REPLACE INTO p VALUES (1, NULL); REPLACE INTO c VALUES (1, 'z')", `[2,"b"] [1,"z"]`, "{c 1}"},
		"filtered copy":        {strings.Replace(rebuildC("p, x"), "FROM c", "FROM c WHERE p = 2", 1), `[2,"b"]`, "{c 1}"},
		"rename":               {"ALTER TABLE p RENAME TO q; DELETE FROM q WHERE id = 1", `[2,"b"]`, "{P 1} {c 1}"},
		"trigger":              {"CREATE TABLE t (x); CREATE TRIGGER t INSERT ON t BEGIN DELETE FROM c; END; INSERT INTO t VALUES (1)", "", "{c 2}"},
	} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			db.deploy(db.prepare(c.script))
			db.expect("SELECT * FROM c", c.rows)
			db.expectDeleted(c.deleted)

			db.c = startCluster(t, 1).Client()
			db.deploy(nil)
			db.expect("SELECT * FROM c", c.rows)
			db.expectDeleted("")
		})
	}
}

func TestRefusedRebuilds(t *testing.T) {
	const (
		trigger  = "CREATE TRIGGER cap BEFORE INSERT ON p BEGIN SELECT 1; END;" + nextDeployment
		index    = "INSERT INTO f (f) VALUES ('rebuild');"
		search   = "UPDATE c SET rowid = rowid + 5; CREATE VIRTUAL TABLE f USING fts5 (x, content = 'C');" + index + nextDeployment
		saveK    = relatives + nextDeployment + "CREATE TABLE b AS SELECT * FROM k;" + rebuildP
		dangling = "the table c refers to the missing table old_p"
		orphans  = "a foreign key is violated"
	)
	for name, c := range map[string]struct {
		script, want string
		repair       string // a later file with which the script succeeds
		evenAllowed  string // the error with --allow, if any
	}{
		"orphans":          {script: strings.Replace(rebuildP, "FROM p", "FROM p WHERE id = 1", 1), want: orphans, evenAllowed: orphans},
		"renamed first":    {script: renameFirst + "DROP TABLE old_p", want: dangling, evenAllowed: orphans},
		"dropped later":    {script: renameFirst + nextDeployment + "DROP TABLE old_p", want: dangling, evenAllowed: orphans},
		"empty child":      {script: "DELETE FROM c;" + renameFirst + "DROP TABLE old_p", want: dangling, repair: rebuildC("p REFERENCES p, x")},
		"view":             {script: "DROP TABLE c; CREATE VIEW v AS SELECT * FROM p;" + renameFirst + "DROP TABLE old_p", want: "the view v refers"},
		"mistyped table":   {script: keysOff + "DELETE FROM c;" + rebuildC("p REFERENCES pp, x"), want: "missing table pp"},
		"renamed too late": {script: strings.ReplaceAll(createNew+copyP, "new_p", "q") + nextDeployment + dropP, want: "rename q to p"},
		"fewer columns":    {script: createNew + "INSERT INTO new_p (id) SELECT id FROM p" + nextDeployment + dropP, want: "rename new_p"},
		"name of archive": {
			script: "ALTER TABLE p RENAME TO history; CREATE TABLE history_new (id PRIMARY KEY);" +
				"INSERT INTO history_new SELECT id FROM history; DROP TABLE history",
			want: "rename history_new",
		},
		"never renamed": {script: createNew + copyP + dropP, want: "rename new_p to p", repair: renameNew},

		"some children": {script: relatives + nextDeployment + saveC + rebuildP + restoreC, want: "c with 4 rows instead of 2"},
		"derived rows":  {script: saveC + rebuildP + "INSERT INTO c SELECT p, 'new' FROM saved", want: "c with 4 rows instead of 2"},
		"stale backup":  {script: saveC + "UPDATE c SET x = 'z';" + rebuildP + restoreC, want: "c with 4 rows instead of 2"},
		"some rows":     {script: saveC + rebuildP + "INSERT INTO c SELECT * FROM saved LIMIT 1", want: "3 rows instead of 2: do not insert them again, or keep only"},
		"conflict":      {script: saveK + "INSERT INTO k SELECT * FROM b", want: "3.sql:3 has kept the rows", evenAllowed: "UNIQUE"},
		"replaced":      {script: saveK + "REPLACE INTO k SELECT * FROM b", want: "g with 0 rows instead of 1"},

		"trigger":           {script: trigger + rebuildP, want: "3.sql:3: the rebuild of p loses the trigger cap", repair: "DROP TRIGGER IF EXISTS cap"},
		"trigger keys off":  {script: trigger + keysOff + rebuildP, want: "trigger cap", repair: strings.TrimSuffix(trigger, nextDeployment)},
		"searched column":   {script: search + "ALTER TABLE c RENAME x TO y", want: "full-text table f (no such column", repair: "DROP TABLE f"},
		"trigger set aside": {script: trigger + renameFirst, want: "loses the trigger cap"},
		"search is new":     {script: strings.TrimSuffix(search, nextDeployment) + "ALTER TABLE c DROP x", want: "full-text table f"},
		"search is renamed": {script: search + "ALTER TABLE f RENAME TO g; ALTER TABLE c DROP x", want: "full-text table g"},
		"searched table":    {script: search + "ALTER TABLE c RENAME TO d", want: "full-text table f (no such table", repair: "ALTER TABLE d RENAME TO c"},
		"searched rowids":   {script: search + rebuildC("p, x"), want: "index does not match", repair: index},
	} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			last := db.prepare(c.script)
			db.refuse(last, c.want)
			name := sortedKeys(last)[0]
			if c.repair != "" {
				_, err := db.try(files{name: last[name], "migrations/9.sql": c.repair}, dryRun)
				must(t, err)
			}
			if c.evenAllowed == "" {
				db.refuse(last, "--allow "+strings.TrimPrefix(name, "migrations/"))
			}
			db.options.Allow = []string{name}
			if c.evenAllowed == "" {
				db.deploy(last)
			} else {
				db.refuse(last, c.evenAllowed)
			}
		})
	}
}

func TestRestoreInLaterDeployment(t *testing.T) {
	db := start(t)
	db.refuse(db.prepare(saveC+rebuildP+nextFile+"SELECT 1"+nextDeployment+restoreC), "c with 4 rows instead of 2")
}

// TestRepair restores a child after an earlier deployment has saved it and rebuilt its parent.
func TestRepair(t *testing.T) {
	const (
		// lost leaves the state of a database in which the rebuild has deleted the rows, and a new row has arrived since.
		lost     = "DELETE FROM k; INSERT INTO k VALUES (7, 1, 'new')"
		restore  = "INSERT INTO k SELECT * FROM b; DROP TABLE b"
		repaired = `[5,1,"a"] [6,2,"b"] [7,1,"new"]`
		doubt    = "3.sql:3 ran in an earlier deployment, and may have kept the rows"
		advice   = "insert only the missing rows with their primary keys, or accept this with --allow 4.sql"
	)
	for name, c := range map[string]struct{ since, script, refusal, rows string }{
		"lost":         {since: lost, script: restore, rows: repaired},
		"some lost":    {since: lost + ", (5, 1, 'a')", script: "INSERT OR IGNORE INTO k SELECT * FROM b", rows: repaired},
		"kept":         {since: "SELECT 1", script: restore, refusal: doubt},
		"new ids":      {since: lost, script: "INSERT INTO k (p, x) SELECT p, x FROM b", refusal: advice, rows: `[7,1,"new"] [8,1,"a"] [9,2,"b"]`},
		"shifted ids":  {since: "UPDATE k SET x = 'z'", script: "INSERT INTO k SELECT id + 10, p, x FROM b", refusal: "k with 4 rows instead of 2"},
		"id is reused": {since: lost + ", (5, 1, 'new')", script: "REPLACE INTO k SELECT * FROM b", refusal: doubt},
		"id is free":   {since: "DELETE FROM k WHERE id = 6", script: "INSERT INTO k (p, x) SELECT p, x FROM b LIMIT 1", refusal: doubt},
		"key is taken": {since: lost + ", (5, 1, 'new')", script: restore, refusal: "with new keys and --allow 4.sql if newer rows"},
		"two children": {since: lost + "; DELETE FROM j WHERE x = 1", script: restore + "; INSERT OR IGNORE INTO j SELECT * FROM bj", rows: repaired},
		"no key": {
			since: "UPDATE k SET x = 'z'", script: "INSERT INTO c SELECT * FROM saved", refusal: doubt, rows: `[5,1,"z"] [6,2,"z"]`,
		},
		"set null": {
			since:  lost + "; UPDATE n SET p = NULL WHERE id = 1",
			script: "UPDATE n SET p = bn.p FROM bn WHERE bn.id = n.id;" + restore, rows: repaired,
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			last := db.prepare(keyed + `INSERT INTO c VALUES (1, 'a');
				CREATE TABLE n (id PRIMARY KEY, p REFERENCES p ON DELETE SET NULL); INSERT INTO n VALUES (1, 1), (2, 2);
				CREATE TABLE j (p REFERENCES p ON DELETE CASCADE, x, PRIMARY KEY (p, x)); INSERT INTO j VALUES (1, 1), (1, 2);
				CREATE TABLE bj AS SELECT * FROM j; CREATE TABLE b AS SELECT * FROM k; CREATE TABLE bn AS SELECT * FROM n;` + saveC +
				nextDeployment + rebuildP + nextDeployment + c.script)
			db.run(c.since)
			if c.refusal != "" {
				db.refuse(last, c.refusal)
				db.options.Allow = []string{"4.sql"}
			}
			if c.rows != "" {
				db.deploy(last)
				db.expect("SELECT * FROM k", c.rows)
			}
		})
	}
}

// TestRepairFromConvertedKeys checks that the keys of a backup prove nothing unless they are the keys of the child.
func TestRepairFromConvertedKeys(t *testing.T) {
	for save, converts := range map[string]bool{
		"CREATE TABLE b AS SELECT id + 10 AS id, p, x FROM k;":                         true,
		"CREATE TABLE b (id, p, x); INSERT INTO b SELECT 10 + k.id, p, x FROM k;":      true,
		"CREATE TABLE b AS SELECT * FROM k; UPDATE b SET id = id + 10;":                true,
		"CREATE TABLE b AS SELECT k.* FROM k; UPDATE b SET x = upper(x);":              false,
		`CREATE TABLE b (id, p, x); INSERT INTO b SELECT k."id", p, upper(x) FROM k;`:  false,
		"CREATE TABLE b AS SELECT DISTINCT id AS id, p, coalesce(x, 'none') x FROM k;": false,
	} {
		t.Run(save, func(t *testing.T) {
			db := start(t)
			last := db.prepare(keyed + save + rebuildP + nextDeployment + "INSERT INTO k SELECT * FROM b")
			if converts {
				db.refuse(last, "k with 4 rows instead of 2")
				return
			}
			db.run("DELETE FROM k WHERE id = 5; UPDATE k SET id = 7")
			db.deploy(last)
			db.expect("SELECT id FROM k", "[5] [6] [7]")
		})
	}
}

func TestRestoreOfSomeColumns(t *testing.T) {
	db := start(t)
	const save, restore = "CREATE TABLE b AS SELECT p FROM c;", "ALTER TABLE c DROP x; INSERT INTO c SELECT p FROM b"
	db.refuse(db.prepare(save+rebuildP+nextFile+restore), "c with 4 rows instead of 2")
}

// keyed adds a child with a primary key.
const keyed = `CREATE TABLE k (id INTEGER PRIMARY KEY, p REFERENCES p ON DELETE CASCADE, x DEFAULT 'none');
	INSERT INTO k VALUES (5, 1, 'a'), (6, 2, 'b'); DELETE FROM c;`

// narrowK rebuilds that child without its column x.
const narrowK = `CREATE TABLE tmp (id INTEGER PRIMARY KEY, p REFERENCES p); INSERT INTO tmp SELECT id, p FROM k;
	DROP TABLE k; ALTER TABLE tmp RENAME TO k;`

// TestRestoredValues checks that a restore loses no value that its file does not discard.
func TestRestoredValues(t *testing.T) {
	const (
		rebuild             = "CREATE TABLE b AS SELECT * FROM k;" + rebuildP
		keys                = " INTO k (id, p) SELECT id, p FROM b;"
		same, upper, narrow = `[5,1,"a"] [6,2,"b"]`, `[5,1,"A"] [6,2,"B"]`, "[5,1] [6,2]"
	)
	for name, c := range map[string]struct {
		script, rows, refusal string
		protected             bool
	}{
		"omitted":       {script: rebuild + "INSERT OR IGNORE" + keys, rows: same, protected: true},
		"next file":     {script: rebuild + nextFile + "INSERT OR IGNORE" + keys, rows: same, protected: true},
		"constant":      {script: rebuild + "INSERT OR IGNORE INTO k SELECT id, p, NULL FROM b", rows: same, protected: true},
		"only read":     {script: rebuild + "INSERT OR IGNORE INTO k (id, p) SELECT id, p FROM (SELECT * FROM b)", rows: same, protected: true},
		"for some rows": {script: rebuild + "INSERT OR IGNORE INTO k (id, p) SELECT id, p FROM b LIMIT 1; INSERT OR IGNORE INTO k SELECT * FROM b", rows: same, protected: true},
		"renamed":       {script: rebuild + "ALTER TABLE k RENAME x TO y; INSERT OR IGNORE" + keys, rows: same, protected: true},
		"moved": {
			script: rebuild + "INSERT OR IGNORE" + keys + "ALTER TABLE k ADD y; UPDATE k SET y = x; ALTER TABLE k DROP x", rows: same, protected: true,
		},
		"conflict":       {script: rebuild + "INSERT" + keys, refusal: "has kept the rows"},
		"replaced":       {script: rebuild + "REPLACE" + keys, refusal: "loses values of k (x)"},
		"narrow backup":  {script: "CREATE TABLE b AS SELECT id, p FROM k;" + rebuildP + "REPLACE" + keys, refusal: "loses values of k (x)"},
		"replaced later": {script: rebuild + nextDeployment + "REPLACE" + keys, refusal: "loses values of k (x)"},
		"column named do": {
			script: "ALTER TABLE k ADD do;" + nextDeployment + rebuild + "REPLACE INTO k (id, p, do) SELECT id, p, do FROM b", refusal: "loses values of k (x)",
		},

		"column named with": {
			script: "ALTER TABLE k ADD with;" + nextDeployment + rebuild + "REPLACE INTO k (id, p, with, x) SELECT id, p, with, upper(x) FROM b",
			rows:   `[5,1,"A",null] [6,2,"B",null]`,
		},
		"complete":  {script: rebuild + "INSERT INTO k (x, id, p) SELECT x, id, p FROM b", rows: same},
		"converted": {script: rebuild + "INSERT OR IGNORE INTO k SELECT id, p, upper(x) FROM b", rows: upper},
		"alias": {
			script: "CREATE TABLE b AS SELECT id, p, upper(x) AS y FROM k;" + rebuildP + "INSERT INTO k (id, p, x) SELECT id, p, y FROM b", rows: upper,
		},
		"nothing to lose": {script: "UPDATE k SET x = 'none';" + rebuild + "INSERT" + keys, rows: `[5,1,"none"] [6,2,"none"]`},
		"updated":         {script: rebuild + "INSERT" + keys + "UPDATE k SET x = (SELECT x FROM b WHERE b.id = k.id)", rows: same},
		"new name":        {script: rebuild + "ALTER TABLE k RENAME x TO y; INSERT INTO k (id, p, y) SELECT id, p, x FROM b", rows: same},
		"dropped before":  {script: rebuild + "ALTER TABLE k DROP x; INSERT" + keys, rows: narrow},
		"dropped after":   {script: rebuild + "INSERT" + keys + "CREATE TABLE xs AS SELECT id, x FROM b; ALTER TABLE k DROP x", rows: narrow},
		"rebuilt before":  {script: rebuild + narrowK + "INSERT" + keys, rows: narrow},
		"rebuilt after":   {script: rebuild + "INSERT" + keys + narrowK, rows: narrow},
		"trigger": {
			script: `CREATE TABLE n (id PRIMARY KEY, p REFERENCES p ON DELETE SET NULL, version); INSERT INTO n VALUES (1, 1, 1);
				CREATE TRIGGER touch AFTER UPDATE ON n BEGIN UPDATE n SET version = version + 1 WHERE id = new.id; END;` + nextDeployment +
				"CREATE TABLE bn AS SELECT id, p FROM n;" + rebuild + "INSERT INTO k SELECT * FROM b; UPDATE n SET p = bn.p FROM bn WHERE bn.id = n.id",
			rows: same,
		},
		"set null": {
			script: "CREATE TABLE n (id PRIMARY KEY, p REFERENCES p ON DELETE SET NULL, x, y); INSERT INTO n VALUES (1, 1, 1, 1);" + nextDeployment +
				"CREATE TABLE bn AS SELECT id, p FROM n;" + rebuild + "INSERT INTO k SELECT * FROM b; UPDATE n SET y = 2, p = bn.p FROM bn WHERE bn.id = n.id",
			rows: same,
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			last := db.prepare(keyed + nextDeployment + c.script)
			if c.refusal != "" {
				db.refuse(last, c.refusal)
				return
			}
			db.deploy(last)
			db.expect("SELECT * FROM k", c.rows)
			if c.protected {
				db.expectWarnings("the rows that refer to p stay")
			} else {
				db.expectWarnings()
			}
		})
	}
}

// TestAllowedRebuild checks that --allow leaves a rebuild protected, unless the file restores its children from backups.
func TestAllowedRebuild(t *testing.T) {
	db := start(t)
	db.deploy(files{first: shop})
	db.options.Allow = []string{second}
	db.deploy(files{second: rebuildP + "INSERT INTO c SELECT max(id), 'z' FROM p"})
	db.expect("SELECT * FROM c", rowsOfC+` [2,"z"]`)
	db.options.Allow = []string{third}
	db.deploy(files{third: saveC + rebuildP + "INSERT INTO c SELECT * FROM saved WHERE x != 'z'"})
	db.expect("SELECT * FROM c", rowsOfC)
	db.expectDeleted("{c 1}")
}

func TestTriggerOfSameDeployment(t *testing.T) {
	db := start(t)
	db.deploy(files{first: shop + "CREATE TRIGGER cap BEFORE INSERT ON p BEGIN SELECT 1; END", second: rebuildP})
	db.expectWarnings("loses the trigger cap")
}

// TestCounter checks the id of a row that a migration inserts after it has rebuilt the table.
func TestCounter(t *testing.T) {
	const insert = "INSERT INTO p DEFAULT VALUES"
	for name, c := range map[string]struct{ script, id string }{
		"before the drop": {createNew + copyP + "INSERT INTO new_p DEFAULT VALUES;" + dropP + renameNew, "[10]"},
		"empty table":     {"DELETE FROM p;" + rebuildP + insert, "[10]"},
		"old table stays": {renameFirst + insert, "[10]"},
		"set by the file": {rebuildP + "UPDATE sqlite_sequence SET seq = 4;" + insert, "[5]"},
		"beyond 2^53":     {"UPDATE sqlite_sequence SET seq = 9007199254740993;" + rebuildP + insert, "[9007199254740994]"},
		"removed":         {strings.Replace(rebuildP, "AUTOINCREMENT", "", 1) + insert, "[3]"},
	} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			db.deploy(db.prepare(c.script))
			db.expect("SELECT max(id) FROM p", c.id)
		})
	}
}

// TestDrizzleCopiesAddedColumn uses what drizzle-kit generates for a table that gets a column and is rebuilt in one step.
func TestDrizzleCopiesAddedColumn(t *testing.T) {
	db := start(t)
	db.deploy(files{first: "CREATE TABLE rooms (id INTEGER PRIMARY KEY)"})
	const create = "CREATE TABLE `__new_rooms` (id INTEGER PRIMARY KEY, seats INTEGER);\n--> statement-breakpoint\n"
	const replace = "DROP TABLE `rooms`; ALTER TABLE `__new_rooms` RENAME TO `rooms`;"
	db.refuse(files{second: create + "INSERT INTO `__new_rooms`(\"id\", \"seats\") SELECT \"id\", \"seats\" FROM `rooms`;" + replace},
		`2.sql:3: no such column: "seats": if the migration adds this column, remove it from both lists of the INSERT`)
	db.refuse(files{second: `INSERT INTO rooms SELECT "seats"`}, "should this be a string literal")
}
