package sqldriver

import (
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// FuzzSplit compares the statements with those that a node finds.
func FuzzSplit(f *testing.F) {
	f.Add("SELECT ';''' /* ; */, \"a;\", `b;`, [c;], ?1; -- ;\n;; SELECT last_insert_rowid ( )")
	f.Add("create temp trigger t after insert on a begin select case when 1 then 2 end; end; WITH a AS (SELECT 1) DELETE FROM b")
	f.Add("PRAGMA main.foreign_keys = 0; SELECT 'a")
	f.Add(`ROLLBACK TRANSACTION t TO SAVEPOINT "a""b"; RELEASE [`)
	f.Fuzz(func(t *testing.T, text string) {
		var got, want []string
		all := split(text)
		_ = bind(all, nil)
		for _, s := range all {
			got = append(got, s.sql)
			if s.kind() == control {
				_, _ = s.command()
			}
			s.replaceCalls("last_insert_rowid", "0")
		}
		statements, err := syntax.Split(text)
		for _, s := range statements {
			want = append(want, string(s.SQL))
		}
		// They differ in Tcl's parameters, as in $a(;), and in triggers that are not valid.
		valid := !slices.ContainsFunc(all, func(s statement) bool {
			return strings.Contains(strings.ToUpper(s.sql), "TRIGGER") && !strings.HasPrefix(s.sql, "create temp trigger ")
		})
		if tcl := strings.Contains(text, "(") && strings.ContainsAny(text, ":@$#"); err == nil && valid && !tcl && !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
