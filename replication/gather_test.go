package replication

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// TestClientsShareEntries: clients that write all the time soon get into the same entry. If
// those that were just answered always missed the next one, it would have only the others.
func TestClientsShareEntries(t *testing.T) {
	const clients, each = 8, 10
	c := startCluster(t, 1, func(cfg *Config) {
		cfg.Disk.BeforeWrite = func() { time.Sleep(10 * time.Millisecond) } // a slow disk
	})
	n := c.leader()
	for deadline := time.Now().Add(20 * time.Second); ; {
		before := n.raft.LastIndex()
		var wg sync.WaitGroup
		for i := range clients {
			wg.Go(func() {
				for j := range each {
					propose(t, n, fmt.Sprint(i, j))
				}
			})
		}
		wg.Wait()
		entries := n.raft.LastIndex() - before
		if entries <= each*3/2 {
			return
		}
		if time.Now().After(deadline) { // a busy machine may need several attempts
			t.Fatalf("%d clients wrote %d times each, in %d entries", clients, each, entries)
		}
	}
}
