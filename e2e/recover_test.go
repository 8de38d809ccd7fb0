package e2e

import (
	"errors"
	"net/http"
	"testing"
)

// TestReadsAfterRestart checks that a restarted node never returns older data than it did before. It waits
// for a leader, or returns an error.
func TestReadsAfterRestart(t *testing.T) {
	t.Parallel()
	c := Start(t, 3)
	m := c.Followers()[0]
	m.expect("k", "v", m.set("k", "v"))
	for _, other := range c.Running() {
		other.Kill()
	}
	m.Restart()
	_, _, err := m.Get(c.ctx(), "k", "wait_ms=200")
	var f *Failure
	if !errors.As(err, &f) || f.Status != http.StatusServiceUnavailable || f.Code != "stale_read" {
		t.Errorf("alone after the start: %v", err)
	}
	read := make(chan error, 1)
	go func() {
		_, _, err := m.Get(c.ctx(), "k", "wait_ms=30000")
		read <- err
	}()
	for _, other := range c.members {
		if other != m {
			other.Restart()
		}
	}
	c.must(<-read)
}
