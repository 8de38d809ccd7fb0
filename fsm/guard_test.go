package fsm

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestGuardMatchesALargeItemOnce checks that the match of a large item against a rule is cached, because a
// transaction may check the same item 256 times without changing it.
func TestGuardMatchesALargeItemOnce(t *testing.T) {
	t.Parallel()
	where, err := filter.Parse([]byte(`{"members":{"$contains":"ann"},"$id":{"$ne":"other"}}`))
	if err != nil {
		t.Fatal(err)
	}
	g := &guard{rules: map[record.Ref][]rule{{Collection: "c"}: {{record.Read | record.Write, where}}}}
	with := func(member string) string {
		return `{"members":[` + strings.Repeat("1,", 10_000) + `"` + member + `"]}`
	}
	item, other := record.Ref{Collection: "c", ID: "1"}, record.Ref{Collection: "c", ID: "other"}
	for range 3 {
		if !g.Allows(item, record.Read, with("ann")) || !g.Allows(item, record.Update, with("ann"), with("ann")) {
			t.Error("Ann's document is denied")
		}
		if g.Allows(item, record.Read, with("bob")) || g.Allows(other, record.Read, with("ann")) ||
			g.Allows(item, record.Update, with("ann"), with("eve")) || g.Allows(item, record.Create, with("eve")) {
			t.Error("another version or id is allowed")
		}
	}
	if len(g.verdicts) != 3 {
		t.Errorf("%d verdicts are kept for three stored versions", len(g.verdicts))
	}
}
