package sqlite_test

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// TestVersion checks that Version, by which nodes are compared, matches the engine.
func TestVersion(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "")
	if got := r.rows("SELECT sqlite_version()"); !strings.HasPrefix(sqlite.Version, got+"-") {
		t.Errorf("the engine is %s, Version says %s", got, sqlite.Version)
	}
}
