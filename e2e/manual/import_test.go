package manual

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestTransferWithoutTemp runs the imports and exports that need temporary files while TMPDIR is unusable, as it is
// in a read-only container.
func TestTransferWithoutTemp(t *testing.T) {
	t.Parallel()
	w := newWalkthrough(t)
	w.use(harness.StartProcesses(t, 1, "--sqlite-enabled"))
	w.try(`export TMPDIR=$PWD/missing
		echo 'CREATE TABLE t (a); INSERT INTO t VALUES (7);' | kissvdb import sql -
		kissvdb export sql/t --format csv`, "sql: 2 statements written\na\n7")
}
