package replication

import (
	"context"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/identity"
)

// TestLateHelloReply delays the reply to a node's hello message until the node has rejoined the cluster. The reply
// says that the node's data is outdated, which is no longer true, so the node must ignore it.
func TestLateHelloReply(t *testing.T) {
	var held atomic.Bool
	tune := func(cfg *Config) {
		longTimeout(cfg)
		cfg.Cluster.AdmitMember = refuseWhile(&held)
	}
	simulate(t, 3, tune, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		c.sameTapes(1)
		n := c.follower()
		c.stop(n.id)
		for _, other := range c.nodes {
			if other != n {
				_, err := other.identity.Observe(n.id, identity.Start{Boot: 1000, Nonce: 1}, nil)
				must(t, err)
			}
		}
		held.Store(true)
		// The test delays a reply by blocking in the node's clock, which sayHello reads before and after each call.
		// reads is the number of clock reads left until a read blocks.
		var reads atomic.Int32
		replied, resume := make(chan struct{}), make(chan struct{})
		release := sync.OnceFunc(func() { close(resume) })
		defer release()
		c.start(n.id, func(cfg *Config) {
			cfg.Cluster.Steady = func() time.Duration {
				if reads.Add(-1) == 0 {
					close(replied)
					<-resume
				}
				return 0
			}
		})
		testenv.Eventually(t, "it finds that it is outdated", func() bool { return n.identity.State().Lost })
		synctest.Wait() // Wait until no other hello is in flight.

		reads.Store(4)
		var round sync.WaitGroup
		round.Go(n.Gossip.Round)
		<-replied
		held.Store(false)
		testenv.Eventually(t, "it has rejoined", n.Self.Confirmed)
		release()
		round.Wait()
		if !n.Self.Confirmed() {
			t.Error("a late reply has taken its vote")
		}
	})
}

// TestStopAfterDeadline checks that a stopping node records its last log index even if the deadline has
// already passed.
func TestStopAfterDeadline(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, nil).leader()
	propose(t, n, "1")
	last := n.raft.LastIndex()
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	must(t, n.Close(ctx))
	if stored := n.identity.State().Stored; stored != last {
		t.Errorf("the log ends at %d, and %d is stored", last, stored)
	}
}

// TestCloseWithoutSuccessor checks that a leader closes before its deadline even if its successor has
// stopped too.
func TestCloseWithoutSuccessor(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, longTimeout)
	leader, follower := c.leader(), c.follower()
	c.stop(follower.id)
	c.start(follower.id, func(cfg *Config) {
		cfg.Failpoint = func(p failpoint.Point) error {
			if p.Key == "LastVoteTerm" { // Fail the successor when it votes for itself.
				return syscall.EIO
			}
			return nil
		}
	})
	testenv.Eventually(t, "the follower is back", func() bool { return follower.Status().Settled })
	propose(t, leader, "1")
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	must(t, leader.Close(ctx))
	if ctx.Err() != nil {
		t.Error("the handover has left no time to close")
	}
	select {
	case <-follower.Fatal(): // Discard the injected error, which occurs if the follower has started an election.
	default:
	}
}
