package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func (db *database) expectHistory(names ...string) {
	db.t.Helper()
	db.expect("SELECT name FROM kissvdb_migrations ORDER BY rowid", `["`+strings.Join(names, `"] ["`)+`"]`)
}

func TestRenames(t *testing.T) {
	db := start(t)
	a, b := appendToBody("a"), appendToBody("b")
	db.deploy(files{first: notes, second: a, third: b})
	db.refuse(files{second: absent, "migrations/4.sql": a}, "4.sql: the file has the content of 2.sql, which has run at position 2, but it sorts at position 3")
	db.refuse(files{third: absent, "migrations/4.sql": "", "migrations/5.sql": b}, "4.sql: the new migration sorts before 5.sql")
	db.refuse(files{third: absent, "migrations/4.sql": b + ";"}, "3.sql: the migration has run, but its file is missing")

	// A new file runs even if it repeats a renamed file.
	db.deploy(files{third: absent, "migrations/4.sql": b, "migrations/5.sql": b})
	db.expect("SELECT body FROM notes", `["a\nbabb"]`)
	db.refuse(files{"migrations/4.sql": absent}, "4.sql: the migration has run, but its file is missing")

	if got := db.deploy(files{first: absent, "migrations/0.sql": notes}); got != "[] []" || fmt.Sprint(db.report.Renamed) != "[{1.sql 0.sql}]" {
		t.Errorf("got %+v", db.report)
	}
	db.expectHistory("0.sql", "2.sql", "4.sql", "5.sql")

	db.options.Allow = []string{"6.sql"}
	db.deploy(files{second: absent, "migrations/6.sql": a})
	db.options.Allow = nil
	db.deploy(files{"migrations/7.sql": appendToBody("c")})
	db.expect("SELECT body FROM notes", `["a\nbabbc"]`)
}

// TestRenamesWithinOneNumber checks the names that "drizzle-kit up" gives to migrations of the same second.
func TestRenamesWithinOneNumber(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.deploy(files{first: notes, second: appendToBody("a")})
	db.deploy(files{
		first: absent, "migrations/20260101000000_init/migration.sql": notes,
		second: absent, "migrations/20260101000000_edit/migration.sql": appendToBody("a"),
	})
	db.expectWarnings("but it sorts at position 2", "but it sorts at position 1")
	db.deploy(files{"migrations/20260101000001_more/migration.sql": appendToBody("b")})
	db.expect("SELECT body FROM notes", `["a\nbab"]`)
}

// TestRenameThatSwapsOneNumber checks that only the conversion of a folder may change the order within a number.
func TestRenameThatSwapsOneNumber(t *testing.T) {
	db := start(t)
	db.deploy(files{first: notes, "migrations/2_a.sql": appendToBody("a"), "migrations/2_b.sql": appendToBody("b")})
	db.refuse(files{"migrations/2_a.sql": absent, "migrations/2_c.sql": appendToBody("a")}, "but it sorts at position 3")
}

// TestNumericalHistory checks a folder whose order as text differs from the order of its numbers.
func TestNumericalHistory(t *testing.T) {
	db := start(t)
	db.foreign = true
	migration := func(name string) files { return files{"migrations/" + name + "/migration.sql": appendToBody(name)} }
	db.deploy(files{"migrations/0/migration.sql": notes, "migrations/9/migration.sql": appendToBody("9")})
	db.refuse(migration("10"), "sorts before 9/migration.sql, which has run: give it a name that sorts after that one, or accept")
	db.options.Allow = []string{"10"}
	db.deploy(migration("10"))
	db.options.Allow = nil
	db.deploy(migration("11"))
	db.expectWarnings("an empty database runs them in another order")
	db.refuse(migration("8"), "8/migration.sql: the new migration sorts before 9/migration.sql")
	db.expect("SELECT body FROM notes", `["a\nb91011"]`)
}

// TestHistoryContinuesByNumber checks the order of several new files, one of which is in order only by its number.
func TestHistoryContinuesByNumber(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.deploy(files{"migrations/8/migration.sql": notes})
	db.options.Allow = []string{"10"}
	db.deploy(files{"migrations/9/migration.sql": "", "migrations/10/migration.sql": ""})
	db.expectHistory("8/migration.sql", "9/migration.sql", "10/migration.sql")
}
