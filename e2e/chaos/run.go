package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e"
	"github.com/kissvdb/kissvdb/e2e/check"
)

// longestFault is how long writes may be impossible while faults are there.
const longestFault = 10 * time.Second

// plan says what one run does.
type plan struct {
	Seed     uint64
	Duration time.Duration
	Progress time.Duration // within which writes must go on after a fault
	Nodes    int
	Clients  int
	Faults   []fault
	Dir      string // data, logs, and what is left of a run that failed
	Out      io.Writer
}

// run is one run: a cluster, its clients, and what happens to them.
type run struct {
	plan
	cluster *cluster
	history *check.History
	random  *rand.Rand // of the faults
	report  report

	mu   sync.Mutex
	errs []error
}

func (r *run) fail(err error) {
	if err == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errs = append(r.errs, err)
	fmt.Fprintf(r.Out, "%8s  FAIL  %v\n", r.history.Now().Round(time.Millisecond), err)
}

func (r *run) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.errs) > 0
}

// execute runs a plan and checks the results.
func execute(p plan) (*report, error) {
	r := &run{plan: p, history: check.NewHistory(), random: rand.New(rand.NewPCG(p.Seed, 0))}
	r.report.Faults = map[string]int{}
	var err error
	if r.cluster, err = found(p.Dir, p.Nodes); err != nil {
		return nil, err
	}
	defer func() { _ = r.cluster.close(r.failed()) }() // on an early way out
	r.cluster.history = r.history
	if err := r.prepare(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var working, watching sync.WaitGroup
	doors, err := r.clients()
	if err != nil {
		return nil, err
	}
	for i, d := range doors {
		w := &worker{
			id: i + 1, api: d, history: r.history, random: rand.New(rand.NewPCG(p.Seed, uint64(i+1))),
			patience: 15 * time.Second,
		}
		working.Go(func() { r.fail(w.run(ctx)) })
	}
	for group := range 2 {
		working.Go(func() { r.fail(r.view(ctx, len(doors)+1+group, group)) })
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
	r.injectFaults(stop)
	stop()
	working.Wait()
	var stream string
	if r.cluster.ended() == nil {
		stream, err = r.compare()
		r.fail(err)
	}
	if !r.failed() {
		for _, reader := range readers {
			r.fail(reader.check(r.cluster.epochs, stream))
		}
	}
	unwatch()
	watching.Wait()
	r.checkHistory(stream)
	r.fail(r.cluster.close(r.failed())) // its disks are in the folder that may be removed
	return &r.report, r.finish()
}

// prepare makes what the clients write to.
func (r *run) prepare() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := r.client(apiKey)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.ExecAll(ctx, tables()...); err != nil {
		return err
	}
	return c.Vectors(points).Create(ctx, 4, client.Cosine)
}

// client returns a Go client of all nodes, which may be down.
func (r *run) client(key string) (*client.Client, error) {
	var urls []string
	for _, p := range r.cluster.nodes {
		urls = append(urls, p.URL)
	}
	return client.Open(client.Config{Endpoints: urls, APIKey: key, WaitForNodes: true})
}

// clients returns one way into the cluster for each client: every other one is
// the Go client.
func (r *run) clients() ([]clientAPI, error) {
	var doors []clientAPI
	for i := range r.Clients {
		if i%2 == 0 {
			doors = append(doors, &httpClient{nodes: r.cluster.nodes, next: i})
			continue
		}
		c, err := r.client(apiKey)
		if err != nil {
			return nil, err
		}
		doors = append(doors, goClient{c.Session(prepared)})
	}
	return doors, nil
}

// injectFaults injects one fault after the other, or two at a time, until the time is
// over or there is an error.
func (r *run) injectFaults(stop func()) {
	end := time.Now().Add(r.Duration)
	for time.Now().Before(end) && !r.failed() {
		first := r.random.IntN(len(r.cluster.nodes))
		if leader := r.cluster.leader(); leader != nil && r.random.IntN(2) == 0 {
			first = slices.Index(r.cluster.nodes, leader)
		}
		one, other := r.Faults[r.random.IntN(len(r.Faults))], r.Faults[r.random.IntN(len(r.Faults))]
		if one.alone {
			r.fail(r.cluster.waitReady())
		}
		var striking sync.WaitGroup
		striking.Go(r.strike(one, r.cluster.nodes[first]))
		if second := (first + 1) % len(r.cluster.nodes); second != first && !one.alone && !other.alone && r.random.IntN(2) == 0 {
			striking.Go(r.strike(other, r.cluster.nodes[second]))
		}
		striking.Wait()
		healed := time.Now()
		r.fail(r.progress(healed))
		if one.alone || r.random.IntN(2) == 0 {
			r.fail(r.cluster.waitReady())
			r.report.Whole = max(r.report.Whole, time.Since(healed))
		}
	}
	stop()
	if !r.failed() {
		r.fail(r.cluster.waitReady())
	}
}

// strike returns a function that lets a fault come and go.
func (r *run) strike(f fault, victim *process) func() {
	r.report.Faults[f.name]++
	random := rand.New(rand.NewPCG(r.random.Uint64(), 0))
	fmt.Fprintf(r.Out, "%8s  %s %s\n", r.history.Now().Round(time.Millisecond), f.name, victim.config.ID)
	return func() {
		if err := f.strike(r.cluster, victim, random); err != nil {
			r.fail(fmt.Errorf("%s %s: %w", f.name, victim.config.ID, err))
		}
	}
}

// progress waits until writes succeed again.
func (r *run) progress(since time.Time) error {
	err := eventually(r.Progress, "writes to go on", func(context.Context) error {
		ops := r.history.Ops()
		for i := len(ops) - 1; i >= 0 && r.history.Began.Add(ops[i].Call).After(since); i-- {
			if ops[i].Read == nil && ops[i].Outcome == check.Done {
				return nil
			}
		}
		return errors.Join(r.cluster.ended(), errors.New("none was sent and acknowledged since the fault was over"))
	})
	r.report.Progress = max(r.report.Progress, time.Since(since))
	return err
}

// compare verifies that all nodes have the same data, and returns the stream.
func (r *run) compare() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	nodes := map[string]*e2e.Client{}
	for _, p := range r.cluster.nodes {
		nodes[p.config.ID] = p.Client
	}
	stream, err := e2e.Compare(ctx, nodes)
	if err != nil {
		return stream, err
	}
	view, err := r.cluster.nodes[0].Cluster(ctx)
	if err != nil {
		return stream, err
	}
	r.report.Terms = view.Term
	ops, _, err := r.joined(stream)
	return stream, errors.Join(err, r.compareRows(ctx, ops), r.measureLogs())
}

// measureLogs holds the log of every node against its bound. Files may go while
// they are looked at.
func (r *run) measureLogs() error {
	for _, p := range r.cluster.nodes {
		err := eventually(patience, "the log of "+p.config.ID+" to be within its bound", func(context.Context) error {
			files, err := filepath.Glob(filepath.Join(p.config.Dir, "raft", "log", "*.wal"))
			var bytes int64
			for _, file := range files {
				if info, err := os.Stat(file); err == nil {
					bytes += info.Size()
				}
			}
			if err == nil && (bytes == 0 || bytes > logBytes) {
				err = fmt.Errorf("it has %d bytes, %d are allowed", bytes, logBytes)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// compareRows compares the tables of all nodes, and their rows with what the
// clients wrote.
func (r *run) compareRows(ctx context.Context, ops []check.Op) error {
	var values []string
	for from := 0; ; {
		var page string
		for _, p := range r.cluster.nodes {
			var out struct{ Rows json.RawMessage }
			body := map[string]any{"sql": "SELECT rowid, * FROM audit WHERE rowid > ? ORDER BY rowid LIMIT 5000", "params": []int{from}}
			if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/query?consistency=linearizable", body, &out); err != nil {
				return fmt.Errorf("the rows of %s: %w", p.config.ID, err)
			}
			if page != "" && page != string(out.Rows) {
				return fmt.Errorf("the rows of %s after %d are others than those of %s", p.config.ID, from, r.cluster.nodes[0].config.ID)
			}
			page = string(out.Rows)
		}
		var rows []struct {
			RowID int
			T     string
		}
		if err := json.Unmarshal([]byte(page), &rows); err != nil {
			return err
		}
		if len(rows) == 0 {
			r.report.Verdicts = append(r.report.Verdicts, check.Rows(ops, values))
			return nil
		}
		for _, row := range rows {
			values = append(values, row.T)
		}
		from = rows[len(rows)-1].RowID
	}
}

// checkHistory compares what the clients saw with the stream.
func (r *run) checkHistory(stream string) {
	r.report.count(r.history.Ops())
	if r.report.Gap > longestFault+r.Progress+r.cluster.refounds {
		r.fail(fmt.Errorf("no write was acknowledged for %s", r.report.Gap))
	}
	ops, events, err := r.joined(stream)
	if err != nil {
		r.fail(err)
		return
	}
	r.report.Events = len(events)
	if len(events) > 0 {
		r.report.Verdicts = append(r.report.Verdicts, check.Check(r.history.Began, ops, events)...)
	}
	for _, v := range r.report.Verdicts {
		if v.Violated > 0 {
			r.errs = append(r.errs, errors.New(v.Name))
		}
	}
	if err := os.WriteFile(filepath.Join(r.Dir, "stream"), []byte(stream), 0o600); err != nil {
		r.fail(err)
	}
}

// finish writes the history if there was an error, and removes the files otherwise.
func (r *run) finish() error {
	if len(r.errs) == 0 {
		return os.RemoveAll(r.Dir)
	}
	history, err := json.Marshal(r.history.Ops())
	if err == nil {
		err = os.WriteFile(filepath.Join(r.Dir, "history.json"), history, 0o600)
	}
	return errors.Join(append(r.errs, err, fmt.Errorf("the history, the stream, the logs and the data are in %s", r.Dir))...)
}
