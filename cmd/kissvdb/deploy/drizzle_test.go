package deploy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const journalFile = "migrations/" + journalName

func journalOf(tags ...string) string {
	var entries []string
	for i, tag := range tags {
		entries = append(entries, fmt.Sprintf(`{"idx": %d, "when": %d, "tag": %q}`, i, 1000*i, tag))
	}
	return `{"version": "7", "dialect": "sqlite", "entries": [` + strings.Join(entries, ", ") + "]}"
}

// appendToBody returns a migration that leaves its mark in the table of notes.
func appendToBody(mark string) string { return "UPDATE notes SET body = body || '" + mark + "'" }

func TestJournal(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.deploy(files{
		journalFile:                     "\ufeff" + journalOf("0000_init", "0001_z", "0001_a", "0002_last"),
		"migrations/0000_init.sql":      notes,
		"migrations/0001_a.sql":         appendToBody("a"),
		"migrations/0001_abandoned.sql": "SELECT 1\n--> statement-breakpoint\nUPDATE notes SET body = NULL",
		"migrations/0001_z.sql":         appendToBody("z"),
		"migrations/0002_last.sql":      "",
		"migrations/0009_seed.sql":      "INSERT INTO notes VALUES (2, '')",
	})
	db.expect("SELECT body FROM notes", `["a\nbza"] [""]`)
	db.expectSkipped("0001_abandoned.sql")
	db.expectWarnings("0009_seed.sql: the file runs, although Drizzle's journal does not list it")

	// The files outside the journal have no place in its order.
	db.deploy(files{
		journalFile:                 journalOf("0000_init", "0001_z", "0001_a", "0002_last", "0003_next"),
		"migrations/0001_early.sql": "INSERT INTO notes VALUES (3, '')",
		"migrations/0003_next.sql":  appendToBody("n"),
	})
	db.expect("SELECT body FROM notes WHERE id > 1", `["n"] ["n"]`)
	db.options.Allow = []string{"0001_abandoned"}
	db.deploy(nil)
	db.expect("SELECT count(body) FROM notes", "[0]")
	db.options.Allow = nil
	db.deploy(nil)
	db.expectSkipped()
	db.expectWarnings()

	for _, broken := range []string{"", "{}", "null", `{"entries": [{}]}`, "<<<<<<< HEAD\n" + journalOf()} {
		db.refuse(files{journalFile: broken}, "_journal.json: the journal cannot be read")
	}
}

// TestConvertedFolder checks the files that "drizzle-kit up" leaves behind, one of which is a copy of a real migration.
func TestConvertedFolder(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.deploy(files{
		journalFile:                     journalOf("0000_init", "0002_a"),
		"migrations/0000_init.sql":      notes,
		"migrations/0001_abandoned.sql": appendToBody("a"),
		"migrations/0001_seed.sql":      "INSERT INTO notes VALUES (2, '')",
		"migrations/0002_a.sql":         appendToBody("a"),
	})
	db.deploy(files{
		journalFile: absent, "migrations/0000_init.sql": absent, "migrations/0002_a.sql": absent,
		"migrations/20260101000000_init/migration.sql": notes,
		"migrations/20260101000000_init/snapshot.json": "{}",
		"migrations/20260102000000_a/migration.sql":    appendToBody("a"),
		"migrations/20260103000000_b/migration.sql":    appendToBody("b"),
	})
	db.expectSkipped("0001_abandoned.sql")
	db.expect("SELECT body FROM notes", `["a\nbab"] ["ab"]`)
	db.expectHistory("20260101000000_init/migration.sql", "0001_seed.sql", "20260102000000_a/migration.sql", "20260103000000_b/migration.sql")
}

// TestBothLayouts checks that a migration runs once if the folder has it under its names before and after "drizzle-kit up".
func TestBothLayouts(t *testing.T) {
	const (
		flat, nested = "migrations/0001_seed.sql", "migrations/20260102000000_seed/migration.sql"
		seed         = "INSERT INTO notes (body) VALUES ('seed')"
	)
	before := files{journalFile: journalOf("0000_init", "0001_seed"), "migrations/0000_init.sql": notes, flat: seed}
	added := files{"migrations/20260101000000_init/migration.sql": notes, "migrations/20260101000000_init/snapshot.json": "{}", nested: seed}
	converted := maps.Clone(added)
	converted[journalFile], converted["migrations/0000_init.sql"] = absent, absent
	both := maps.Clone(converted)
	both[flat] = seed
	for name, deployments := range map[string][]files{
		"the old file returns": {added, {flat: seed}},
		"the old file stays":   {before, converted, {flat: absent}},
		"the old folder stays": {before, added},
		"an empty database":    {both},
	} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			db.foreign = true
			for _, changes := range deployments {
				db.deploy(changes)
				db.expect("SELECT count(*) FROM notes WHERE body = 'seed'", "[1]")
			}
		})
	}
}

// TestJournalWithoutNumbers checks the names that drizzle-kit generates with the prefix "none".
func TestJournalWithoutNumbers(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.deploy(files{
		journalFile:            journalOf("_init", "_z", "_a"),
		"migrations/_init.sql": notes, "migrations/_z.sql": appendToBody("z"), "migrations/_a.sql": appendToBody("a"),
	})
	db.refuse(files{journalFile: journalOf("_init", "_z", "_b", "_a"), "migrations/_b.sql": ""}, "_b.sql: the new migration sorts before _a.sql")

	db.deploy(files{journalFile: journalOf("_init", "_z", "_a", "_late", "0004_c"), "migrations/0004_c.sql": appendToBody("c")})
	db.expectWarnings("_journal.json: the journal lists _late.sql, which is missing")
	// Earlier releases have left such histories.
	db.deploy(files{"migrations/_late.sql": appendToBody("l")})
	db.expectSkipped("_late.sql")
	db.expect("SELECT body FROM notes", `["a\nbzac"]`)
}

func FuzzJournal(f *testing.F) {
	f.Add([]byte(journalOf("0000_init", "0001_a")))
	f.Fuzz(func(t *testing.T, content []byte) {
		if tags, err := parseJournal(content); (tags == nil) != (err != nil) || slices.Contains(tags, "") {
			t.Errorf("got %q, %v", tags, err)
		}
	})
}
