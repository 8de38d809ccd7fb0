package sqldriver

import "testing"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// FuzzStatement checks that no text makes the driver panic.
func FuzzStatement(f *testing.F) {
	f.Add("PRAGMA main.foreign_keys = 0; WITH a AS (SELECT ?1, :b) SELECT last_insert_rowid ( ), 'a")
	f.Add(`ROLLBACK TRANSACTION t TO SAVEPOINT "a""b"; RELEASE [`)
	f.Fuzz(func(_ *testing.T, text string) {
		all := split(text)
		_ = bind(all, nil)
		for _, s := range all {
			if s.kind() == control {
				_, _ = s.command()
			}
			s.replaceCalls("last_insert_rowid", "0")
		}
	})
}
