package limits

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// fewFiles is the file limit of a node in TestLowFileLimit, unless KISSVDB_FILES sets another.
const fewFiles = 256

// TestLowFileLimit gives nodes a low hard limit on open files, creates 1.5 times as many collections as
// that limit, and opens as many streams as a node accepts. Health checks and writes must still succeed, and
// the nodes must be able to restart, one of them without its data.
func TestLowFileLimit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	limit := fewFiles
	if text := os.Getenv("KISSVDB_FILES"); text != "" {
		var err error
		if limit, err = strconv.Atoi(text); err != nil {
			t.Fatal(err)
		}
	}
	c := harness.NewProcesses(t, 3, "--sqlite-enabled")
	for _, p := range c.Nodes() {
		p.SetWrapper("/bin/sh", "-c", fmt.Sprintf(`ulimit -S -n 128 && ulimit -H -n %d && exec "$0" "$@"`, limit))
	}
	c.Start()
	collections := limit + limit/2
	n1 := c.Nodes()[0]
	harness.Concurrently(t, collections, func(i int) error {
		_, err := n1.Do(harness.RequestContext(t), http.MethodPost, fmt.Sprintf("/v1/vector/c%d", i), map[string]any{"dim": 2, "metric": "cosine"}, nil)
		return err
	})
	fill := func(id string) {
		t.Helper()
		harness.Concurrently(t, collections, func(i int) error {
			_, err := n1.Do(harness.RequestContext(t), http.MethodPost, fmt.Sprintf("/v1/vector/c%d/upsert", i), map[string]any{"id": id, "vector": []int{1, i}}, nil)
			return err
		})
	}
	fill("before")

	streams, closeStreams := exhaustStreams(t, n1, limit)
	t.Logf("%d files: %d collections, %d streams", limit, collections, streams)
	if streams < limit/4 {
		t.Errorf("%d streams with %d files", streams, limit)
	}
	fresh := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: harness.RequestTimeout}
	for _, path := range []string{"/livez", "/readyz", "/v1/health", "/v1/cluster", "/v1/metrics"} {
		var body []byte
		// Retry, because a node is not ready during an election.
		clienttest.WaitFor(t, path+" to succeed", func() error {
			resp, err := fresh.Get(n1.URL + path)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if body, err = io.ReadAll(resp.Body); err == nil && resp.StatusCode != http.StatusOK {
				return fmt.Errorf("%d %s", resp.StatusCode, body)
			}
			return err
		})
		// The Go runtime raises the soft limit to the hard limit minus one.
		if path == "/v1/metrics" && !bytes.Contains(body, fmt.Appendf(nil, "\nprocess_max_fds %d\n", limit-1)) {
			t.Error("the metrics do not know the limit")
		}
	}
	n1 = c.Nodes()[1]
	fill("beside the streams")
	closeStreams()

	wiped := c.Nodes()[2]
	wiped.Kill()
	if err := os.RemoveAll(wiped.Dir); err != nil {
		t.Fatal(err)
	}
	wiped.Start()
	c.WaitReady()
	for _, p := range c.Nodes()[:2] {
		// A vacuum triggers a snapshot, which the node loads when it restarts.
		clienttest.WaitFor(t, "a vacuum", func() error {
			_, err := p.Do(harness.RequestContext(t), http.MethodPost, "/v1/vector/c1/vacuum", nil, nil)
			return err
		})
		p.Kill()
		p.Start()
		c.WaitReady()
	}
	fill("after")
}

// exhaustStreams opens streams until the node refuses more, and returns how many it accepted.
func exhaustStreams(t *testing.T, p *harness.Process, most int) (streams int, closeStreams context.CancelFunc) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	clienttest.WaitFor(t, "the node to take no more streams", func() error {
		for ; streams < most; streams++ {
			if _, err := p.Stream(ctx, 0); err != nil {
				if strings.Contains(err.Error(), "client connections of this node are in use") {
					return nil
				}
				return err
			}
		}
		t.Fatalf("it took %d", streams)
		return nil
	})
	return streams, cancel
}
