package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"
)

// probeInterval is the time between two puts during a failover, and so the resolution of
// the measurement.
const probeInterval = 2 * time.Millisecond

// measureFailovers kills, terminates and freezes the leaders of both clusters.
func measureFailovers(ctx context.Context, kissvdb, etcd *cluster) error {
	signals := map[string]syscall.Signal{"kill": syscall.SIGKILL, "term": syscall.SIGTERM, "stop": syscall.SIGSTOP}
	for name, signal := range signals {
		for range *count {
			for _, c := range []*cluster{kissvdb, etcd} {
				stall, err := failover(ctx, c, signal)
				if err != nil {
					return fmt.Errorf("%s: %s: %w", c.name, name, err)
				}
				fmt.Printf("BenchmarkFailover/%s/%s 1 %.1f ms\n", name, c.name, stall.Seconds()*1000)
			}
		}
	}
	return nil
}

// failover sends signal to the leader while a client writes through a follower. It waits until writes succeed
// under a new leader, and then brings the old leader back. It returns the longest interval in which no write
// was acknowledged.
func failover(ctx context.Context, c *cluster, signal syscall.Signal) (time.Duration, error) {
	// Wait until every node has recovered from the previous failover.
	for _, n := range c.nodes {
		if err := retry(ctx, func() error { return c.call(n, probe) }); err != nil {
			return 0, err
		}
	}
	leader, err := c.leader(ctx, c.nodes)
	if err != nil {
		return 0, err
	}
	followers := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == leader })
	p := startProber(c, followers[0])
	defer p.stop()
	if err := p.await(ctx); err != nil {
		return 0, err
	}
	if err := leader.cmd.Process.Signal(signal); err != nil {
		return 0, err
	}
	if _, err := c.leader(ctx, followers); err != nil {
		return 0, err
	}
	if err := p.await(ctx); err != nil {
		return 0, err
	}
	stall := p.stop()
	if signal == syscall.SIGSTOP {
		return stall, leader.cmd.Process.Signal(syscall.SIGCONT)
	}
	// The exit status does not matter, because the signal has ended the process.
	_ = leader.cmd.Wait()
	return stall, leader.start()
}

func probe(c client) error { return put(c, key(0)) }

// prober starts a put every probeInterval, each on a new connection. So a put that is stuck
// on its way to the old leader does not delay the next.
type prober struct {
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	sent    time.Time // when the newest acknowledged put was sent
	acked   time.Time // when the last acknowledgment arrived
	longest time.Duration
}

func startProber(c *cluster, n *node) *prober {
	ctx, cancel := context.WithCancel(context.Background())
	p := &prober{cancel: cancel}
	send := func(conn client) error {
		defer context.AfterFunc(ctx, conn.close)()
		return probe(conn)
	}
	p.running.Go(func() {
		for tick := time.Tick(probeInterval); ctx.Err() == nil; <-tick {
			p.running.Go(func() {
				sent := time.Now()
				if c.call(n, send) == nil {
					p.record(sent)
				}
			})
		}
	})
	return p
}

// record notes the acknowledgement of a put.
func (p *prober) record(sent time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if !p.acked.IsZero() {
		p.longest = max(p.longest, now.Sub(p.acked))
	}
	p.acked = now
	if sent.After(p.sent) {
		p.sent = sent
	}
}

// await waits until a put that was sent after this call is acknowledged.
func (p *prober) await(ctx context.Context) error {
	called := time.Now()
	return retry(ctx, func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.sent.Before(called) {
			return errors.New("no put is acknowledged")
		}
		return nil
	})
}

// stop ends the puts and returns the longest interval between two acknowledgements.
func (p *prober) stop() time.Duration {
	p.cancel()
	p.running.Wait()
	return p.longest
}
