package replication

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// answers collects the responses that clients got for their records.
type answers struct {
	mu       sync.Mutex
	failures map[string]fault.Code // the error code of each record that was not acknowledged
	ok       map[string]bool
}

func (o *answers) note(t *testing.T, rec string, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err == nil:
		o.ok[rec] = true
	case fault.Is(err, fault.NoLeader):
		o.failures[rec] = fault.NoLeader
	case fault.Is(err, fault.Timeout):
		o.failures[rec] = fault.Timeout
	default:
		t.Errorf("%s: %v", rec, err)
	}
}

// check compares the answers with what was applied.
func (o *answers) check(t *testing.T, applied []string) {
	times := map[string]int{}
	for _, rec := range applied {
		times[rec]++
	}
	unknown, written := 0, 0
	for rec := range o.ok {
		if times[rec] != 1 {
			t.Errorf("%s was acknowledged, and is there %d times", rec, times[rec])
		}
	}
	for rec, code := range o.failures {
		n := times[rec]
		if code == fault.Timeout {
			unknown++
			written += n
		}
		if n > 1 || n == 1 && code != fault.Timeout {
			t.Errorf("%s ended with %v, and is there %d times", rec, code, n)
		}
	}
	t.Logf("%d acknowledged, %d refused, %d unknown of which %d were written", len(o.ok), len(o.failures)-unknown, unknown, written)
}

// TestOutcomesAreTrue has clients with short timeouts write on all nodes, while nodes are partitioned and
// restarted from small snapshots, and the leadership is transferred. An acknowledged write must be applied
// exactly once, a refused write never, and a write with an unknown outcome at most once.
func TestOutcomesAreTrue(t *testing.T) {
	t.Parallel()
	network := newPartition()
	c := startCluster(t, 3, func(cfg *Config) {
		cfg.Network.Dial = network.dialer(cfg.Network.Address)
		cfg.Retention.SnapshotInterval, cfg.Retention.SnapshotEntries, cfg.Retention.TrailingLogs = 50*time.Millisecond, 30, 10
	})
	running := map[string]*atomic.Pointer[Replica]{}
	for id, n := range c.nodes {
		running[id] = &atomic.Pointer[Replica]{}
		running[id].Store(n.Replica)
	}
	o := &answers{failures: map[string]fault.Code{}, ok: map[string]bool{}}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var wg sync.WaitGroup
	for id, r := range running {
		for client := range 6 {
			wg.Go(func() {
				timeout := 5 * time.Millisecond << client
				for i := 0; ctx.Err() == nil; i++ {
					rec := fmt.Sprintf("%s-%d-%d", id, client, i)
					once, cancel := context.WithTimeout(context.Background(), timeout)
					_, err := r.Load().Propose(once, []byte(rec))
					// Wait out the timeout, so that the clients do not spin on a node that refuses
					// immediately.
					<-once.Done()
					cancel()
					o.note(t, rec, err)
				}
			})
		}
	}
	rnd := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
	for range 12 {
		for id, n := range c.nodes { // All nodes must be voters, so that any two form a majority.
			testenv.Eventually(t, id+" votes", func() bool { s := n.Status(); return s.Voter && s.Confirmed })
		}
		id := c.peers[rnd.IntN(len(c.peers))].ID
		switch rnd.IntN(3) {
		case 0:
			network.cut(c.nodes[id].addr)
			testenv.Eventually(t, "the others lead", func() bool {
				for _, n := range c.nodes {
					if _, ok := n.raft.Leadership.Leading(); ok && n.id != id {
						return true
					}
				}
				return false
			})
			network.cut("")
		case 1:
			c.stop(id)
			running[id].Store(c.start(id, nil).Replica)
		case 2:
			bounded, cancel := context.WithTimeout(ctx, 10*time.Second)
			if err := c.leader().Members.TransferLeadership(bounded, ""); err != nil {
				t.Log("transfer:", err)
			}
			cancel()
		}
		propose(t, c.leader(), fmt.Sprint("between ", rnd.Uint64()))
	}
	stop()
	wg.Wait()
	propose(t, c.follower(), "last")
	for id, n := range c.nodes {
		testenv.Eventually(t, id+" has it all", func() bool { return slices.Contains(n.tape.records(t), "last") })
		o.check(t, n.tape.records(t))
	}
}
