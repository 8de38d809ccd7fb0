package sqlite_test

import "testing"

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
