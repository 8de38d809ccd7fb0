package limits

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// limitAddresses makes p start under ulimit -v.
func limitAddresses(p *harness.Process, kib int) {
	p.SetWrapper("/bin/sh", "-c", fmt.Sprintf(`ulimit -v %d && exec "$0" "$@"`, kib))
}

func TestLimitedAddressSpace(t *testing.T) {
	t.Parallel()
	c := harness.NewProcesses(t, 1, "--sqlite-enabled")
	p := c.Nodes()[0]
	limitAddresses(p, 2_500_000)
	tooFew := p.CommandLine()
	out, err := exec.CommandContext(harness.RequestContext(t), tooFew[0], tooFew[1:]...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "ulimit -v") || strings.Contains(string(out), "goroutine") {
		t.Errorf("got %v: %s; want a failure that names ulimit -v, without a stack trace", err, out)
	}

	limitAddresses(p, 4_000_000)
	c.Start()
	if _, err := p.Exec(t, "CREATE TABLE t AS SELECT value AS a FROM generate_series(1, 50000)"); err != nil {
		t.Fatal(err)
	}
	// Each running query reserves address space. Many concurrent queries must still succeed within the
	// limit.
	harness.Concurrently(t, 64, func(int) error {
		_, err := p.Do(harness.RequestContext(t), http.MethodPost, "/v1/sql/query", map[string]any{"sql": "SELECT sum(a) FROM t"}, nil)
		return err
	})
}
