package transfer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// TestTooManyColumns checks that a file that is too wide for SQL leaves no table behind.
func TestTooManyColumns(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	var names, members []string
	for i := range row.MaxColumns + 1 {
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
