package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

// longestFault is how long faults may prevent all writes.
const longestFault = 30 * time.Second

// plan holds the settings of one chaos test: the cluster, the clients, the faults and the duration.
type plan struct {
	Seed     uint64
	Duration time.Duration
	Progress time.Duration // how soon writes must resume after a fault
	Majority time.Duration // how soon a bare majority must write, beyond the time to catch up
	Liveness bool          // whether the run has liveness phases
	Exports  bool          // whether a client reads row streams slowly
	Nodes    int
	Clients  int
	Faults   []fault
	Overlap  int // the maximum number of concurrent faults
	Platform platform
	Tuning   tuning
	Workload workload
	Provider *embeddingtest.Provider // nil unless the run embeds documents
	Dir      string                  // the directory for data and logs, which is kept after a failure
	Out      io.Writer
}

// run is one execution of a plan: a cluster, its clients, and the faults injected into it.
type run struct {
	plan
	cluster *cluster
	history *check.History
	random  *rand.Rand // the random source that chooses the faults
	report  report
	stopped time.Duration // when the clients were told to stop
	lastID  int           // the last client id assigned
	live    liveAccounts

	mu   sync.Mutex
	errs []error
}

// maxErrors is the number of errors that a run keeps. Later errors are usually consequences of the first.
const maxErrors = 10

func (r *run) fail(err error) {
	if err == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.errs) == maxErrors {
		return
	}
	r.errs = append(r.errs, err)
	fmt.Fprintf(r.Out, "%8s  FAIL  %v\n", r.history.Now().Round(time.Millisecond), err)
}

// logf adds a line to the schedule that the run prints.
func (r *run) logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.Out, "%8s  %s\n", r.history.Now().Round(time.Millisecond), fmt.Sprintf(format, args...))
}

func (r *run) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.errs) > 0
}

// execute runs a plan and checks the results.
func (r *run) execute(p plan) (*report, error) {
	r.plan, r.history, r.random = p, check.NewHistory(), rand.New(rand.NewPCG(p.Seed, 0))
	r.report.Faults = map[string]int{}
	var err error
	if r.cluster, err = bootstrap(p.Platform, p.Tuning, p.Dir, p.Nodes); err != nil {
		return nil, err
	}
	// Close the cluster on early returns too.
	defer func() { _ = r.cluster.close(r.failed()) }()
	r.cluster.history = r.history
	if err := r.prepare(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var working, watching sync.WaitGroup
	if err := r.startClients(ctx, &working); err != nil {
		return nil, err
	}
	readers, err := r.readers()
	if err != nil {
		return nil, err
	}
	watch, unwatch := context.WithCancel(context.Background())
	defer unwatch()
	for _, reader := range readers {
		watching.Go(func() { r.fail(reader.run(watch)) })
	}
	follower := r.nextID()
	watching.Go(func() { r.fail(r.followAccounts(watch, follower)) })
	r.watchStaleness(ctx, &working)
	r.injectFaults(stop)
	stop()
	working.Wait()
	if !r.failed() {
		r.fail(r.drainQueue(r.nextID()))
		r.fail(r.finishEmbedding())
	}
	var stream string
	if err = r.cluster.exited(); err == nil {
		stream, err = r.compare()
	}
	r.fail(err)
	if !r.failed() {
		for _, reader := range readers {
			r.fail(reader.check(r.cluster.epochs, stream))
		}
	}
	unwatch()
	watching.Wait()
	r.report.Took = r.history.Now()
	r.checkHistory(stream)
	// Close the cluster first, because its disks are mounted in the directory that finish may remove.
	r.fail(r.cluster.close(r.failed()))
	return &r.report, r.finish()
}

func (r *run) nextID() int {
	r.lastID++
	return r.lastID
}

// startClients starts the clients, which work until ctx ends.
func (r *run) startClients(ctx context.Context, working *sync.WaitGroup) error {
	apis, err := r.clients()
	if err != nil {
		return err
	}
	merchants, err := r.merchants()
	if err != nil {
		return err
	}
	for _, m := range merchants {
		working.Go(func() { r.fail(m.trade(ctx)) })
	}
	for _, api := range apis {
		w := r.cluster.newWorker(r.nextID(), r.Seed, r.Workload)
		w.api = api
		working.Go(func() { r.fail(w.run(ctx)) })
	}
	for group, first := range []int{0, 0, 2} {
		id := r.nextID()
		working.Go(func() { r.fail(r.view(ctx, id, group, first)) })
	}
	for _, role := range r.Workload.roles() {
		id := r.nextID()
		working.Go(func() { r.fail(r.coordinate(ctx, id, role)) })
	}
	churner := r.cluster.newWorker(r.nextID(), r.Seed, r.Workload)
	working.Go(func() { r.fail(churner.churnTables(ctx)) })
	r.startLibrarians(ctx, working)
	if r.Exports {
		random := rand.New(rand.NewPCG(r.Seed, uint64(r.nextID())))
		working.Go(func() { r.fail(r.cluster.exportSteadily(ctx, random)) })
	}
	if r.Workload.LargeRows {
		w := r.cluster.newWorker(r.nextID(), r.Seed, r.Workload)
		working.Go(func() { r.fail(w.storeLargeRows(ctx)) })
	}
	return errors.Join(r.startCalls(ctx, working), r.startGuests(ctx, working))
}

// prepare creates the SQL tables and the vector collection that the clients use.
func (r *run) prepare() error {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	c, err := r.client(apiKey)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.ExecAll(ctx, tables(r.Workload.BulkRows)...); err != nil {
		return err
	}
	return c.Vectors(points).Create(ctx, 4, client.Cosine)
}

// client returns a Go client for the whole cluster. It can be created while the nodes are down.
func (r *run) client(key string) (*client.Client, error) {
	var urls []string
	for _, p := range r.cluster.nodes {
		urls = append(urls, p.URL)
	}
	return client.Open(client.Config{Endpoints: urls, APIKey: key, WaitForNodes: true, HTTP: r.cluster.httpClient()})
}

// clients returns a clientAPI for each worker, alternating between plain HTTP and the Go client.
func (r *run) clients() ([]clientAPI, error) {
	var apis []clientAPI
	for i := range r.Clients {
		if i%2 == 0 {
			apis = append(apis, &httpClient{nodes: r.cluster.nodes, next: i})
			continue
		}
		c, err := r.client(apiKey)
		if err != nil {
			return nil, err
		}
		apis = append(apis, goClient{c.Session(prepared)})
	}
	return apis, nil
}

// injectFaults alternates between rounds of faults and liveness phases until the time is over or a check fails.
func (r *run) injectFaults(stop func()) {
	r.fail(each(r.cluster.nodes, (*member).waitClockSaved))
	end := time.Now().Add(r.Duration)
	for time.Now().Before(end) && !r.failed() {
		r.injectRounds(min(time.Until(end), livenessPeriod))
		if r.Liveness && !r.failed() {
			r.fail(r.checkLiveness())
		}
	}
	stop()
	r.stopped = r.history.Now()
	if !r.failed() {
		r.fail(r.cluster.waitReady())
	}
	if !r.failed() && r.report.Faults["rush"] > 0 {
		r.fail(each(r.cluster.nodes, (*member).checkServing))
	}
}

// injectRounds injects rounds of overlapping faults for the duration d, or until a check fails.
func (r *run) injectRounds(d time.Duration) {
	end := time.Now().Add(d)
	for len(r.Faults) > 0 && time.Now().Before(end) && !r.failed() {
		round := r.nextRound()
		exclusive := round[0].exclusive
		if exclusive {
			r.fail(r.cluster.waitReady())
		}
		victims := slices.Clone(r.cluster.nodes)
		r.random.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
		if r.random.IntN(2) == 0 {
			i := max(0, slices.Index(victims, r.cluster.leader()))
			victims[0], victims[i] = victims[i], victims[0]
		}
		var active sync.WaitGroup
		for i, f := range round {
			active.Go(r.inject(f, victims[i%len(victims)], i > 0))
		}
		active.Wait()
		healed := time.Now()
		r.fail(r.cluster.waitWrite(r.Progress, healed))
		r.report.Progress = max(r.report.Progress, time.Since(healed))
		if r.random.IntN(3) == 0 || exclusive {
			r.fail(r.cluster.waitReady())
			r.report.Recovery = max(r.report.Recovery, time.Since(healed))
		}
	}
}

// nextRound picks a set of faults to inject concurrently. Two of them can hit the same node only if one is
// benign, meaning that it only causes delays.
func (r *run) nextRound() []fault {
	round := []fault{choose(r.random, r.Faults...)}
	if round[0].alone {
		return round
	}
	for range r.Overlap - 1 {
		f := choose(r.random, r.Faults...)
		if f.benign || !f.exclusive && !round[0].exclusive && len(round) < r.Nodes {
			round = append(round, f)
		}
	}
	return round
}

// inject returns a function that injects a fault and heals it. If staggered, it waits a moment first.
func (r *run) inject(f fault, victim *member, staggered bool) func() {
	r.report.Faults[f.name]++
	random := rand.New(rand.NewPCG(r.random.Uint64(), 0))
	return func() {
		if staggered {
			time.Sleep(time.Duration(random.IntN(1+choose(random, 0, 20, 500))) * time.Millisecond)
		}
		r.logf("%s %v", f.name, victim)
		if err := f.inject(r.cluster, victim, random); err != nil {
			r.fail(fmt.Errorf("%s %s: %w", f.name, victim.config.ID, err))
		}
	}
}
