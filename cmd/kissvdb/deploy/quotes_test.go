package deploy

import (
	"regexp"
	"strings"
	"testing"
)

// TestQuotedStrings checks that one deployment lists all double-quoted strings, and no quoted name of a column.
func TestQuotedStrings(t *testing.T) {
	db := start(t)
	db.deploy(files{first: notes})
	long := `"` + strings.Repeat("long ", 200) + `"`
	changes := files{
		second: `UPDATE "notes" SET "body" = "one" WHERE "body" IN ("two", "one", "a ""b""");
			ALTER TABLE notes ADD "kind" DEFAULT "plain";
			CREATE TABLE tags ("name" CHECK ("name" <> "three"));
			ALTER TABLE tags ADD "three";
			INSERT INTO tags ("name") SELECT "kind" || ` + long + ` FROM notes`,
		third: `CREATE VIEW named AS SELECT "name", "four" FROM tags;
			CREATE TRIGGER tag AFTER INSERT ON notes BEGIN INSERT INTO tags (name) VALUES ("five"); END;
			SELECT missing FROM nowhere;
			INSERT INTO notes (body) VALUES ("six");
			CREATE TABLE __new_tags (name, added);
			` + "INSERT INTO `__new_tags` " + `("name", "added") SELECT "name", "added" FROM tags`,
	}
	_, err := db.try(changes, dryRun)
	if err == nil {
		t.Fatal("the strings were accepted")
	}
	want := `2.sql:1: no such column: "one" - should this be a string literal in single-quotes?
these double-quoted names in the new migrations match no column:
  2.sql:1: "one", "two", "a ""b"""
  2.sql:3: "three"
  2.sql:5: ` + long + `
  3.sql:1: "four"
  3.sql:2: "five"
  3.sql:4: "six"
  3.sql:6: "added" (` + addedColumnAdvice + `)`
	want = strings.NewReplacer(":\n  ", ": ", "\n  ", "; ", "\n", "; ").Replace(want)
	if got := regexp.MustCompile(`\S*/`).ReplaceAllString(err.Error(), ""); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
