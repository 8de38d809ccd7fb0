package commands

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/kissvdb/kissvdb/api/client/sqldriver"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// serveWithWrongTime starts a node whose store was created while the machine's clock was ahead by the given duration.
// It waits for a warning that names the remedy.
func serveWithWrongTime(t *testing.T, dir string, ahead time.Duration, remedy string) (r *running, port string) {
	t.Helper()
	wall := func() time.Time { return time.Now().Add(ahead) }
	n, err := node.OpenWithHooks(node.Config{ID: "n1", Dir: dir}, node.Hooks{Wall: wall})
	if err != nil {
		t.Fatal(err)
	}
	_, err = n.State.Put(t.Context(), record.StatePut{Key: []byte("k"), Value: []byte(`"kept"`)}, nil)
	if err := errors.Join(err, n.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	r, port = serveOnFreePort(t, "--node-id", "n1", "--data-dir", dir, "--sqlite-enabled")
	expectAt(t, port, "", "sql", "CREATE TABLE t AS SELECT 'kept' AS a")
	testenv.Eventually(t, "the warning", func() bool {
		_, answer := request(t, "GET", "http://127.0.0.1:"+port+"/readyz", "")
		return strings.Contains(answer, "CURRENT_TIMESTAMP") && strings.Contains(answer, remedy)
	})
	expectTime(t, port, "wrong")
	return r, port
}

// expectAt runs a command against the node at port, and checks that its output contains want.
func expectAt(t *testing.T, port, want string, args ...string) {
	t.Helper()
	if stdout, stderr, code := runOnce(append(args, "--port", port)...); code != exitOK || !strings.Contains(stdout, want) {
		t.Fatalf("%v: exit %d, %q, %q, want %q", args, code, stdout, stderr, want)
	}
}

// expectTime checks that a node has the data of serveWithWrongTime, and that its time is "right" or "wrong".
func expectTime(t *testing.T, port, want string) {
	t.Helper()
	verdict := "iif(abs(unixepoch(CURRENT_TIMESTAMP) - unixepoch('" + time.Now().Format(time.RFC3339) + "')) < 600, 'right', 'wrong') AS v"
	expectAt(t, port, want, "sql", "UPDATE t SET a = a RETURNING "+verdict)
	expectTransaction(t, port)
	expectAt(t, port, want, "sql", "SELECT "+verdict)
	expectAt(t, port, "kept", "get", "k")
}

// expectTransaction checks that a client can commit a transaction as its first call.
func expectTransaction(t *testing.T, port string) {
	t.Helper()
	db, err := sql.Open("kissvdb", "http://127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	tx, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = tx.ExecContext(t.Context(), "UPDATE t SET a = a")
	if err := errors.Join(err, tx.Commit()); err != nil {
		t.Errorf("the transaction has failed: %v", err)
	}
}

// TestStoreTimeBehind follows the warning's remedy for clocks that have stepped forward.
func TestStoreTimeBehind(t *testing.T) {
	dir := t.TempDir()
	r, _ := serveWithWrongTime(t, dir, -8*time.Hour, "delete the file CLOCK")
	r.stop(t)
	if err := os.Remove(filepath.Join(dir, "CLOCK")); err != nil {
		t.Fatal(err)
	}
	_, port := serveOnFreePort(t, "--node-id", "n1", "--data-dir", dir, "--sqlite-enabled")
	expectTime(t, port, "right")
}

// TestStoreTimeAhead follows the warning's remedy for a first start with a date in the future.
func TestStoreTimeAhead(t *testing.T) {
	_, old := serveWithWrongTime(t, t.TempDir(), 365*24*time.Hour, "import it into a new cluster")
	_, port := serveOnFreePort(t, "--sqlite-enabled")
	for part, name := range map[string]string{"state": "a.jsonl", "sql": "a.sql"} {
		file := filepath.Join(t.TempDir(), name)
		expectAt(t, old, "", "export", part, "-o", file)
		expectAt(t, port, "", "import", part, file)
	}
	expectTime(t, port, "right")
}
