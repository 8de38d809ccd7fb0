package clients_test

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// TestPython runs the tests of the Python client.
func TestPython(t *testing.T) {
	t.Parallel()
	statScripts()
	if _, err := exec.LookPath("python3"); err != nil && os.Getenv("CI") == "" {
		t.Skip("python3 is not installed")
	}
	sample := []string{"test_client", "test_control", "test_dbapi", "test_gateway", "test_recipes", "test_tokens"}
	runUnittest(t, 3, testenv.Sample(sample, nil)...)
}

// TestNumPy runs the tests that need NumPy, which .ci/run installs.
func TestNumPy(t *testing.T) {
	t.Parallel()
	statScripts()
	if exec.Command("python3", "-c", "import numpy").Run() != nil {
		t.Skip("NumPy is not installed")
	}
	runUnittest(t, 1, "test_arguments")
}

// runUnittest runs the given test modules, or else all, against a new cluster.
func runUnittest(t *testing.T, nodes int, modules ...string) {
	cluster := clienttest.Start(t, nodes, clienttest.Options{
		Node: func(cfg *node.Config) { cfg.SQL.Open = true },
		API:  withLargeBodies,
		// These tests inject no faults, and some expect the error of a first attempt. If the load of other tests
		// caused an election, the client would repeat a request, and could get a different error.
		Hooks: func(_ string, h *node.Hooks) { h.Heartbeat = 5 * time.Second },
	})
	cmd := exec.CommandContext(t.Context(), "python3", append([]string{"-W", "ignore", "-m", "unittest"}, modules...)...)
	cmd.Dir = clientDir + "python"
	cmd.Env = append(os.Environ(), "KISSVDB_URL="+cluster.Leader().URL)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
