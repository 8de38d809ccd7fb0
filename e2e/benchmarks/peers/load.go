package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	valueBytes = 256
	warmUp     = 500 * time.Millisecond
)

// load describes a workload of concurrent clients, each with one request in flight.
type load struct {
	name    string
	clients int
	// all spreads the requests over all nodes. Otherwise they go to the leader.
	all     bool
	request func(c client, key string) error
}

func put(c client, key string) error             { return c.put(key, value()) }
func get(c client, key string) error             { return c.get(key, false) }
func getLinearizable(c client, key string) error { return c.get(key, true) }

// measureLoads writes all keys to both clusters, and then measures each load.
func measureLoads(ctx context.Context, kissvdb, etcd *cluster) error {
	etcdGRPC := overGRPC(etcd, 16)
	if err := errors.Join(fill(ctx, kissvdb, valueBytes), fill(ctx, etcdGRPC, valueBytes)); err != nil {
		return err
	}
	for _, l := range []load{
		{"put-1", 1, false, put},
		{"put-64", 64, false, put},
		{"put-256", 256, false, put},
		{"get-64", 64, false, get},
		{"linearizable-64", 64, true, getLinearizable},
	} {
		for range *count {
			for _, c := range []*cluster{kissvdb, etcd, etcdGRPC} {
				if err := l.measure(ctx, c); err != nil {
					return fmt.Errorf("%s: %s: %w", c.name, l.name, err)
				}
			}
		}
	}
	return nil
}

// fill writes every key, with values of the given size in bytes.
func fill(ctx context.Context, to *cluster, bytes int) error {
	l := load{clients: 256}
	return l.run(ctx, to, func(c client, number int) error {
		for n := number; n < *keys && ctx.Err() == nil; n += l.clients {
			if err := c.put(key(n), value()[:bytes]); err != nil {
				return fmt.Errorf("fill %s: %w", to.name, err)
			}
		}
		return nil
	})
}

// measure sends requests for random keys and prints the result. A failed request is an error.
func (l load) measure(ctx context.Context, to *cluster) error {
	start := time.Now().Add(warmUp)
	end := start.Add(*duration)
	latencies := make([][]time.Duration, l.clients)
	err := l.run(ctx, to, func(c client, number int) error {
		for sent := time.Now(); sent.Before(end) && ctx.Err() == nil; {
			if err := l.request(c, key(rand.IntN(*keys))); err != nil {
				return err
			}
			done := time.Now()
			if done.After(start) && done.Before(end) {
				latencies[number] = append(latencies[number], done.Sub(sent))
			}
			sent = done
		}
		return nil
	})
	if err != nil {
		return err
	}
	all := slices.Concat(latencies...)
	if len(all) == 0 {
		return errors.New("no request completed in time")
	}
	slices.Sort(all)
	percentile := func(p int) float64 { return all[len(all)*p/100].Seconds() * 1000 }
	_, err = fmt.Printf("BenchmarkLoad/%s/%s 1 %.0f requests/s %.3f p50-ms %.3f p99-ms\n",
		l.name, to.name, float64(len(all))/duration.Seconds(), percentile(50), percentile(99))
	return err
}

// run calls f concurrently for each client of the load, and returns the first error.
func (l load) run(ctx context.Context, to *cluster, f func(c client, number int) error) error {
	leader, err := to.leader(ctx, to.nodes)
	if err != nil {
		return err
	}
	nodes := []*node{leader}
	if l.all {
		nodes = to.nodes
	}
	conns := make([]client, l.clients)
	if to.conns > 0 {
		conns = conns[:min(l.clients, to.conns*len(nodes))]
	}
	for i := range conns {
		if conns[i], err = to.dial(nodes[i%len(nodes)].address); err != nil {
			return err
		}
		defer conns[i].close()
	}
	errs := make([]error, l.clients)
	var running sync.WaitGroup
	for i := range l.clients {
		running.Go(func() { errs[i] = f(conns[i%len(conns)], i) })
	}
	running.Wait()
	return cmp.Or(append(errs, ctx.Err())...)
}

func key(n int) string { return fmt.Sprintf("peers-%08d", n) }

// value returns a random value, which does not compress well.
func value() string {
	var raw [valueBytes / 4 * 3]byte
	for i := 0; i < len(raw); i += 8 {
		binary.LittleEndian.PutUint64(raw[i:], rand.Uint64())
	}
	return base64.URLEncoding.EncodeToString(raw[:])
}
