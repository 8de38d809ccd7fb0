package sqlite_test

import (
	"strings"
	"testing"
)

// TestQueryAfterSchemaChange checks that a cached query has the columns of the current schema.
func TestQueryAfterSchemaChange(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	for _, test := range []struct{ change, want string }{
		{"CREATE TABLE t AS SELECT 1 AS a, 2 AS b", "1|2"},
		{"ALTER TABLE t ADD c DEFAULT 3", "1|2|3"},
		{"ALTER TABLE t DROP a", "2|3"},
	} {
		r.must(sql(test.change))
		if got, err := r.query(t.Context(), "SELECT * FROM t"); got != test.want || err != nil {
			t.Errorf("after %s: %q, %v", test.change, got, err)
		}
	}
}

// TestAddCheckedColumn checks that ALTER TABLE can add a column with constraints, although SQLite verifies
// the existing rows with a pragma that clients may not use in a write.
func TestAddCheckedColumn(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t AS SELECT 1 AS a"), sql("CREATE TABLE s(a INT) STRICT"), sql("INSERT INTO s VALUES (1)"))
	refusal := func(text string) string {
		if f := r.apply(sql(text))[0].Fault; f != nil {
			return f.Message
		}
		return ""
	}
	for _, test := range []struct{ change, want string }{
		{"ALTER TABLE t ADD b DEFAULT 0 CHECK (b > 0)", "CHECK constraint failed"},
		{"ALTER TABLE t ADD b DEFAULT 2 CHECK (b > 0)", ""},
		{"ALTER TABLE t ADD c AS (nullif(a, 1)) NOT NULL", "NOT NULL constraint failed"},
		{"ALTER TABLE t ADD c AS (a + b) NOT NULL", ""},
		{"ALTER TABLE s ADD b INT DEFAULT 'x'", "type mismatch on DEFAULT"},
		{"ALTER TABLE s ADD b TEXT DEFAULT 'x'", ""},
	} {
		if err := r.validate(stmt(test.change)); err != nil {
			t.Errorf("%s is invalid: %v", test.change, err)
		}
		if got := refusal(test.change); got != test.want {
			t.Errorf("%s: got %q, want %q", test.change, got, test.want)
		}
	}
	if got, err := r.query(t.Context(), "SELECT * FROM t, s"); got != "1|2|3|1|x" {
		t.Errorf("the rows are %q, %v", got, err)
	}
	if refusal("CREATE TABLE copy AS SELECT * FROM pragma_quick_check") == "" {
		t.Error("a client has stored the result of the pragma")
	}
	r.format = releasedFormat
	if got := refusal("ALTER TABLE s ADD c TEXT"); !strings.HasPrefix(got, "PRAGMA quick_check") {
		t.Errorf("an old record must keep its refusal, but has %q", got)
	}
}
