package sqlchange

import (
	"reflect"
	"testing"
)

func changeSamples() map[string]Change {
	t, u := Name{Object: "t"}, Name{Object: "u"}
	return map[string]Change{
		"SELECT * FROM t":                                     {},
		"WITH u AS (SELECT 1) SELECT 'DELETE'":                {},
		"DROP TABLE IF EXISTS Main.`A``b`":                    {Op: OpDrop, Type: "table", Target: Name{"main", "a`b"}},
		"CREATE TABLE IF NOT EXISTS t (a REFERENCES [U] (b))": {Op: OpCreate, Type: "table", Target: t, Parents: []string{"u"}},
		"create temp table t as select a, b from u order by a, b": {
			Op: OpCreate, Type: "table", Target: Name{"temp", "t"}, Sources: []Name{u},
		},
		"CREATE VIRTUAL TABLE t USING FTS5 (a)":                       {Op: OpCreate, Type: "table", Target: t, Operand: "fts5"},
		"CREATE UNIQUE INDEX t ON u (a)":                              {Op: OpCreate, Type: "index", Target: t},
		`CREATE TRIGGER t UPDATE OF "on" ON u BEGIN SELECT 1; END`:    {Op: OpCreate, Type: "trigger", Target: t, Operand: "u"},
		"ALTER TABLE t RENAME TO 'U'":                                 {Op: OpRename, Type: "table", Target: t, Operand: "u"},
		"ALTER TABLE t RENAME a TO b":                                 {Op: OpAlter, Type: "table", Target: t},
		"ALTER TABLE t ADD a":                                         {Op: OpAddColumn, Type: "table", Target: t},
		"ALTER TABLE t DROP COLUMN a":                                 {Op: OpDropColumn, Type: "table", Target: t, Operand: "a"},
		"INSERT OR IGNORE INTO t VALUES ((SELECT a FROM u), 'b')":     {Op: OpInsert, Target: t, Sources: []Name{u}},
		"INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1":    {Op: OpInsert, Target: t, Overwrites: true},
		"WITH w AS (SELECT * FROM u, t JOIN u) REPLACE INTO t VALUES": {Op: OpInsert, Target: t, Sources: []Name{u, t, u}, Overwrites: true},
		"UPDATE OR REPLACE t SET a = 1":                               {Op: OpUpdate, Target: t, Overwrites: true},
		"DELETE /* FROM u */ FROM t":                                  {Op: OpDelete, Target: t, Sources: []Name{t}},
	}
}

func TestParse(t *testing.T) {
	for sql, want := range changeSamples() {
		if got := Parse(sql); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", sql, got, want)
		}
	}
}

// FuzzParse checks that a comment does not affect the description of a statement.
func FuzzParse(f *testing.F) {
	for sql := range changeSamples() {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		plain, commented := Parse(" "+sql), Parse("/* DELETE FROM x */"+sql)
		if !reflect.DeepEqual(plain, commented) {
			t.Errorf("got %+v without the comment, and %+v with it", plain, commented)
		}
	})
}
