package sqltext

import (
	"maps"
	"slices"
	"testing"
)

// TestRebuildsKeepNoValues checks that the memory of a connection does not grow with the literals in its statements.
func TestRebuildsKeepNoValues(t *testing.T) {
	var r Rebuilds
	for _, s := range Split(`CREATE TABLE t (x);
		INSERT INTO t SELECT 1 FROM json_each('[1]', '$'), (a, (b)) JOIN c ON c.x IN (2, (SELECT 3 FROM d))`) {
		r.Note(&s, nil, false)
	}
	want := []string{"A", "B", "C", "D", "JSON_EACH", "T"}
	got := slices.DeleteFunc(slices.Sorted(maps.Keys(r.tables)), func(name string) bool { return name == "(" })
	if !slices.Equal(got, want) {
		t.Errorf("the connection keeps %q, want %q", got, want)
	}
}
