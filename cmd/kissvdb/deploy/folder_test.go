package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestFolderOrder(t *testing.T) {
	for _, names := range []string{
		"2_b.sql 09_c.SQL 10_a.sql 100000000000000000000_d.sql",
		"V1__a.sql V1.2__b.sql V1.10__c.sql V2__d.sql",
		"0_init/migration.sql 20240101_a/migration.sql manual/migration.sql",
		"0_init/migration.sql 20260110093000_seed/migration.sql 20260301_cents/migration.sql",
		"1_a/migration.sql 1_a-2/migration.sql 1_B/migration.sql 1_c/migration.sql 10_d/migration.sql 2_e/migration.sql",
		"00000000000000_setup/up.sql 20170101120000_a/up.sql 2024-05-01-120000_c/up.sql 2024-05-01-120000-0001_b/up.sql",
		"1.sql 20_a/migration.sql 4.sql 3_b/migration.sql 21.sql",
	} {
		folder := files{"meta/0000_snapshot.json": "", "migration_lock.toml": "", "embed.go": "", "1_notes.md": ""}
		for name := range strings.FieldsSeq(names) {
			folder[name] = ""
			folder[name+"~"] = ""
		}
		d, err := Read("", writeFiles(t, folder))
		must(t, err)
		if got := strings.Join(fileNames(d.migrations), " "); got != names || d.programs != nil || len(d.Ignored) != len(d.migrations) {
			t.Errorf("got %s, want %s; programs %v, ignored %v", got, names, d.programs, d.Ignored)
		}
	}
}

func TestFolder(t *testing.T) {
	db := start(t)
	db.refuse(files{"migrations/1.SQL": notes}, "migrations/1.SQL")
	db.foreign = true
	db.refuse(files{"migrations/schema.sql": notes}, "has nothing to deploy")
	db.refuse(files{first: notes, "migrations/2_fill.go": ""}, "--allow 2_fill.go")
	db.refuse(files{first: notes, "migrations/2_fill/up.py": ""}, "2_fill: the migration is neither")
	db.options.Allow = []string{"2_fill.go"}
	db.refuse(files{first: notes}, "--allow: 2_fill.go is not among")
	db.deploy(files{first: notes, "migrations/2_fill.go": "", "migrations/9.sql": "", "migrations/seed.sql": wipe})
	db.deploy(files{"migrations/10.sql": "UPDATE notes SET id = 2\n--> statement-breakpoint\nUPDATE notes SET body = 'c'"})
	db.expect("SELECT * FROM notes", `[2,"c"]`)
	db.refuse(files{third: ""}, "3.sql: the new migration sorts before 10.sql")

	const last = "migrations/11.sql"
	db.refuse(files{last: "-- +goose ENVSUB ON\nUPDATE notes SET body = '${A}'"}, "11.sql:1: a deployment does not substitute")
	db.refuse(files{last: "--+gooseEnvsub on\nUPDATE notes SET body = '${A}'"}, "11.sql:1: a deployment does not substitute")
	db.refuse(files{last: "BEGIN;" + wipe}, "BEGIN has no COMMIT")
	db.deploy(files{last: "COMMIT; VACUUM;" + keysOff + "BEGIN;" + wipe})
	db.expectDeleted("{notes 1}")
}

func TestDiesel(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.run(notes)
	db.options.Baseline = "2024-05-01-120000_notes"
	db.deploy(files{
		"migrations/2024-05-01-120000_notes/up.sql": notes, "migrations/2024-05-01-120000_notes/down.sql": wipe,
		"migrations/2024-06-01-120000_edit/up.sql": "UPDATE notes SET body = 'c'", "migrations/2024-06-01-120000_edit/down.sql": wipe,
	})
	db.options.Baseline = ""
	db.deploy(nil)
	db.expect("SELECT * FROM notes", `[1,"c"]`)
	db.expectSkipped("2024-05-01-120000_notes/down.sql", "2024-06-01-120000_edit/down.sql")
}

// TestAllowedDirectory checks that --allow skips a directory with up.sql among migrations of another layout.
func TestAllowedDirectory(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.options.Allow = []string{"2_edit"}
	db.deploy(files{first: notes, "migrations/2_edit/up.sql": appendToBody("a")})
	db.expectSkipped("2_edit/up.sql")
	db.options.Allow = []string{"2_edit/up.sql"}
	db.deploy(nil)
	db.expect("SELECT body FROM notes", `["a\nba"]`)
}

// TestGooseSpellings checks the annotations in every spelling that goose accepts.
func TestGooseSpellings(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.run(notes)
	for i, form := range []string{"-- +goose%s", "--+goose\t%s ", "---- +goose %s ----", "-- %s +goose"} {
		mark := func(annotation string) string { return "\n" + fmt.Sprintf(form, annotation) + "\n" }
		const count = "UPDATE notes SET id = id + 1"
		db.deploy(files{fmt.Sprintf("migrations/%d.sql", i): mark("Down") + wipe + mark("UP") + count + mark("statementend") + count})
		db.expect("SELECT id FROM notes", fmt.Sprintf("[%d]", 2*i+3))
	}
}

func TestBaseline(t *testing.T) {
	db := start(t)
	db.foreign = true
	const index = "CREATE INDEX i ON notes (body); CREATE VIRTUAL TABLE f USING fts5 (body, content = notes);"
	db.run(notes + index + "CREATE TABLE goose_db_version (id)")
	db.deployed = []files{{
		"migrations/1/migration.sql": wipe + notes + "-- +goose Down\n" + wipe,
		"migrations/2/migration.sql": index + "COMMIT; VACUUM; BEGIN; UPDATE notes SET body = own_function(body)",
		"migrations/3/migration.sql": "UPDATE notes SET id = id + 1",
		"migrations/4/migration.sql": "ALTER TABLE notes ADD x",
		app:                          "-- name: x\nSELECT x FROM notes",
	}}
	db.refuse(nil, "the table notes already, but no history of migrations: name the last migration that has run with --baseline")
	for name, want := range map[string]string{
		"1": "take 2/migration.sql or 3/migration.sql", "4/": `notes lacks "column 3, x"`, "5": "not among", "migration.sql": "can mean both",
	} {
		db.options.Baseline = name
		db.refuse(nil, want)
	}
	db.options.Baseline = "2/migration.sql"
	db.deploy(nil)
	db.expectWarnings("the schema is the same after 3/migration.sql")
	if got := fmt.Sprint(*db.report.Baseline); got != "{[1/migration.sql 2/migration.sql] [3/migration.sql 4/migration.sql]}" {
		t.Errorf("got %s", got)
	}
	before := db.offset()
	db.deploy(nil)
	db.expectOffset(before)
	db.options.Baseline = "1"
	db.deploy(nil)
	db.expectWarnings("the history reaches 2/migration.sql already")
	db.options.Baseline = ""
	db.deploy(nil)
	db.expect("SELECT * FROM notes", `[2,"a\nb",null]`)
}

// TestBaselineComparison checks that every part of a schema counts, and that its spelling does not.
func TestBaselineComparison(t *testing.T) {
	const schema = `CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a TEXT COLLATE NOCASE NOT NULL DEFAULT 'x' UNIQUE,
		b INT CHECK (b > (0)) REFERENCES t ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, c INT AS (b + 1) STORED) STRICT;
		CREATE INDEX i ON t (b DESC) WHERE b; CREATE VIEW v AS SELECT 1 + 2; CREATE TRIGGER g DELETE ON t BEGIN SELECT 1 + 3; END;
		CREATE TABLE u (x);`
	db := start(t)
	db.run(schema)
	db.options.Baseline = first
	for _, part := range []string{
		"AUTOINCREMENT", "COLLATE NOCASE", "NOT NULL", "DEFAULT 'x'", "UNIQUE", "> (0)", "ON DELETE CASCADE", "INITIALLY DEFERRED",
		"+ 1", "STORED", "STRICT", "DESC", "WHERE b", "+ 2", "+ 3", "CREATE TABLE u (x);",
	} {
		db.refuse(files{first: strings.Replace(schema, part, "", 1)}, "the schema differs")
	}
	respell := strings.NewReplacer("TABLE t (id", "table IF NOT EXISTS `T`( -- A comment.\n\"id\"", " UNIQUE,", ",",
		"STORED)", "STORED, CONSTRAINT one UNIQUE (a))", "REFERENCES t", "REFERENCES [t] (id)", "'x'", `"x"`)
	db.deploy(files{first: respell.Replace(schema)})
	db.expectWarnings()
}

// TestBaselineWithKeywordsAsNames checks that a name is not compared as if it began a clause.
func TestBaselineWithKeywordsAsNames(t *testing.T) {
	var inline, separate string
	for i, name := range []string{
		"conflict", "deferred", "stored", "strict", "without", `"check"`, `"as"`, `"collate"`, `"autoincrement"`, `"("`,
	} {
		table := fmt.Sprintf("CREATE TABLE t%d (%s INT", i, name)
		rest := fmt.Sprintf("k PRIMARY KEY ON CONFLICT IGNORE, g AS (%s + 1)", name)
		inline += fmt.Sprintf("%s UNIQUE, %s) WITHOUT ROWID;", table, rest)
		separate += fmt.Sprintf("%s, %s, UNIQUE (%s)) WITHOUT ROWID;", table, rest, name)
	}
	inline += `CREATE TABLE strict (a INT); CREATE TABLE "without" (a INT, g AS (a) STORED);`
	separate += "CREATE TABLE [strict] (a INT); CREATE TABLE without (a INT, g AS (a) \vSTORED);"
	db := start(t)
	db.run(inline)
	db.options.Baseline = first
	for _, part := range []string{"ON CONFLICT IGNORE", "+ 1", "WITHOUT ROWID"} {
		db.refuse(files{first: strings.Replace(separate, part, "", 1)}, "the schema differs")
	}
	db.deploy(files{first: separate})
	db.expectWarnings()
}
