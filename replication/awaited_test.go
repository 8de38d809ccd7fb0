package replication

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// TestUnawaited checks that a member claims its results only while it is up and applies the log.
func TestUnawaited(t *testing.T) {
	ids := map[string]uint64{"n1": 1<<63 + 1, "n2": 1<<63 + 2, "n3": 1<<63 + 3}
	tune := func(cfg *Config) {
		own := ids[cfg.ID]
		cfg.Awaits = func(id uint64) bool { return id == own }
		cfg.StaleAfter = time.Second
	}
	simulate(t, 3, tune, func(t *testing.T, c *testCluster) {
		c.found()
		leader, follower := c.leader(), c.follower()
		const nobodys = 7
		await := func(what string, want ...uint64) {
			t.Helper()
			testenv.Eventually(t, what, func() bool {
				asked := []uint64{nobodys, ids["n1"], ids["n2"], ids["n3"]}
				got, _ := leader.Unawaited(t.Context(), asked, time.Second)
				return slices.Equal(got, want)
			})
		}
		await("all members claim their results", nobodys)
		c.crash(follower.id)
		await("a dead member claims nothing", nobodys, ids[follower.id])

		stalled, resumed := make(chan struct{}), make(chan struct{})
		resume := sync.OnceFunc(func() { close(resumed) })
		defer resume()
		c.start(follower.id, func(cfg *Config) { cfg.Failpoint = stallApply(stalled, resumed) })
		await("the member is back", nobodys)
		close(stalled)
		propose(t, leader, "1")
		await("a stale member claims nothing", nobodys, ids[follower.id])
		resume()
		await("the member has caught up", nobodys)
	})
}

// stallApply returns a hook that applies no entries from the time when begin is closed until end is closed.
func stallApply(begin, end <-chan struct{}) failpoint.Hook {
	return func(p failpoint.Point) error {
		select {
		case <-begin:
			if p.Name == failpoint.BeforeApply {
				<-end
			}
		default:
		}
		return nil
	}
}
