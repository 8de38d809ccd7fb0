package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness/wan"
)

const (
	steadyRate = 200 // small puts per second without other load
	besideRate = 20  // small puts per second while large puts run

	largeBytes   = 100_000
	largeClients = 32

	backlogBytes = 40_000_000
	catchUpLimit = 30 * time.Second
)

// A product is a function that creates a cluster of one of the compared databases, such as newKissVDB.
type product func(dir string, addresses []string) *cluster

// A trial is a measurement on a new cluster whose links have the delay and bandwidth in shape. Its measure
// function returns values and units in the format of Go benchmarks.
type trial struct {
	name    string
	shape   wan.Shape
	measure func(ctx context.Context, c *distantCluster) (string, error)
}

// distantCluster is a cluster whose nodes reach each other through proxies that simulate a wide-area
// network. Clients connect directly.
type distantCluster struct {
	*cluster
	network *wan.Network
	shape   wan.Shape
}

// measureNetworks runs the trials that -only selects. The argument self is the path of this executable.
func measureNetworks(ctx context.Context, self, dir string) error {
	products := map[string]product{
		"kissvdb": func(dir string, addresses []string) *cluster { return newKissVDB(*program, dir, addresses) },
		"etcd":    func(dir string, addresses []string) *cluster { return overGRPC(newEtcd(self, dir, addresses), 16) },
	}
	for _, t := range []trial{
		{"2ms", wan.Shape{RoundTrip: 2 * time.Millisecond}, measurePuts},
		{"80ms", wan.Shape{RoundTrip: 80 * time.Millisecond}, measurePuts},
		{"catch-up", wan.Shape{RoundTrip: 20 * time.Millisecond, BitsPerSecond: 40e6}, measureCatchUp},
	} {
		for range *count {
			for _, p := range []string{"kissvdb", "etcd"} {
				name := t.name + "/" + p
				if !selected(name) {
					continue
				}
				result, err := t.run(ctx, products[p], dir)
				if err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
				fmt.Fprintf(os.Stdout, "BenchmarkNetwork/%s 1 %s\n", name, result)
			}
		}
	}
	return nil
}

// run starts a cluster in a new directory below parent, measures it, and removes it.
func (t trial) run(ctx context.Context, newCluster product, parent string) (string, error) {
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	addresses := freeAddresses(3 * size)
	advertised, bound := addresses[size:2*size], addresses[2*size:]
	c := &distantCluster{newCluster(dir, addresses[:2*size]), wan.New(t.shape), t.shape}
	defer c.network.Close()
	for i, n := range c.nodes {
		n.args = append(n.args, c.bindFlag+bound[i])
		if err := c.network.Add(nodeID(i), advertised[i], bound[i]); err != nil {
			return "", err
		}
	}
	defer c.stop()
	if err := c.start(); err != nil {
		return "", err
	}
	for _, n := range c.nodes {
		if err := retry(ctx, func() error { return c.call(n, probe) }); err != nil {
			return "", err
		}
	}
	return t.measure(ctx, c)
}

// measurePuts measures small puts on an idle cluster, and then large and small puts concurrently.
func measurePuts(ctx context.Context, c *distantCluster) (string, error) {
	alone, _, err := mixedLoad{rate: steadyRate, warmUp: warmUp, duration: *duration}.measure(ctx, c.cluster)
	if err != nil {
		return "", err
	}
	// Large puts are few and slow, so they need more time to settle and to be counted.
	heavy := mixedLoad{rate: besideRate, large: largeClients, warmUp: 3 * warmUp, duration: 2 * *duration}
	beside, throughput, err := heavy.measure(ctx, c.cluster)
	if err != nil {
		return "", err
	}
	trips := func(d time.Duration) float64 { return float64(d) / float64(c.shape.RoundTrip) }
	return fmt.Sprintf("%.2f put-trips %.2f MB/s %.2f beside-trips", trips(alone), throughput/1e6, trips(beside)), nil
}

// mixedLoad sends small puts to the leader at a fixed rate, and large puts as fast as the leader responds.
type mixedLoad struct {
	rate             int // small puts per second, each from a different client
	large            int // the number of clients that send large puts
	warmUp, duration time.Duration
}

// measure returns the median latency of the small puts, and the throughput of the large puts in bytes per
// second.
func (m mixedLoad) measure(ctx context.Context, to *cluster) (time.Duration, float64, error) {
	begin := sync.OnceValue(time.Now) // The clock starts when all clients are connected.
	latencies, rates := make([][]time.Duration, m.rate), make([]float64, m.large)
	err := load{clients: m.rate + m.large}.run(ctx, to, func(c client, number int) (err error) {
		start := begin().Add(m.warmUp)
		w := window{start, start.Add(m.duration)}
		if number < m.rate {
			first := begin().Add(time.Duration(number) * time.Second / time.Duration(m.rate))
			latencies[number], err = w.putEverySecond(ctx, c, key(number), first)
		} else {
			rates[number-m.rate], err = w.putLarge(ctx, c, key(number))
		}
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	all := slices.Concat(latencies...)
	if len(all) == 0 {
		return 0, 0, errors.New("no small put was sent in time")
	}
	slices.Sort(all)
	var throughput float64
	for _, rate := range rates {
		throughput += rate
	}
	return all[len(all)/2], throughput, nil
}

// window is the time interval during which a load is measured.
type window struct{ start, end time.Time }

// putEverySecond sends one small put per second, and returns the latencies of those that fall within the
// measured interval w.
func (w window) putEverySecond(ctx context.Context, c client, key string, first time.Time) ([]time.Duration, error) {
	var latencies []time.Duration
	for due := first; due.Before(w.end) && time.Now().Before(w.end) && ctx.Err() == nil; due = due.Add(time.Second) {
		time.Sleep(time.Until(due))
		sent := time.Now()
		if err := put(c, key); err != nil {
			return nil, err
		}
		if sent.After(w.start) {
			latencies = append(latencies, time.Since(sent))
		}
	}
	return latencies, nil
}

// putLarge sends one large put after another, and returns the throughput in bytes per second. Every put
// that overlaps the measured interval w counts in full. Puts complete in batches, and the result would
// otherwise depend on whether a batch ends just inside or just outside the interval.
func (w window) putLarge(ctx context.Context, c client, key string) (float64, error) {
	since, bytes := time.Now(), 0
	for time.Now().Before(w.end) && ctx.Err() == nil {
		if err := c.put(key, largeValue()); err != nil {
			return 0, err
		}
		if now := time.Now(); now.Before(w.start) {
			since = now
		} else {
			bytes += largeBytes
		}
	}
	return float64(bytes) / time.Since(since).Seconds(), nil
}

// measureCatchUp writes a backlog while a follower is down, and measures the time from the follower's start
// until it has the last key. A time above catchUpLimit is reported as infinite.
func measureCatchUp(ctx context.Context, c *distantCluster) (string, error) {
	leader, err := c.leader(ctx, c.nodes)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n != leader })
	follower, others := c.nodes[i], *c.cluster
	others.nodes = slices.Delete(slices.Clone(c.nodes), i, i+1)
	follower.stop()

	c.network.SetShape(wan.Shape{}) // Writing the backlog is not part of the measurement.
	last, err := writeBacklog(ctx, &others)
	if err != nil {
		return "", err
	}
	c.network.SetShape(c.shape)

	start := time.Now()
	if err := follower.start(); err != nil {
		return "", err
	}
	limited, cancel := context.WithTimeout(ctx, catchUpLimit)
	defer cancel()
	hasLast := func(conn client) error { return get(conn, last) }
	seconds := math.Inf(1)
	if err := retry(limited, func() error { return c.call(follower, hasLast) }); err != nil {
		fmt.Fprintf(os.Stderr, "the follower of %s has not caught up: %v\n", c.name, err)
	} else {
		seconds = time.Since(start).Seconds()
	}
	return fmt.Sprintf("%.2f s", seconds), ctx.Err()
}

// writeBacklog writes backlogBytes in large puts. It then writes one more key, and returns that key.
func writeBacklog(ctx context.Context, to *cluster) (string, error) {
	const puts = backlogBytes / largeBytes
	err := load{clients: largeClients}.run(ctx, to, func(c client, number int) error {
		for n := number; n < puts; n += largeClients {
			if err := c.put(key(n), largeValue()); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	return key(puts), to.call(to.nodes[0], func(c client) error { return put(c, key(puts)) })
}

// largeValue returns a random value of largeBytes.
func largeValue() string {
	var b strings.Builder
	b.Grow(largeBytes + valueBytes)
	for b.Len() < largeBytes {
		b.WriteString(value())
	}
	return b.String()[:largeBytes]
}
