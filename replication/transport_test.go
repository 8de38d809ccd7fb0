package replication

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// TestPeerThatWasDownIsNotBackedOff checks that raft sees hardly any failed attempts while a peer is down,
// however long that lasts. Raft doubles its backoff with every failure, up to ten seconds.
func TestPeerThatWasDownIsNotBackedOff(t *testing.T) {
	failed := &logCounter{text: "failed to appendEntries"}
	tune := func(cfg *Config) {
		// Enable the debug level, because repeated warnings are logged at that level and must be counted too.
		cfg.Logger = slog.New(slog.NewTextHandler(failed, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	simulate(t, 3, tune, func(t *testing.T, c *testCluster) {
		c.found()
		away := c.follower()
		c.stop(away.id)
		leader := c.leader()
		before := failed.count()
		const writes = 100
		for i := range writes {
			propose(t, leader, fmt.Sprint(i))
		}
		time.Sleep(2 * time.Second)
		if n := failed.count() - before; n > 3 {
			t.Errorf("%d attempts failed while the peer was down", n)
		}
		c.start(away.id, nil)
		c.sameTapes(writes)
	})
}

// TestFollowerOverSlowLink checks that a follower still gets entries after its connection breaks, even if
// reconnecting is slow, as it is over long distances or between busy machines.
func TestFollowerOverSlowLink(t *testing.T) {
	var slow atomic.Bool
	tune := func(cfg *Config) {
		cfg.Timeouts.Heartbeat = 2 * time.Second
		dial := cfg.Network.Dial
		cfg.Network.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if slow.Load() && !task.Sleep(ctx, 600*time.Millisecond) {
				return nil, ctx.Err()
			}
			return dial(ctx, network, addr)
		}
	}
	simulate(t, 3, tune, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "a")
		c.stop(c.follower().id) // The remaining follower is now needed for a quorum.
		slow.Store(true)
		leader := c.leader()
		for id := range c.nodes {
			leader.port.Disconnect(id)
		}
		propose(t, leader, "b")
	})
}
