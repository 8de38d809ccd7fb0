package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"sync/atomic"
	"time"
)

const (
	// These are the values of GOMEMLIMIT in a container of 512 MiB, and under Compose.
	smallMemory   = "460MiB"
	composeMemory = "900MiB"

	capacityCallers = 32
	shortPatience   = 3 * time.Second
	longPatience    = time.Minute

	// smallRate is the number of gets, and of small puts, that are sent per second beside a workload.
	smallRate = 25
	// maxLateness is the time in milliseconds by which the generator may miss 1 % of its schedule.
	maxLateness = 250

	// After an overload, a request of the workload is sent every normalInterval. The cluster is back to normal
	// when normalCalls of them in a row succeed within normalLatency milliseconds.
	normalInterval = 100 * time.Millisecond
	normalCalls    = 5
	normalLatency  = 250
	normalLimit    = 30 * time.Second
)

// measureOverloads runs the workloads that -only selects, and then the streams that resume. The argument self
// is the path of this executable.
func measureOverloads(ctx context.Context, self, dir string) error {
	run := func(name, product string, measure func(context.Context, *cluster) (string, error)) error {
		name += "/" + product
		for i := 0; i < *count && selected(name); i++ {
			result, err := withLimitedCluster(ctx, product, smallMemory, self, dir, measure)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			fmt.Fprintf(os.Stdout, "BenchmarkOverload/%s 1 %s\n", name, result)
		}
		return nil
	}
	for _, w := range workloads() {
		if err := run(w.name, w.product, w.measure); err != nil {
			return err
		}
	}
	return run("resume", "kissvdb", measureResume)
}

// withLimitedCluster measures a new cluster whose nodes have the given GOMEMLIMIT.
func withLimitedCluster(
	ctx context.Context, product, memory, self, parent string, measure func(context.Context, *cluster) (string, error),
) (string, error) {
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	c, option := newKissVDB(*program, dir, freeAddresses(2*size)), "--sqlite-enabled"
	if product == "etcd" {
		// etcd keeps every overwritten value, and the large puts would exceed its default quota.
		c, option = newEtcd(self, dir, freeAddresses(2*size)), "--quota-backend-bytes=8589934592"
	}
	for _, n := range c.nodes {
		n.args, n.env = append(n.args, option), []string{"GOMEMLIMIT=" + memory}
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
	return measure(ctx, c)
}

// loadedCluster is a cluster that holds the data of a workload.
type loadedCluster struct {
	*cluster
	title    string
	targets  []*node // the nodes that receive requests
	requests []request
	put, get request
	capacity float64 // in requests per second
}

// measure returns values and units in the format of Go benchmarks.
func (w workload) measure(ctx context.Context, to *cluster) (string, error) {
	c, err := w.load(ctx, to)
	if err != nil {
		return "", err
	}
	result, err := c.measureCapacity(ctx)
	if err != nil {
		return "", err
	}
	if *overloadTime > 0 {
		figures, err := c.measureOverload(ctx)
		if err != nil {
			return "", err
		}
		result += " " + figures
	}
	// The patient callers test a promise of KissVDB, so etcd is left out.
	if *patientTime > 0 && w.product == "kissvdb" {
		result += " " + c.measurePatient(ctx)
	}
	return result, ctx.Err()
}

// load writes the data, and waits until the nodes have built their indexes.
func (w workload) load(ctx context.Context, to *cluster) (*loadedCluster, error) {
	leader, err := to.leader(ctx, to.nodes)
	if err != nil {
		return nil, err
	}
	setup, measured := w.requests()
	c := &loadedCluster{cluster: to, title: w.name + "/" + w.product, targets: []*node{leader}, requests: measured}
	if *allNodes {
		c.targets = to.nodes
	}
	c.put, c.get = smallRequests(w.product)
	if err := sendEach(leader, append(setup, c.put)...); err != nil {
		return nil, err
	}
	for _, n := range c.targets {
		// A follower may not have the data yet.
		if err := retry(ctx, func() error { return sendEach(n, c.get, measured[0]) }); err != nil {
			return nil, err
		}
	}
	return c, to.awaitIdle(ctx)
}

// sendEach sends the requests one after another, and returns the first error.
func sendEach(to *node, requests ...request) error {
	c := newCallers(nil, nil, 0)
	defer c.wait()
	for _, r := range requests {
		if _, err := c.send(to, r, time.Now().Add(longPatience)); err != nil {
			return err
		}
	}
	return nil
}

// small starts the calls of a small request that run beside the workload.
func (c *loadedCluster) small(ctx context.Context, r request, start, end time.Time) *callers {
	small := newCallers(c.targets, []request{r}, timeout)
	small.arrive(ctx, smallRate, start, end)
	return small
}

// saturate lets n callers send one request after another for the time d. It returns their calls, and their
// rate until the last response. Responses come in batches, so a rate within a fixed interval would vary more.
func (c *loadedCluster) saturate(ctx context.Context, title string, n int, d time.Duration) (calls, float64) {
	start := time.Now()
	load := newCallers(c.targets, c.requests, longPatience)
	load.loop(ctx, n, start.Add(d))
	all := load.wait()
	rate := all.rate(start, time.Now())
	all.printSeconds(c.title+": "+title, start)
	return all, rate
}

// measureCapacity sets c.capacity. The small requests run as they do during the overload.
func (c *loadedCluster) measureCapacity(ctx context.Context) (string, error) {
	c.saturate(ctx, "warm-up", capacityCallers, warmUp)
	ticksBefore, err := c.ticks()
	if err != nil {
		return "", err
	}
	start := time.Now()
	defer c.small(ctx, c.get, start, start.Add(*duration)).wait()
	defer c.small(ctx, c.put, start, start.Add(*duration)).wait()
	all, rate := c.saturate(ctx, "capacity", capacityCallers, *duration)
	if rate == 0 {
		cause := cmp.Or(all.firstError(failed), all.firstError(refused), all.firstError(abandoned), ctx.Err())
		return "", fmt.Errorf("no request has succeeded: %w", cause)
	}
	c.capacity = rate
	ticksAfter, err := c.ticks()
	cost := float64((ticksAfter-ticksBefore)*tickMilliseconds) / float64(all.count(succeeded))
	return fmt.Sprintf("%.1f capacity/s %.1f cpu-ms/request", c.capacity, cost), err
}

// measureOverload sends requests at a multiple of the capacity, from callers that leave.
func (c *loadedCluster) measureOverload(ctx context.Context) (string, error) {
	termBefore, err := c.term(ctx)
	if err != nil {
		return "", err
	}
	peak := c.watchMemory()
	start := time.Now()
	end := start.Add(*overloadTime)
	load := newCallers(c.targets, c.requests, shortPatience)
	load.arrive(ctx, *factor*c.capacity, start, end)
	getters, putters := c.small(ctx, c.get, start, end), c.small(ctx, c.put, start, end)
	normal := c.awaitNormal(ctx, end)
	all, gets, puts := load.wait(), getters.wait(), putters.wait()
	mib := peak()
	termAfter, err := c.term(ctx)
	if err != nil {
		return "", err
	}

	all.printSeconds(fmt.Sprintf("%s: %.0f calls per second", c.title, *factor*c.capacity), start)
	gets.printErrors(c.title + ": gets")
	puts.printErrors(c.title + ": small puts")
	late := all.percentile(99, lateness)
	behind := 0
	if late > maxLateness {
		behind = 1
		fmt.Fprintf(os.Stderr, "%s: the generator fell behind: it sent 1 %% of the calls over %.0f ms late\n", c.title, late)
	}
	result := fmt.Sprintf("%.1f successes-%%", 100*all.rate(start, end)/c.capacity)
	if *overloadTime > shortPatience {
		// No caller leaves at first, which flatters a node that collapses afterwards.
		result += fmt.Sprintf(" %.1f later-successes-%%", 100*all.rate(start.Add(shortPatience), end)/c.capacity)
	}
	return result + fmt.Sprintf(" %d refused %d abandoned %d failed %d elections"+
		" %.1f get-p99-ms %.1f put-p99-ms %.1f normal-s %d peak-MiB %.0f late-p99-ms %d fell-behind",
		all.count(refused), all.count(abandoned), all.count(failed), termAfter-termBefore,
		gets.percentile(99, latency), puts.percentile(99, latency), normal, mib, late, behind), nil
}

// awaitNormal returns the seconds from end until the first call of a normal series is sent. A time above
// normalLimit is reported as infinite.
func (c *loadedCluster) awaitNormal(ctx context.Context, end time.Time) float64 {
	load := newCallers(c.targets, c.requests, shortPatience)
	defer load.wait()
	fast := make([]atomic.Bool, normalLimit/normalInterval)
	for i := 0; i < len(fast) && ctx.Err() == nil; i++ {
		due := end.Add(time.Duration(i) * normalInterval)
		time.Sleep(time.Until(due))
		load.running.Go(func() { fast[i].Store(latency(load.call(due)) <= normalLatency) })
		first := 0
		for j := range i {
			if !fast[j].Load() {
				first = j + 1
			} else if j+1-first == normalCalls {
				return float64(first) * normalInterval.Seconds()
			}
		}
	}
	return math.Inf(1)
}

// measurePatient lets many callers wait for their responses.
func (c *loadedCluster) measurePatient(ctx context.Context) string {
	peak := c.watchMemory()
	all, rate := c.saturate(ctx, "patient callers", *patients, *patientTime)
	return fmt.Sprintf("%.1f patient-%% %d patient-refused %d patient-failed %d patient-peak-MiB",
		100*rate/c.capacity, all.count(refused), all.count(failed)+all.count(abandoned), peak())
}
