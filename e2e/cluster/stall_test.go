package cluster

import (
	"flag"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// stalls sets the duration of TestStallingDisks. For a long run, use:
//
//	go test ./e2e/cluster -run Stalling -v -stalls 10m -timeout 20m
var stalls = flag.Duration("stalls", 4*time.Second, "how long the disks of TestStallingDisks stall now and then")

// TestStallingDisks stalls all disks for 700 ms every two seconds, as happens when the nodes share one
// disk. The stalls must not cause an election.
func TestStallingDisks(t *testing.T) {
	t.Parallel()
	const period, stall = 2 * time.Second, 700 * time.Millisecond
	var stalling atomic.Bool
	c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
		harness.ProductionTimeout(id, h)
		h.Failpoint = func(p failpoint.Point) error {
			into := time.Duration(time.Now().UnixNano()) % period
			if p.Name == failpoint.BeforeAppend && stalling.Load() && into < stall {
				<-time.After(stall - into)
			}
			return nil
		}
	}})
	var clients []*harness.Client
	for _, m := range c.Running() {
		clients = append(clients, m.Client)
	}
	harness.InOneTerm(t, clients[0], func() error {
		stalling.Store(true)
		defer stalling.Store(false)
		l := startLoad(clients, stall/10)
		<-time.After(*stalls)
		slowest, errors := l.stop()
		t.Logf("%d writes in %s, the slowest took %s", len(l.writes), *stalls, slowest)
		if len(errors) > 0 {
			t.Errorf("%d errors, the first: %v", len(errors), errors[0])
		}
		if slowest < stall/2 {
			t.Error("no disk has stalled")
		}
		return nil
	})
}

// BenchmarkSlowDisks measures the puts of one client while every append to the Raft log is delayed by 5 ms.
func BenchmarkSlowDisks(b *testing.B) {
	c := harness.Start(b, 3, harness.Options{Hooks: func(_ string, h *node.Hooks) {
		h.Failpoint = func(p failpoint.Point) error {
			if p.Name == failpoint.BeforeAppend {
				<-time.After(5 * time.Millisecond)
			}
			return nil
		}
	}})
	leader := c.Leader()
	for b.Loop() {
		if _, _, err := leader.Set(b.Context(), "k", "v"); err != nil {
			b.Fatal(err)
		}
	}
}
