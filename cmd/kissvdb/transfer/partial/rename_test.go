package partial

import "testing"

func TestWithoutForeignKeys(t *testing.T) {
	for columns, want := range map[string]string{
		`a REFERENCES p`: `a `,
		`a INT CONSTRAINT c references "p q" (x) ON DELETE SET NULL ON UPDATE CASCADE NOT NULL, b`:     `a INT NOT NULL, b`,
		`a REFERENCES p MATCH simple ON DELETE NO ACTION NOT DEFERRABLE INITIALLY IMMEDIATE DEFAULT 1`: `a DEFAULT 1`,
		`a, CONSTRAINT [c] FOREIGN KEY (a) REFERENCES p DEFERRABLE INITIALLY DEFERRED, UNIQUE (a)`:     `a , UNIQUE (a)`,
		`a, FOREIGN KEY (a) REFERENCES p (")") FOREIGN KEY (a) REFERENCES 'q' CHECK (a)`:               `a, CHECK (a)`,
		"a, -- references\n FOREIGN /* , */ KEY (a) REFERENCES p -- )\n":                               `a `,
		`"references" DEFAULT 'it''s foreign', ñreferences`:                                            `"references" DEFAULT 'it''s foreign', ñreferences`,
	} {
		if got := withoutForeignKeys("CREATE TABLE t (" + columns + ")"); got != "CREATE TABLE t ("+want+")" {
			t.Errorf("%s: got %s, want the columns %s", columns, got, want)
		}
	}
}
