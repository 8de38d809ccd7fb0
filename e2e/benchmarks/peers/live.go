package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"time"
)

const (
	liveTable versionTable = "subscribed"
	// queryRate is the number of ordinary queries per second. It has no factor in common with the rates of writes, so that
	// the queries fall evenly between the writes.
	queryRate = 47
	// openingBatch is the number of subscriptions that are opened at the same time.
	openingBatch = 20
)

// A liveLoad describes the subscriptions and the writes of a trial.
type liveLoad struct {
	name      string
	viewers   int
	writeRate int
	// queries returns a function that gives the body of each subscription on the node.
	queries func(*node) (func(i int) string, error)
	// write returns the i-th write. If it is nil, every write goes to liveTable and changes all results.
	write func(i int) liveWrite
	// senders returns who opens the i-th subscription. If it is nil, the node needs no credential.
	senders func(i int) header
}

// A liveWrite is the body of a write, and the range of subscriptions whose results it changes.
type liveWrite struct {
	body        string
	from, until int
}

func (l liveLoad) writeAt(i int) liveWrite {
	if l.write == nil {
		return liveWrite{liveTable.increment(), 0, l.viewers}
	}
	return l.write(i)
}

// measureLive measures growing numbers of different live queries.
func measureLive(ctx context.Context, dir string) error {
	var loads []liveLoad
	for _, n := range []int{100, 1000, 10_000} {
		loads = append(loads, liveLoad{
			name: fmt.Sprint(n, "-subscriptions"), viewers: n, writeRate: liveWriteRate, queries: differentJoins,
		})
	}
	return runLiveTrials(ctx, dir, "Live", loads)
}

// runLiveTrials runs the loads that -only selects, each on a new node. With -release, the two programs take turns.
func runLiveTrials(ctx context.Context, dir, benchmark string, loads []liveLoad) error {
	for range *count {
		for _, load := range loads {
			if !selected(load.name) {
				continue
			}
			for _, p := range []struct{ path, name string }{{*program, load.name}, {*release, load.name + "/release"}} {
				if p.path == "" {
					continue
				}
				result, err := runLiveTrial(ctx, p.path, dir, load)
				if err != nil {
					return fmt.Errorf("%s: %w", p.name, err)
				}
				fmt.Fprintf(os.Stdout, "Benchmark%s/%s 1 %s\n", benchmark, p.name, result)
			}
		}
	}
	return nil
}

// A liveTrial is a single node with subscriptions.
type liveTrial struct {
	cluster
	load          liveLoad
	target        *node
	subscriptions []*subscription
}

func runLiveTrial(ctx context.Context, program, parent string, load liveLoad) (string, error) {
	return onNewNode(ctx, program, parent, load.senders != nil, func(n *node) (string, error) {
		limited, cancel := context.WithTimeout(ctx, *duration+*loadTime+2*longPatience)
		defer cancel()
		t := &liveTrial{cluster: cluster{nodes: []*node{n}}, load: load, target: n}
		return t.measure(limited)
	})
}

// onNewNode calls measure with a single node that has liveTable and the table of createTable. If public is set, the
// node has publicSettings and their statements.
func onNewNode(ctx context.Context, program, parent string, public bool, measure func(*node) (string, error)) (string, error) {
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	address := freeAddresses(1)[0]
	_, port, _ := net.SplitHostPort(address)
	n := &node{address: address, args: []string{program, "serve", "--data-dir", dir, "--port", port, "--sqlite-enabled"}}
	setup := append(createTable(), liveTable.create())
	if public {
		n.env, n.sender = publicSettings(), bearer(apiKey)
		setup = append(setup, createStatements()...)
	}
	defer n.stop()
	if err := n.start(); err != nil {
		return "", err
	}
	if err := retry(ctx, func() error { return sendEach(n, newRequest("PUT", "/v1/state/probe", `{"value":1}`)) }); err != nil {
		return "", err
	}
	if err := checkLiveQueries(ctx, n); err != nil {
		return "", err
	}
	if err := sendEach(n, setup...); err != nil {
		return "", err
	}
	return measure(n)
}

// measure returns values and units in the format of Go benchmarks.
func (t *liveTrial) measure(ctx context.Context) (string, error) {
	query, err := t.load.queries(t.target)
	if err != nil {
		return "", err
	}
	alone, err := t.runPhase(ctx, *duration)
	if err != nil {
		return "", err
	}
	if err := t.open(ctx, t.load.viewers, query); err != nil {
		return "", err
	}
	openedBytes, err := t.idleBytes(ctx)
	if err != nil {
		return "", err
	}
	firstRuns, err := t.countRuns(ctx)
	if err != nil {
		return "", err
	}
	beside, err := t.runPhase(ctx, *loadTime)
	if err != nil {
		return "", err
	}
	allRuns, err := t.countRuns(ctx)
	if err != nil {
		return "", err
	}
	runsPerWrite := (allRuns - firstRuns) / float64(writesIn(warmUp+*loadTime, t.load.writeRate))
	kiBEach := func(bytes int) float64 { return float64(bytes-alone.idleBytes) / 1024 / float64(t.load.viewers) }
	usual, slowed := alone.queries.percentile(50, latency), beside.queries.percentile(50, latency)
	return fmt.Sprintf("%.1f p50-ms %.1f p99-ms %.0f results/s %.2f node-cores %.2f generator-cores"+
		" %.3f alone-p50-ms %.3f query-p50-ms %.2f query-ratio %.2f query-p99-ms %.1f opened-KiB %.1f used-KiB"+
		" %.3f alone-write-p50-ms %.3f write-p50-ms %.2f runs/write",
		percentileOf(beside.delays, 50), percentileOf(beside.delays, 99), float64(beside.results)/loadTime.Seconds(),
		beside.nodeCores, beside.generatorCores, usual, slowed, slowed/usual, beside.queries.percentile(99, latency),
		kiBEach(openedBytes), kiBEach(beside.idleBytes),
		alone.writes.percentile(50, latency), beside.writes.percentile(50, latency), runsPerWrite), nil
}

// countRuns returns how often the node has run live queries.
func (t *liveTrial) countRuns(ctx context.Context) (runs float64, err error) {
	r, err := http.NewRequestWithContext(ctx, "GET", t.target.url()+"/v1/metrics", nil)
	if err != nil {
		return 0, err
	}
	if sender := t.target.sender; sender != (header{}) {
		r.Header.Set(sender.name, sender.value)
	}
	_, err = transfer(overHTTP1(), r, func(body io.Reader) error {
		metrics, err := io.ReadAll(body)
		if err != nil {
			return err
		}
		_, value, _ := strings.Cut(string(metrics), "\nkissvdb_sql_live_runs_total ")
		_, err = fmt.Sscan(value, &runs)
		return err
	})
	return runs, err
}

// open starts n subscriptions, and waits for their first results.
func (t *liveTrial) open(ctx context.Context, n int, query func(i int) string) error {
	for first := 0; first < n; first += openingBatch {
		batch := series(min(openingBatch, n-first), func(i int) *subscription {
			return newSubscription(ctx, t.targetOf(first+i), query(first+i))
		})
		for _, s := range batch {
			if err := s.await(versionWrite{}).err; err != nil {
				return fmt.Errorf("after %d subscriptions: %w", first, err)
			}
		}
		t.subscriptions = append(t.subscriptions, batch...)
	}
	return nil
}

// targetOf returns the node as the i-th subscription addresses it.
func (t *liveTrial) targetOf(i int) *node {
	if t.load.senders == nil {
		return t.target
	}
	return t.target.as(t.load.senders(i))
}

func (t *liveTrial) idleBytes(ctx context.Context) (int, error) {
	if err := t.awaitIdle(ctx); err != nil {
		return 0, err
	}
	return t.target.residentBytes()
}

// changedBy returns the open subscriptions whose results w changes.
func (t *liveTrial) changedBy(w liveWrite) []*subscription {
	if len(t.subscriptions) == 0 {
		return nil
	}
	return t.subscriptions[w.from:w.until]
}

// A livePhase holds the figures of a period of writes and ordinary queries.
type livePhase struct {
	queries calls
	writes  calls
	delays  []float64 // the milliseconds from each write to its result, for each subscription that it changes
	results int

	nodeCores, generatorCores float64
	idleBytes                 int // the resident memory after the last result
}

// runPhase sends writes and ordinary queries for the time d after a warm-up. It returns an error unless every request
// succeeds and every write reaches every subscription that it changes.
func (t *liveTrial) runPhase(ctx context.Context, d time.Duration) (p livePhase, err error) {
	runtime.GC() // The garbage of the preparation must not be collected during the measurement.
	began := time.Now()
	start := began.Add(warmUp)
	end := start.Add(d)
	readers := newCallers(t.nodes, []request{newRequest("POST", "/v1/sql/query", liveTable.join(0))}, timeout)
	readers.arrive(ctx, queryRate, began, end)
	var nodeErr, generatorErr error
	readers.running.Go(func() { p.nodeCores, nodeErr = busyCores(t.target.cmd.Process.Pid, start, end) })
	readers.running.Go(func() { p.generatorCores, generatorErr = busyCores(os.Getpid(), start, end) })
	body := func(i int) string { return t.load.writeAt(i).body }
	writes := writeSteadily(ctx, t.target, body, t.load.writeRate, began, end)
	p.queries = readers.wait().sentSince(start)

	err = cmp.Or(nodeErr, generatorErr)
	for _, query := range p.queries {
		err = cmp.Or(err, query.err)
	}
	for i := writesIn(warmUp, t.load.writeRate); i < len(writes); i++ {
		w := writes[i]
		err = cmp.Or(err, w.err)
		p.writes = append(p.writes, w.call)
		for _, s := range t.changedBy(t.load.writeAt(i)) {
			delivery := s.await(w)
			err = cmp.Or(err, delivery.err)
			p.delays = append(p.delays, elapsed(delivery))
		}
	}
	if err != nil {
		return p, err
	}
	for _, s := range t.subscriptions {
		p.results += s.resultsIn(start, end)
	}
	p.idleBytes, err = t.idleBytes(ctx)
	return p, err
}
