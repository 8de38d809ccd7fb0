package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
)

// withAddressLimit returns a command line that runs args under ulimit -v.
func withAddressLimit(kib int, args []string) []string {
	return append([]string{"/bin/sh", "-c", fmt.Sprintf(`ulimit -v %d && exec "$0" "$@"`, kib)}, args...)
}

func TestLimitedAddressSpace(t *testing.T) {
	t.Parallel()
	c := newProcesses(t, 1, "--sqlite-enabled")
	p := c.nodes[0]
	tooFew := withAddressLimit(2_500_000, p.args)
	out, err := exec.CommandContext(requestContext(t), tooFew[0], tooFew[1:]...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "ulimit -v") || strings.Contains(string(out), "goroutine") {
		t.Errorf("got %v: %s; want a failure that names ulimit -v, without a stack trace", err, out)
	}

	p.args = withAddressLimit(4_000_000, p.args)
	c.start()
	if _, err := p.exec(t, "CREATE TABLE t AS SELECT value AS a FROM generate_series(1, 50000)"); err != nil {
		t.Fatal(err)
	}
	// Each running query reserves address space. Many concurrent queries must still succeed within the
	// limit.
	concurrently(t, 64, func(int) error {
		_, err := p.Do(requestContext(t), http.MethodPost, "/v1/sql/query", map[string]any{"sql": "SELECT sum(a) FROM t"}, nil)
		return err
	})
}
