package commands

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// benchUntilAnswered runs "kissvdb bench" repeatedly, doubling the duration, until it has measured at least
// one response or event.
func benchUntilAnswered(endpoint, args string) (stdout, stderr string, code int) {
	for duration := 50 * time.Millisecond; ; duration *= 2 {
		line := fmt.Sprintf("bench --endpoints %s --clients 4 --keys 50 --warm-up 10ms --duration %s %s", endpoint, duration, args)
		stdout, stderr, code = runOnce(strings.Fields(line)...)
		if !strings.Contains(stdout, "max 0s, 0 failed") || duration > 10*time.Second {
			return stdout, stderr, code
		}
	}
}

// TestBench checks that "kissvdb bench" runs every kind of operation against an in-memory node without
// failed requests, and that it exits with an error if no request succeeds or the endpoint is invalid.
func TestBench(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error", "--max-json-bytes", "1024", "--sqlite-enabled")
	endpoint := "http://127.0.0.1:" + port
	for _, args := range []string{"--op put", "--op put --idempotent", "--op get --consistency linearizable --to all", "--op mixed", "--op stream --rate 100 --to all",
		"--op ingest --dim 8 --batch 20", "--op search --dim 8 --base64 --selectivity .5", "--op tx --dim 8",
		"--op sql-insert --to all", "--op sql-select --consistency linearizable"} {
		stdout, stderr, code := benchUntilAnswered(endpoint, args)
		if code != exitOK || !strings.Contains(stdout, "p99") || !strings.Contains(stdout, " 0 failed") {
			t.Errorf("%s: exit %d, %q, %q", args, code, stdout, stderr)
		}
	}
	if _, stderr, code := benchUntilAnswered(endpoint, "--value-bytes 2000"); code != exitError || !strings.Contains(stderr, "no request succeeded") {
		t.Errorf("values that are too large: exit %d, %q", code, stderr)
	}
	for _, bad := range []string{"ftp://x:1", "https://127.0.0.1:1", "nothing"} {
		if _, _, code := runOnce("bench", "--endpoints", bad); code != exitError {
			t.Errorf("endpoint %s: exit %d", bad, code)
		}
	}
}
