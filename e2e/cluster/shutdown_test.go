package cluster

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestSIGTERMWithStreams checks that a leader with open streams exits cleanly and in time after SIGTERM,
// and that another node takes over.
func TestSIGTERMWithStreams(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3)
	leader, followers := c.Roles()
	ended := make(chan error, 20)
	for range cap(ended) {
		s, err := leader.Stream(context.Background(), 0)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			defer s.Close()
			for {
				if _, err := s.Next(); err != nil {
					ended <- err
					return
				}
			}
		}()
	}
	if _, _, err := leader.Set(harness.RequestContext(t), "k", "v"); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	leader.Signal(syscall.SIGTERM)
	// The node exits with an error if it misses its own shutdown deadline.
	if err := leader.Wait(harness.RequestTimeout); err != nil {
		t.Fatalf("SIGTERM: %v", err)
	}
	t.Logf("ended after %s", time.Since(start))
	for range cap(ended) {
		<-ended
	}
	clienttest.WaitFor(t, "a write after the handover", func() error {
		_, _, err := followers[0].Set(harness.RequestContext(t), "k", "w")
		return err
	})
	t.Logf("a write was accepted %s after SIGTERM", time.Since(start))
	leader.Start()
	c.WaitReady()
}

// TestKillAllAndRestart checks that killing all nodes at once loses no acknowledged write.
func TestKillAllAndRestart(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3)
	var last uint64
	for i := range 100 {
		var err error
		if _, last, err = c.Nodes()[i%3].Set(harness.RequestContext(t), fmt.Sprintf("k%d", i), fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range c.Nodes() {
		p.Kill()
	}
	start := time.Now()
	for _, p := range c.Nodes() {
		p.Start()
	}
	c.WaitReady()
	t.Logf("all ready after %s", time.Since(start))
	for _, p := range c.Nodes() {
		item, _, err := p.Get(harness.RequestContext(t), "k99", harness.AtLeast(last))
		if err != nil || string(item.Value) != `"99"` {
			t.Errorf("%s: got %s, %v; want 99", p.ID, item.Value, err)
		}
	}
	_, next, err := c.Nodes()[1].Set(harness.RequestContext(t), "more", "1")
	if err != nil || next != last+1 {
		t.Errorf("the next offset is %d, want %d: %v", next, last+1, err)
	}
}
