package cluster

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// trials sets the number of failovers per test. A large value turns the tests into a benchmark:
//
//	go test ./e2e/cluster -run Failover -v -parallel 1 -trials 20
var trials = flag.Int("trials", 2, "how often each leader is lost")

// load is a write workload on a set of nodes. Each connection sends one write at a time, and load records
// when each write was sent and how long it took.
type load struct {
	began  time.Time
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex
	writes []write
	errors []error
}

type write struct{ sent, took time.Duration }

// writersPerNode is how many connections a load has to each node.
const writersPerNode = 4

// startLoad starts a load whose connections pause after each write.
func startLoad(nodes []*harness.Client, pause time.Duration) *load {
	ctx, cancel := context.WithCancel(context.Background())
	l := &load{began: time.Now(), cancel: cancel}
	var key atomic.Uint64
	for i, node := range nodes {
		for range writersPerNode {
			l.wg.Go(func() {
				for ctx.Err() == nil {
					sent := time.Since(l.began)
					_, _, err := node.Set(ctx, fmt.Sprintf("load-%d-%d", i, key.Add(1)%1000), "v")
					l.note(write{sent: sent, took: time.Since(l.began) - sent}, err, ctx.Err() != nil)
					time.Sleep(pause)
				}
			})
		}
	}
	return l
}

func (l *load) note(w write, err error, over bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.writes = append(l.writes, w)
	} else if !over {
		l.errors = append(l.errors, err)
	}
}

// accepted considers only the writes that were sent at or after the given time. It returns the delay from
// that time to the earliest response to such a write, or 0 if there is no response yet.
func (l *load) accepted(at time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	var first time.Duration
	since := at.Sub(l.began)
	for _, w := range l.writes {
		if done := w.sent + w.took - since; w.sent >= since && (first == 0 || done < first) {
			first = done
		}
	}
	return first
}

// stop ends the load, and returns the duration of its slowest write and all errors.
func (l *load) stop() (slowest time.Duration, errors []error) {
	l.cancel()
	l.wg.Wait()
	for _, w := range l.writes {
		slowest = max(slowest, w.took)
	}
	return slowest, l.errors
}

// outage describes how the loss of a leader affected the clients of the other nodes.
type outage struct {
	accepted time.Duration // the time until a write was accepted again
	slowest  time.Duration
	errors   int
}

type outages []outage

func (o outages) String() string {
	column := func(name string, of func(outage) time.Duration) string {
		all := make([]time.Duration, len(o))
		for i := range o {
			all[i] = of(o[i]).Round(time.Millisecond / 10)
		}
		slices.Sort(all)
		return fmt.Sprintf("%s: median %s, worst %s %v", name, all[len(all)/2], all[len(all)-1], all)
	}
	errors := 0
	for _, one := range o {
		errors += one.errors
	}
	return strings.Join([]string{
		column("accepted again", func(x outage) time.Duration { return x.accepted }),
		column("slowest write", func(x outage) time.Duration { return x.slowest }),
		fmt.Sprintf("errors: %d", errors),
	}, "\n")
}

// measure writes through the clients while the callback lose takes the leader down, and returns how long
// the writes were interrupted. It fails the test if any client sees an error.
func measure(t *testing.T, clients []*harness.Client, lose func()) outage {
	t.Helper()
	l := startLoad(clients, 0)
	since := func(at time.Time) func() error {
		return func() error {
			if l.accepted(at) == 0 {
				return harness.ErrNotYet
			}
			return nil
		}
	}
	clienttest.WaitFor(t, "writes", since(l.began.Add(100*time.Millisecond)))
	at := time.Now()
	lose()
	clienttest.WaitFor(t, "writes to be accepted again", since(at))
	slowest, errors := l.stop()
	if len(errors) > 0 {
		t.Errorf("%d clients saw an error, the first: %v", len(errors), errors[0])
	}
	return outage{accepted: l.accepted(at), slowest: slowest, errors: len(errors)}
}

// loseLeader measures failovers in a cluster of processes. In each trial, the callback lose takes the
// leader down, and the callback restore brings it back.
func loseLeader(t *testing.T, lose func(*harness.Process), restore func(*harness.Process)) {
	c := harness.StartProcesses(t, 3)
	var all outages
	for range *trials {
		leader, followers := c.Roles()
		var others []*harness.Client
		for _, p := range followers {
			others = append(others, p.Client)
		}
		all = append(all, measure(t, others, func() { lose(leader) }))
		restore(leader)
		c.WaitReady()
	}
	t.Logf("\n%s", all)
}

// TestFailoverKill checks that writes through the followers continue without errors when the leader's
// process is killed, in which case the kernel resets its connections.
func TestFailoverKill(t *testing.T) {
	t.Parallel()
	loseLeader(t, func(p *harness.Process) { p.Signal(syscall.SIGKILL) }, func(p *harness.Process) {
		<-p.Exited()
		p.Start()
	})
}

// TestFailoverTerm checks that writes through the followers continue without errors when the leader gets
// SIGTERM, and transfers leadership before it exits.
func TestFailoverTerm(t *testing.T) {
	t.Parallel()
	loseLeader(t, func(p *harness.Process) { p.Signal(syscall.SIGTERM) }, func(p *harness.Process) {
		if err := p.Wait(harness.RequestTimeout); err != nil {
			t.Error(err)
		}
		p.Start()
	})
}

// TestFailoverStop checks that writes through the followers continue without errors when the leader's
// process is frozen, which they can detect only by a timeout.
func TestFailoverStop(t *testing.T) {
	t.Parallel()
	loseLeader(t, func(p *harness.Process) { p.Signal(syscall.SIGSTOP) }, func(p *harness.Process) { p.Signal(syscall.SIGCONT) })
}

// TestFailoverCut checks that writes through the followers continue without errors when the leader is
// partitioned from all other nodes.
func TestFailoverCut(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{Hooks: harness.ProductionTimeout})
	var all outages
	for range *trials {
		leader, followers := c.Roles()
		var others []*harness.Client
		for _, m := range followers {
			others = append(others, m.Client)
		}
		all = append(all, measure(t, others, func() { c.Partition(leader) }))
		c.Heal(leader)
		harness.WaitReadyz(t, leader.Client, true, "")
	}
	t.Logf("\n%s", all)
}
