package deploy

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

const (
	first  = "migrations/1.sql"
	second = "migrations/2.sql"
	third  = "migrations/3.sql"
	app    = "statements/app.sql"

	notes      = "CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT);\nINSERT INTO notes VALUES (1, 'a\nb');\n"
	notesTexts = "-- name: add\nINSERT INTO notes (body)\nVALUES (:body);\n\n-- name: list\nSELECT id FROM notes\n"
)

func TestDeploy(t *testing.T) {
	db := start(t)
	for _, step := range []struct {
		changes files
		want    string
	}{
		{files{first: notes, app: notesTexts, "statements/old.sql": "-- name: one\nSELECT 1"},
			"[1.sql] [{app [add list] [] []} {old [one] [] []}]"},
		{files{"statements/old.sql": absent}, "[] []"},
		{files{
			"migrations/Z.sql": "BEGIN; ALTER TABLE notes RENAME body TO note; COMMIT;",
			"migrations/a.sql": "UPDATE notes SET note = 'c' -- without a semicolon",
			"migrations/b.sql": "",
			app:                "-- name: add\nINSERT INTO notes (note) VALUES (:body)\n-- name: tables\nSELECT * FROM pragma_table_list",
		}, "[Z.sql a.sql b.sql] [{app [tables] [add] [list]}]"},
		{files{app: "-- Nothing is allowed.\n"}, "[] [{app [] [] [add tables]}]"},
	} {
		if got := db.deploy(step.changes); got != step.want {
			t.Errorf("got %s, want %s", got, step.want)
		}
		before := db.offset()
		db.deploy(nil)
		db.expectOffset(before)
	}
	db.expect("SELECT * FROM notes", `[1,"c"]`)
	db.expect("SELECT * FROM kissvdb_statements", `["old","one","SELECT 1"]`)
}

func TestLineEnds(t *testing.T) {
	db := start(t)
	for i, end := range []string{"\r\n", "\n", "\r"} {
		mark := strings.Repeat("\ufeff", 1-i%2)
		report := db.deploy(files{
			first: mark + strings.ReplaceAll(notes, "\n", end), app: mark + strings.ReplaceAll(notesTexts, "\n", end),
		})
		if i > 0 && report != "[] []" {
			t.Errorf("the line end %q changes %s", end, report)
		}
	}
	db.expect("SELECT body FROM notes", `["a\nb"]`)
}

func TestRefusals(t *testing.T) {
	db := start(t)
	db.refuse(files{"migration/1.sql": notes}, "has nothing to deploy")
	db.deploy(files{first: notes, app: notesTexts})
	const trigger = "CREATE TRIGGER copy AFTER INSERT ON notes BEGIN\nINSERT INTO gone VALUES (1);\nEND;\n"
	for want, changes := range map[string]files{
		"1.sql: the file has changed":                 {first: notes + "SELECT 1"},
		"1.sql: the migration has run, but its file":  {first: absent, second: notes + "SELECT 1"},
		"0.sql: the new migration sorts before 1.sql": {"migrations/0.sql": ""},

		"3.sql:7: no such table: x":      {second: "DELETE FROM notes", third: "BEGIN;\n" + trigger + "-- DROP TABLE x\n\nDROP TABLE x; END"},
		"2.sql:1: no such table: x":      {second: "DROP TABLE x"},
		"2.sql:1502: UNIQUE constraint":  {second: strings.Repeat("SELECT 1;\r\n", 1501) + "INSERT INTO notes VALUES (1, '')"},
		`2.sql:2: near "CRATE"`:          {second: "SELECT 1;\nCRATE TABLE x (y)"},
		"2.sql:2: the script ends":       {second: "SELECT 1;\nSELECT 'a;\nSELECT 2"},
		"2.sql:2: the trigger does":      {second: "SELECT 1;\n" + strings.TrimSuffix(trigger, "END;\n")},
		"2.sql:2: the comment has no":    {second: "SELECT 1;\n/*/ SELECT 2"},
		"2.sql:2: the file is not UTF-8": {second: "\nSELECT '\xf1'"},
		"2.sql:1: the file is not UTF-8": {second: "S\x00E\x00"},
		"2.sql:1: BEGIN has no COMMIT":   {second: "BEGIN;\nDELETE FROM notes;"},
		"2.sql:2: the BEGIN in line 1":   {second: "BEGIN;\nBEGIN; COMMIT"},
		`2.sql:1: near "DELETE"`:         {second: "BEGIN\nDELETE FROM notes; COMMIT"},
		"2.sql:2: COMMIT has no":         {second: "DELETE FROM notes;\nCOMMIT"},
		"2.sql:2: ROLLBACK is not":       {second: "BEGIN;\nROLLBACK"},
		"2.sql:2: VACUUM is not":         {second: "SELECT 1;\nVACUUM"},
		"2.sql:1: a migration cannot":    {second: "SELECT :a"},

		"app.sql:2: set app, statement add: table notes has no column": {second: "ALTER TABLE notes RENAME body TO note"},
		"app.sql:2: set app, statement add: no such table: main.gone":  {second: trigger},
		"kissvdb_statements: set app, statement list: no such column":  {second: "ALTER TABLE notes RENAME id TO n", app: absent},
		"kissvdb_statements: set b: the text of c may only":            {second: "INSERT INTO kissvdb_statements VALUES ('b', 'c', 'DROP TABLE notes')"},
		"app.sql:3: set app, statement a: no such column: x":           {app: "-- name: a\nDELETE FROM notes;\nSELECT x"},
		"app.sql:2: set app, statement a: no such table: t":            {second: "CREATE TEMP TABLE t (x)", app: "-- name: a\nSELECT x FROM t"},

		"app.sql:2: the statement has no name":     {app: "\nSELECT 1;\n" + notesTexts},
		"app.sql:7: the name add is used twice":    {app: notesTexts + notesTexts},
		"app.sql:1: the text of a must have":       {app: "-- name: a\n" + notesTexts},
		"app.sql:1: the statement a has the param": {app: "-- name: a\nSELECT ?"},
		`app.sql:1: the statement name "a :one"`:   {app: "-- name: a :one\nSELECT 1"},
		`app.sql:3: write "-- name: clear"`:        {app: "-- name: a\nSELECT 1;\n-- name clear\nDELETE FROM notes"},
	} {
		db.refuse(changes, want)
	}
	db.expect("SELECT id, body FROM notes", `[1,"a\nb"]`)
}

// TestTemporaryObjects checks that the temporary objects of a file do not reach the next file.
func TestTemporaryObjects(t *testing.T) {
	db := start(t)
	const script = `INSERT INTO notes (body) VALUES ('');
		CREATE TEMP TABLE "a b" (x UNIQUE);
		CREATE TEMP VIEW v AS SELECT 1;
		CREATE TEMP TRIGGER t BEFORE INSERT ON notes BEGIN SELECT RAISE(IGNORE); END`
	db.deploy(files{first: notes, second: script, third: script})
	db.expect("SELECT count(*) FROM notes", "[3]")
}

func TestSavepoints(t *testing.T) {
	db := start(t)
	db.refuse(files{first: "SAVEPOINT a;" + notes, second: "\nROLLBACK TO a"}, "2.sql:2: no such savepoint: a")
	db.deploy(files{
		first:  "SAVEPOINT a;" + notes + "SAVEPOINT b; DROP TABLE notes; ROLLBACK TO b; RELEASE a",
		second: "BEGIN; SAVEPOINT a; INSERT INTO notes (id) VALUES (2); COMMIT",
	})
	db.expect("SELECT id FROM notes", "[1] [2]")
}

func TestMigrationCreatesSetTable(t *testing.T) {
	db := start(t)
	db.deploy(files{first: notes + "-- The sets.\n" + strings.Replace(createTexts, "IF NOT EXISTS", "", 1), app: notesTexts})
	db.expect("SELECT name FROM kissvdb_statements ORDER BY 1", `["add"] ["list"]`)
}

// TestLargeDirectory deploys more statements and bytes than fit into one request.
func TestLargeDirectory(t *testing.T) {
	db := start(t)
	var texts strings.Builder
	for i := range 1100 {
		fmt.Fprintf(&texts, "-- name: n%d\nDELETE FROM notes WHERE id = :p%d\n", i, i)
	}
	insert := "INSERT INTO notes (body) VALUES ('" + strings.Repeat("x", batchBytes/3) + "');\n"
	db.deploy(files{first: notes + strings.Repeat(insert, 7), app: texts.String()})
	db.expect("SELECT count(*), (SELECT count(*) FROM kissvdb_statements) FROM notes", "[8,1100]")
}

// TestChangeTable runs the two scripts of the manual's section "Change a table" as migrations.
func TestChangeTable(t *testing.T) {
	db := start(t)
	page, err := os.ReadFile("../../../docs/SQL.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## Change a table")
	scripts := regexp.MustCompile(`(?s)<<'SQL'\n(.*?)\nSQL\n`).FindAllStringSubmatch(section, 2)
	db.deploy(files{first: `CREATE TABLE novels (id INTEGER PRIMARY KEY, title TEXT, added TEXT);
		INSERT INTO novels (title) VALUES ('Rayuela');` + scripts[0][1] + `INSERT INTO loans VALUES (1)`})
	db.run("CREATE TABLE earlier AS SELECT name, sql FROM sqlite_schema WHERE name NOT NULL")

	db.deploy(files{second: scripts[1][1]})
	db.expect("SELECT name FROM (SELECT * FROM earlier EXCEPT SELECT name, sql FROM sqlite_schema)", `["novels"]`)
	db.run("INSERT INTO novels (title) VALUES (' Ficciones '); INSERT INTO loans VALUES (2)")
	db.expect("SELECT * FROM lent ORDER BY 1", `["Ficciones"] ["Rayuela"]`)
}
