package transfer

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
)

func TestWideLines(t *testing.T) {
	t.Parallel()
	commas := strings.Repeat(",", 3*maxCells)
	in := &recordReader{dialect: dialect{delimiter: ","}, text: bufio.NewReader(strings.NewReader(commas))}
	if r, err := in.read(); err != nil || len(r.cells) > maxCells {
		t.Errorf("the record holds %d cells: %v", len(r.cells), err)
	}
	for _, tt := range []struct{ name, dialect, text, rows, message string }{
		{"empty cells", "", "id,a\n" + commas + "\n1,x" + commas, `{"id":1,"a":"x"}`, ""},
		{"a late value", "", "id,a\n" + commas + "y\n1,x", `{"id":1,"a":"x"}`, "line 2: has more than 100000 cells"},
		{"a header", "", "id,a" + commas + "b\n1,x", "", "line 1: has more than 100000 cells"},
		{"a dialect", dialectPostgres, "id,a\n" + commas, "", "line 2: has 300001 cells"},
	} {
		got, report, err := readAll(t, "a.csv", tt.text, Import{Dialect: tt.dialect})
		if err != nil {
			report += err.Error()
		}
		if strings.TrimSpace(got) != tt.rows || !mentions(report, tt.message) {
			t.Errorf("%s: got %s\n%s", tt.name, got, report)
		}
	}
}

// TestTooManyColumns checks that a file that is too wide for SQL leaves no table behind.
func TestTooManyColumns(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	var names, members []string
	for i := range maxColumns + 1 {
		names = append(names, fmt.Sprint("c", i))
		members = append(members, fmt.Sprintf(`"c%d":1`, i))
	}
	object := func(members []string) string { return "{" + strings.Join(members, ",") + "}\n" }
	for name, text := range map[string]string{
		"header.csv": strings.Join(names, ",") + "\n1,2\n",
		"row.jsonl":  object(members),
		"rows.jsonl": object(members[:1000]) + object(members[1000:]),
	} {
		_, report := importText(t, c, "sql/t", name, text, Import{})
		if tables := selectText(t, c, "SELECT name FROM sqlite_schema"); tables != "" || !mentions(report, "2000 columns") {
			t.Errorf("%s leaves the tables %q\n%s", name, tables, report)
		}
	}
	if done, report := importText(t, c, "sql/t", "t.jsonl", object(members[1:]), Import{}); done.Written != 1 {
		t.Errorf("the widest table: %s", report)
	}
}
