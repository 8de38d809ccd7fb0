package deploy

import (
	"fmt"
	"strings"
	"testing"
)

const wipe = "DROP TABLE IF EXISTS notes;\n"

func TestDownFiles(t *testing.T) {
	db := start(t)
	db.run(notes)
	for down, up := range map[string]string{
		"1_a_down.sql": "1_a_up.sql", "1-a-down.sql": "1-a-up.sql", "1_a.undo.sql": "1_a.sql", "1_a.rollback.sql": "1_a.sql",
		"U1__a.sql": "V1__a.sql", "1_a.DOWN.sql": "1_a.UP.sql", "1.undo.a.sql": "1.do.a.sql", "1_a.down.sql": "2_b.sql",
	} {
		report, err := db.try(files{"migrations/" + down: wipe, "migrations/" + up: ""}, dryRun)
		must(t, err)
		if fmt.Sprint(report.Migrations) != "["+up+"]" || len(report.Skipped) != 1 || report.Skipped[0].File != down {
			t.Errorf("%s: %+v", down, report)
		}
	}
	db.deploy(files{"migrations/1_a_down.sql": wipe, "migrations/1_a_up.sql": ""})

	// A file runs if it has no twin, is harmless or is allowed, and then it stays in the history.
	db.options.Allow = []string{"4_c_down.sql"}
	db.deploy(files{
		"migrations/2_scale_down.sql": "DELETE FROM notes",
		"migrations/3_b_down.sql":     "INSERT INTO notes (id) VALUES (3), (4)", "migrations/3_b_up.sql": "",
		"migrations/4_c_down.sql": "DELETE FROM notes WHERE id = 4", "migrations/4_c_up.sql": "",
	})
	db.expectWarnings("2_scale_down.sql: the name suggests", "3_b_down.sql: the name suggests")
	db.options.Allow = nil
	db.deploy(files{"migrations/5.sql": ""})
	db.expectWarnings()
	db.expect("SELECT id FROM notes", "[3]")
}

// TestAmbiguousDownFiles checks that a file which may be an ordinary migration is neither skipped nor run unasked.
func TestAmbiguousDownFiles(t *testing.T) {
	const revert = "2_discount_revert.sql"
	for name, foreign := range map[string]bool{"own directory": false, "other folder": true} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			db.foreign = foreign
			db.refuse(files{"migrations/1_a.sql": notes, "migrations/1_a-rollback.sql": wipe}, "--allow 1_a-rollback.sql")
			if !foreign {
				db.refuse(files{"migrations/1_sign_up.sql": notes, "migrations/1_sign_up_down.sql": wipe}, "--allow 1_sign_up_down.sql")
			}
			db.deploy(files{first: notes, "migrations/2_discount.sql": "UPDATE notes SET body = 'cheap'"})
			wanted := files{"migrations/" + revert: "UPDATE notes SET body = 'dear'"}
			db.refuse(wanted, "end the name in .down.sql to skip the file, or run it with --allow "+revert)
			db.options.Allow = []string{revert}
			db.deploy(wanted)
			db.options.Allow = nil
			db.deploy(files{"migrations/3.sql": ""})
			db.expect("SELECT body FROM notes", `["dear"]`)
		})
	}
}

// TestDownFilesOfTools checks that the down migrations of tools need no option, however often a folder is deployed.
func TestDownFilesOfTools(t *testing.T) {
	db := start(t)
	db.foreign = true
	db.run(notes)
	for _, pair := range [][2]string{
		{"1_a_up.sql", "1_a_down.sql"}, {"2_sign_up.sql", "2_sign_up_down.sql"}, {"3_c.sql", "3_c.rollback.sql"},
		{"4.do.d.sql", "4.undo.d.sql"}, {"V5__e.sql", "U5__e.sql"}, {"6_f.sql", "6_f.undo.sql"},
	} {
		db.deploy(files{"migrations/" + pair[0]: "", "migrations/" + pair[1]: wipe})
		db.deploy(files{})
		db.expect("SELECT count(*) FROM notes", "[1]")
	}
}

func TestDownSections(t *testing.T) {
	db := start(t)
	db.options.Allow = []string{first}
	db.deploy(files{
		first:  "-- +goose Up\n" + notes + "-- +goose Down\n" + wipe,
		second: "-- migrate:down\n" + wipe + "-- migrate:up transaction:false\nINSERT INTO notes (id) VALUES (2)",
		third:  "-- +migrate Up\nINSERT INTO notes VALUES (3, '\n-- +migrate Down\n')\n-- +migrate Down\nROLLBACK; it's",
	})
	db.expect("SELECT id FROM notes", "[1] [2] [3]")
	if got := strings.ReplaceAll(fmt.Sprint(db.report.Skipped), " "+reasonDown, ""); got != "[{1.sql 5} {2.sql 1} {3.sql 5}]" {
		t.Errorf("skipped %s", got)
	}
}

func TestDownMarkers(t *testing.T) {
	db := start(t)
	for _, marker := range []string{
		"-- Down", "-- Down Migration", "-- !Downs", "-- //@UNDO", "-- down.sql --", "/* ==== DOWN ==== */", "-- Rollback:",
		"-- Down migration: remove it", "-- DOWN - remove it", "---- create above / drop below ----",
		"-- +micrate Down", "--+sql-mig DOWN notransaction", "/* +tool Undo */", "-- +tool Rollback", "-- migrant:down transaction:false",
		"-- tool: down", "-- @migration.down", "-- @tool down", "-- rambler down",
	} {
		db.refuse(files{first: notes + marker + "\n" + wipe}, "1.sql:4: the comment seems to begin a down migration")
	}
	db.deploy(files{first: "-- Rollback:\n-- restore a backup\n" + notes + "-- Down votes go away.\nSELECT 1\n-- down\n, 2; -- down\n" + wipe})
	db.expectWarnings()
	db.deploy(files{second: "-- Down\n" + notes})
	db.expectWarnings("2.sql:1: the comment seems")
	db.options.Allow = []string{"3"}
	db.deploy(files{third: "-- Down\n" + wipe})
	db.expectDeleted("{notes 1}")
}

func TestMarkersOfAnyTool(t *testing.T) {
	db := start(t)
	const prose = "-- Scale down\n-- + scale down\n-- +1 down\n-- Note: down votes go away.\n-- @todo down the road\n-- +tool Download\n"
	db.deploy(files{first: notes + prose + wipe})
	db.expectWarnings()
	db.deploy(files{second: "-- +micrate Down\nSELECT 1;\n-- +micrate Up\n" + wipe + notes})
	db.expectWarnings("2.sql:1: the comment seems")

	// Once a file has run, it needs no option.
	db.options.Allow = []string{third}
	db.deploy(files{third: "-- +micrate Up\nSELECT 1;\n-- +micrate Down\n" + wipe})
	db.options.Allow = nil
	db.deploy(files{"migrations/4.sql": notes})
	db.expectWarnings()
}
