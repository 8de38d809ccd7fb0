package cluster

import (
	"errors"
	"net/http"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestReadsAfterRestart checks that a restarted node never returns older data than it did before. It waits
// for a leader, or returns an error.
func TestReadsAfterRestart(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	m := c.Followers()[0]
	m.Expect("k", "v", m.MustSet("k", "v"))
	for _, other := range c.Running() {
		other.Kill()
	}
	m.Restart()
	_, _, err := m.Get(c.Context(), "k", "wait_ms=200")
	var f *harness.Failure
	if !errors.As(err, &f) || f.Status != http.StatusServiceUnavailable || f.Code != "stale_read" {
		t.Errorf("alone after the start: %v", err)
	}
	read := make(chan error, 1)
	go func() {
		_, _, err := m.Get(c.Context(), "k", "wait_ms=30000")
		read <- err
	}()
	for _, other := range c.Members() {
		if other != m {
			other.Restart()
		}
	}
	c.Must(<-read)
}
