package clients_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/node"
)

// TestPython runs the tests of the Python client.
func TestPython(t *testing.T) {
	t.Parallel()
	statScripts()
	if _, err := exec.LookPath("python3"); err != nil && os.Getenv("CI") == "" {
		t.Skip("python3 is not installed")
	}
	cluster := clienttest.Start(t, 3, clienttest.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	cmd := exec.CommandContext(t.Context(), "python3", "-W", "ignore", "-m", "unittest")
	cmd.Dir = clientDir + "python"
	cmd.Env = append(os.Environ(), "KISSVDB_URL="+cluster.Leader().URL)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
