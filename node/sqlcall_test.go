package node

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// TestGuardNeverChanges pins the text of sqlGuard, which includes sqlText. The guard is part of a call's record, and a
// retry is recognized by a hash of that record. If a release changed a single byte, it would refuse the retry of a call
// that another release has applied with idempotency_mismatch, instead of returning the stored result. If this test
// fails, restore the text. If the lookup needs another text, give it a constant of its own.
func TestGuardNeverChanges(t *testing.T) {
	t.Parallel()
	const released = "SELECT 1 WHERE abs(((SELECT CAST(sql AS BLOB) FROM kissvdb_statements " +
		"WHERE set_name=?1 AND name=?2) IS ?3)-9223372036854775807-1)<0"
	if sqlGuard != released {
		t.Errorf("the guard is\n%s\nbut released nodes propose\n%s", sqlGuard, released)
	}
}

// TestUnreadableSets checks sqlite.NamesUnknownObject against the messages of the real engine, which an update of
// SQLite could reword. A missing table or column means that the set does not exist. Other errors are passed on,
// although they have the same result code.
func TestUnreadableSets(t *testing.T) {
	t.Parallel()
	const view = "CREATE VIEW kissvdb_statements AS SELECT 'app' set_name, 'add' name, "
	for _, c := range []struct {
		schema, message string
		want            fault.Code
	}{
		{"CREATE TABLE other(x)", "no such table", fault.Forbidden},
		{"CREATE TABLE kissvdb_statements(set_name, name)", "no such column", fault.Forbidden},
		{view + "abs(-9223372036854775807-1) sql", "integer overflow", fault.SQLite},
	} {
		t.Run(c.message, func(t *testing.T) {
			t.Parallel()
			n, ctx := open(t, func(s *settings) { s.SQL.Open = true }), timeout(t)
			x, err := syntax.Script{Text: []byte(c.schema)}.Record(0)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := n.SQL.Exec(ctx, x, &Write{}); err != nil {
				t.Fatal(err)
			}
			call := &SQLCall{Set: "app", Name: "add"}
			_, err = n.SQL.appliedText(ctx, call)
			if !fault.Is(err, c.want) || !strings.Contains(err.Error(), c.message) {
				t.Errorf("got %v, want the code %v", err, c.want)
			}
		})
	}
}
