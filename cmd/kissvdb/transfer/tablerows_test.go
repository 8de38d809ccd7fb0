package transfer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// TestExportLargeSchema checks that all rows are exported even if the database has too many tables or
// columns, or too long names, to be read with a simple UNION ALL within SQLite's limits.
func TestExportLargeSchema(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tables, columns, nameLength int
		split                       bool
	}{
		"many tables":  {501, 1, 1, false},
		"many columns": {300, 30, 20, false},
		"wide table":   {1, 1998, 1, false},
		"widest":       {3, 1999, 1, false},
		"long names":   {5, 5, 100_000, true},
	} {
		t.Run(name, func(t *testing.T) {
			db := startSQL(t)
			kinds := [][2]string{{"REAL", "1.0"}, {"INT", "1"}, {"TEXT", "'1'"}, {"", "X'31'"}, {"", "-9e999"}}
			var script, dump, notes strings.Builder
			var want []string
			for i := range c.tables {
				var columns, values []string
				for j := range c.columns + i%2 {
					kind := kinds[(i+j)%len(kinds)]
					columns = append(columns, fmt.Sprintf("c%0*d %s", c.nameLength, j, kind[0]))
					values = append(values, kind[1])
				}
				want = append(want, " VALUES("+strings.Join(values, ",")+");")
				fmt.Fprintf(&script, "CREATE TABLE t%d(%s); INSERT INTO t%[1]d%[3]s", i, strings.Join(columns, ","), want[i])
				if script.Len() < 100_000 && i < c.tables-1 {
					continue
				}
				if _, err := db.Script(t.Context(), script.String(), nil); err != nil {
					t.Fatal(err)
				}
				script.Reset()
			}
			n, err := (&Export{Client: db, From: "sql", File: "-", Stdout: &dump, Report: &notes}).Run(t.Context())
			if err != nil || n != 2*c.tables || (notes.Len() > 0) != c.split {
				t.Fatalf("%d statements, %v, notes: %s", n, err, &notes)
			}
			for i, line := range strings.Split(dump.String(), "\n")[2+c.tables:][:c.tables] {
				if !strings.HasPrefix(line, fmt.Sprintf(`INSERT INTO "t%d"`, i)) || !strings.HasSuffix(line, want[i]) {
					t.Fatalf("table %d: %s, want %s", i, row.Clip(line), row.Clip(want[i]))
				}
			}
		})
	}
}

// TestExportJoinsHalves exports a table with SQLite's maximum number of columns, whose rows are read in two
// halves, and checks that the halves are joined correctly.
func TestExportJoinsHalves(t *testing.T) {
	t.Parallel()
	db := startSQL(t)
	var columns, dump strings.Builder
	for i := range 1998 {
		fmt.Fprintf(&columns, "column%d,", i)
	}
	script := "CREATE TABLE half(a," + columns.String() + "z); INSERT INTO half(a, z) VALUES(1, 'x'), (2, 'y')"
	if _, err := db.Script(t.Context(), script, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := (&Export{Client: db, From: "sql", File: "-", Stdout: &dump}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := strings.ReplaceAll(dump.String(), strings.Repeat("null,", 1998), "")
	if strings.Count(got, "VALUES") != 2 || !strings.Contains(got, "(1,'x')") || !strings.Contains(got, "(2,'y')") {
		t.Errorf("the dump ends with %s", got[len(got)-100:])
	}
}
