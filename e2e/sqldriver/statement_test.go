package sqldriver_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// FuzzSplit checks that the driver splits SQL text into the same statements as a node does.
func FuzzSplit(f *testing.F) {
	f.Add("SELECT ';''' /* ; */, \"a;\", `b;`, [c;], ?1; -- ;\n;; SELECT last_insert_rowid ( )")
	f.Add("create temp trigger t after insert on a begin select case when 1 then 2 end; end; WITH a AS (SELECT 1) DELETE FROM b")
	f.Add("create temp trigger trigger after insert on a begin select 1; end; select 2")
	f.Add("PRAGMA main.foreign_keys = 0; SELECT 'a")
	f.Add(`ROLLBACK TRANSACTION t TO SAVEPOINT "a""b"; RELEASE [`)
	f.Fuzz(func(t *testing.T, text string) {
		var got, want []string
		all := sqltext.Split(text)
		for _, s := range all {
			got = append(got, s.SQL)
		}
		statements, err := syntax.Split(text)
		for _, s := range statements {
			want = append(want, string(s.SQL))
		}
		// The two splitters may disagree on Tcl-style parameters, such as $a(;), and on invalid triggers.
		valid := !slices.ContainsFunc(all, func(s sqltext.Statement) bool {
			return strings.Contains(strings.ToUpper(s.SQL), "TRIGGER") && !strings.HasPrefix(s.SQL, "create temp trigger ")
		})
		if tcl := strings.Contains(text, "(") && strings.ContainsAny(text, ":@$#"); err == nil && valid && !tcl && !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
