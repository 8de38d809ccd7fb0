package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// counters are clients that write continuously and never retry. Each has its own key, so that
// the n-th write must create revision n: a write that was lost or applied twice shows at once.
type counters struct {
	t       *testing.T
	members []*harness.Member
	// gates has one lock for each member. Holding the write lock blocks client requests to that member.
	gates  []sync.RWMutex
	writes atomic.Int64
}

// run increments a counter through member i until ctx is done, and reads the values back from other
// members.
func (c *counters) run(ctx context.Context, i, client int) {
	key := fmt.Sprintf("counter-%d-%d", i, client)
	for n := uint64(1); ctx.Err() == nil; n++ {
		var item harness.Item
		var offset uint64
		err := c.request(i, func(ctx context.Context, m *harness.Member) (err error) {
			item, offset, err = m.Put(ctx, key, harness.Put{Value: strconv.AppendUint(nil, n, 10)})
			return err
		})
		if err != nil || item.Revision != n {
			c.t.Errorf("write %d of %s made revision %d: %v", n, key, item.Revision, err)
			return
		}
		c.writes.Add(1)
		fresh := "consistency=linearizable"
		if n%2 == 0 {
			fresh = harness.AtLeast(offset)
		}
		err = c.request((i+1)%len(c.members), func(ctx context.Context, m *harness.Member) (err error) {
			item, _, err = m.Get(ctx, key, fresh)
			return err
		})
		if err != nil || item.Revision != n {
			c.t.Errorf("read %d of %s with %s found revision %d: %v", n, key, fresh, item.Revision, err)
			return
		}
	}
}

// request sends one request to member i. It waits while gates[i] is write-locked.
func (c *counters) request(i int, request func(context.Context, *harness.Member) error) error {
	c.gates[i].RLock()
	defer c.gates[i].RUnlock()
	ctx, cancel := context.WithTimeout(context.Background(), harness.RequestTimeout)
	defer cancel()
	return request(ctx, c.members[i])
}

func (c *counters) waitMore(n int64) {
	c.t.Helper()
	before := c.writes.Load()
	clienttest.WaitFor(c.t, fmt.Sprintf("%d more writes", n), func() error {
		if got := c.writes.Load() - before; got < n {
			return errors.New(strconv.FormatInt(got, 10))
		}
		return nil
	})
}

// TestCountersAcrossFailovers partitions, pauses, kills and deposes leaders while clients write without
// retries. No client may see an error, even if it is connected to a partitioned or paused leader. Only
// requests to a killed node are held back.
func TestCountersAcrossFailovers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	all := &counters{t: t, members: c.Members(), gates: make([]sync.RWMutex, len(c.Members()))}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var wg sync.WaitGroup
	for i := range c.Members() {
		for client := range 3 {
			wg.Go(func() { all.run(ctx, i, client) })
		}
	}
	lose := func(fault string, begin, end func(*harness.Member)) {
		all.waitMore(20)
		leader := c.Leader()
		t.Logf("%s is %s", leader.ID, fault)
		begin(leader)
		// Wait for writes through the other members, under a new leader.
		all.waitMore(20)
		end(leader)
	}
	lose("cut off", c.Partition, c.Heal)
	lose("paused", func(m *harness.Member) { m.Pause() }, func(m *harness.Member) { m.Resume() })
	lose("killed", func(m *harness.Member) {
		all.gates[slices.Index(c.Members(), m)].Lock()
		m.Kill()
	}, func(m *harness.Member) {
		m.Restart()
		all.gates[slices.Index(c.Members(), m)].Unlock()
	})
	lose("deposed", func(*harness.Member) { transferLeadership(c, c.Followers()[0].ID) }, func(*harness.Member) {})
	all.waitMore(20)
	stop()
	wg.Wait()
}
