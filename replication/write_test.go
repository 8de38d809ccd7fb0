package replication

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestClientsShareEntries checks that clients that write continuously soon share one entry. Without a short
// wait for the clients that were just answered, those clients would always miss the next entry.
func TestClientsShareEntries(t *testing.T) {
	const clients, each = 8, 10
	tune := func(cfg *Config) {
		cfg.Failpoint = beforeAppend(func() { time.Sleep(10 * time.Millisecond) }) // Simulate a slow disk.
	}
	simulate(t, 1, tune, func(t *testing.T, c *testCluster) {
		c.found()
		n := c.leader()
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
		if entries := n.raft.LastIndex() - before; entries > each*3/2 {
			t.Errorf("%d clients wrote %d times each, in %d entries", clients, each, entries)
		}
	})
}

// TestEntryIsSentWhileTheLeaderWrites checks that followers store an entry while the leader is still
// writing it, and that the leader commits nothing before its own write has finished.
func TestEntryIsSentWhileTheLeaderWrites(t *testing.T) {
	t.Parallel()
	disks := map[string]*sync.Mutex{"n1": {}, "n2": {}, "n3": {}}
	c := startCluster(t, 3, func(cfg *Config) {
		disk := disks[cfg.ID]
		cfg.Timeouts.Heartbeat *= 10 // Keep the followers from replacing the slow leader.
		cfg.Failpoint = beforeAppend(func() {
			disk.Lock()
			defer disk.Unlock()
		})
	})
	leader := c.leader()
	propose(t, leader, "first")
	next := leader.raft.LastIndex() + 1

	disks[leader.id].Lock()
	release := sync.OnceFunc(disks[leader.id].Unlock)
	defer release()
	answered := make(chan error, 1)
	go func() {
		_, err := leader.Propose(t.Context(), []byte("second"))
		answered <- err
	}()
	testenv.Eventually(t, "a follower has the entry", func() bool {
		for _, n := range c.nodes {
			var l raft.Log
			if n.storage.Log.GetLog(next, &l) == nil && l.Type == raft.LogCommand {
				return true
			}
		}
		return false
	})
	if leader.raft.CommitIndex() >= next {
		t.Error("the entry is committed before the leader has written it")
	}
	release()
	must(t, <-answered)
	c.sameTapes(2)
}
