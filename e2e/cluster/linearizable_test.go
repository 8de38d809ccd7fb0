package cluster

import (
	"context"
	"fmt"
	"net/http/httptrace"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// opTimeout is how long a client waits for an answer.
const opTimeout = 700 * time.Millisecond

// thinkTime keeps clients that run during an election from using all the CPU time that other tests leave.
const thinkTime = 2 * time.Millisecond

// traffic runs clients against nodes until ctx is done, and records their reads, unconditional writes and
// compare-and-sets in h. A client that has lost a response continues under a new client id, as the
// linearizability model requires. Each client pauses for think after a request, and backs off after an error.
func traffic(ctx context.Context, h *History, nodes []*harness.Client, clients, keys int, think time.Duration) *sync.WaitGroup {
	var wg sync.WaitGroup
	for id := range clients {
		wg.Go(func() {
			revisions := make([]uint64, keys)
			for i := 0; ctx.Err() == nil; i++ {
				once, cancel := context.WithTimeout(context.WithoutCancel(ctx), opTimeout)
				c := nodes[(id+i)%len(nodes)]
				k := (id + i/2) % keys
				key := fmt.Sprintf("reg%d", k)
				var err error
				switch i % 4 {
				case 0:
					err = h.Put(once, id, c, key)
				case 1:
					err = h.CAS(once, id, c, key, revisions[k])
				default:
					revisions[k], err = h.Get(once, id, c, key)
				}
				cancel()
				pause := think
				if err != nil {
					pause = 20 * time.Millisecond
				}
				select {
				case <-ctx.Done():
				case <-time.After(pause):
				}
			}
		})
	}
	return &wg
}

// TestLinearizableOverLeaderPause checks that reads and writes stay linearizable when the leader is paused
// until the other nodes have elected a new leader. The old leader then resumes, with clients connected, and
// believes that it still leads.
func TestLinearizableOverLeaderPause(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3)
	h := NewHistory()
	var clients []*harness.Client
	for _, p := range c.Nodes() {
		clients = append(clients, p.Client)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	wg := traffic(ctx, h, clients, 6, 3, thinkTime)
	for range 2 {
		leader := c.Leader()
		h.waitMore(t, 100)
		leader.Signal(syscall.SIGSTOP)
		others := slices.DeleteFunc(slices.Clone(clients), func(c *harness.Client) bool { return c == leader.Client })
		more, enough := context.WithCancel(ctx)
		alone := traffic(more, h, others, 4, 3, thinkTime)
		waitOtherLeader(t, others[0], leader.ID)
		since := time.Now()
		for _, c := range others {
			waitWrite(t, c)
		}
		t.Logf("all others take writes %s after the new leader", time.Since(since))
		h.waitMore(t, 200)
		enough()
		alone.Wait()
		leader.Signal(syscall.SIGCONT)
		h.waitMore(t, 100)
	}
	stop()
	wg.Wait()
	h.Check(t)
}

// TestWokenLeader sends reads to a frozen leader while a new leader takes over and accepts writes. When the
// old leader resumes, it finds these reads and outdated responses from its followers, and must not return
// stale data.
func TestWokenLeader(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3)
	for range 3 {
		old, followers := c.Roles()
		other := followers[0]
		if _, _, err := old.Set(harness.RequestContext(t), "k", "old"); err != nil {
			t.Fatal(err)
		}
		busy, stop := context.WithCancel(context.Background())
		writers := traffic(busy, NewHistory(), []*harness.Client{old.Client}, 8, 3, 0)
		waitWrite(t, old.Client)
		old.Signal(syscall.SIGSTOP)
		stop()
		waitOtherLeader(t, other.Client, old.ID)
		if _, _, err := other.Set(harness.RequestContext(t), "k", "new"); err != nil {
			t.Fatal(err)
		}
		var asked, answered sync.WaitGroup
		for range 50 {
			asked.Add(1)
			sent := sync.OnceFunc(asked.Done)
			ctx := httptrace.WithClientTrace(harness.RequestContext(t), &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { sent() }})
			answered.Go(func() {
				item, offset, err := old.Get(ctx, "k", "consistency=linearizable")
				if err == nil && string(item.Value) != `"new"` {
					t.Errorf("the woken leader says %s, at offset %d", item.Value, offset)
				}
			})
		}
		asked.Wait()
		old.Signal(syscall.SIGCONT)
		answered.Wait()
		writers.Wait()
	}
}

// TestLinearizableOverPartition checks that reads and writes stay linearizable when the leader is
// partitioned from the other nodes, so that for a while two nodes believe that they lead.
func TestLinearizableOverPartition(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	h := NewHistory()
	var clients []*harness.Client
	for _, m := range c.Members() {
		clients = append(clients, m.Client)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	wg := traffic(ctx, h, clients, 6, 3, thinkTime)
	for range 2 {
		old := c.Leader()
		h.waitMore(t, 100)
		c.Partition(old)
		others := slices.DeleteFunc(c.Running(), func(m *harness.Member) bool { return m == old })
		waitOtherLeader(t, others[0].Client, old.ID)
		since := time.Now()
		for _, m := range others {
			waitWrite(t, m.Client)
		}
		t.Logf("all others take writes %s after the new leader", time.Since(since))
		h.waitMore(t, 40)
		c.Heal(old)
	}
	stop()
	wg.Wait()
	h.Check(t)
}

// waitOtherLeader waits until c's node reports a leader other than old.
func waitOtherLeader(t testing.TB, c *harness.Client, old string) {
	t.Helper()
	clienttest.WaitFor(t, "another leader than "+old, func() error {
		v, err := c.Cluster(harness.RequestContext(t))
		if err == nil && (v.Leader == nil || *v.Leader == old) {
			err = harness.ErrNotYet
		}
		return err
	})
}

// waitWrite waits until c's node accepts a write. Writes that were in flight to a lost leader must not
// block later writes.
func waitWrite(t testing.TB, c *harness.Client) {
	t.Helper()
	clienttest.WaitFor(t, "a write through "+c.URL, func() error {
		ctx, cancel := context.WithTimeout(harness.RequestContext(t), opTimeout)
		defer cancel()
		_, _, err := c.Set(ctx, "any", "value")
		return err
	})
}

// waitMore waits until n more operations have been answered.
func (h *History) waitMore(t testing.TB, n int) {
	t.Helper()
	start := h.len()
	clienttest.WaitFor(t, fmt.Sprintf("%d more operations", n), func() error {
		if got := h.len() - start; got < n {
			return fmt.Errorf("%d so far", got)
		}
		return nil
	})
}

// TestCheckerDetectsStaleReads verifies the linearizability checker itself: it must reject a history with a
// stale local read from a partitioned node.
func TestCheckerDetectsStaleReads(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	h := NewHistory()
	leader, followers := c.Roles()
	behind := followers[0]
	c.Must(h.Put(c.Context(), 0, leader.Client, "k"))
	c.WaitApplied(1)
	c.Partition(behind)
	c.Must(h.Put(c.Context(), 0, leader.Client, "k"))
	if _, err := h.read(c.Context(), 1, behind.Client, "k", "consistency=local"); err != nil {
		t.Fatal(err)
	}
	if result, _ := h.check(); result != porcupine.Illegal {
		t.Errorf("the checker says %s of a stale read", result)
	}
}
