package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"text/tabwriter"
	"time"
)

const (
	// leadTime is how long the bystanders run before the load begins, so that the node has seen what they cost.
	leadTime = time.Second
	// graceTime is how long the load continues after the bystanders have sent their last requests.
	graceTime = time.Second
)

// A scene is a cluster on which one load runs beside the bystanders. All requests go to the node that leads at first.
type scene struct {
	*cluster
	target *node
	// liveErr is errNoLiveQueries if the program lacks live queries, and otherwise nil.
	liveErr error

	// The load runs from start until cutoff, when all callers leave. The bystanders send requests until end.
	start, end, cutoff time.Time

	capacity   float64      // in requests per second, if the load has measured it
	downloaded atomic.Int64 // the bytes that the load has downloaded
	results    atomic.Int64 // the results of live queries that the load has read
}

// A row holds the results of one scene.
type row struct {
	name  string
	load  string           // what the load has achieved, as values and units in the format of Go benchmarks
	cells map[string]calls // the calls of each bystander that has run
}

// measureBystanders measures the rows that -only selects. It also prints them as a table to standard error.
func measureBystanders(ctx context.Context, dir string) error {
	var rows []row
	defer func() { printRows(rows) }()
	for _, d := range disturbances() {
		for i := 0; i < *count && selected(d.name); i++ {
			lines, err := withLimitedCluster(ctx, "kissvdb", composeMemory, "", dir,
				func(ctx context.Context, c *cluster) (string, error) {
					r, err := d.measure(ctx, c)
					if err != nil {
						return "", err
					}
					rows = append(rows, r)
					return r.benchmarkLines(), nil
				})
			if errors.Is(err, errNoLiveQueries) {
				fmt.Fprintf(os.Stderr, "%s is skipped: %v\n", d.name, err)
				break
			}
			if err != nil {
				return fmt.Errorf("%s: %w", d.name, err)
			}
			fmt.Fprint(os.Stdout, lines)
		}
	}
	return nil
}

// measure writes the data, and runs the load beside the bystanders.
func (d disturbance) measure(ctx context.Context, c *cluster) (row, error) {
	leader, err := c.leader(ctx, c.nodes)
	if err != nil {
		return row{}, err
	}
	s := &scene{cluster: c, target: leader, liveErr: checkLiveQueries(ctx, leader)}
	if s.liveErr != nil && !errors.Is(s.liveErr, errNoLiveQueries) {
		return row{}, s.liveErr
	}
	if err := sendEach(leader, bystanderData()...); err != nil {
		return row{}, err
	}
	if err := c.awaitIdle(ctx); err != nil {
		return row{}, err
	}
	begin, err := d.prepare(ctx, s)
	if err != nil {
		return row{}, err
	}
	if err := c.awaitIdle(ctx); err != nil {
		return row{}, err
	}

	present := slices.DeleteFunc(bystanders(), d.omits)
	runtime.GC() // The garbage of the preparation must not be collected during the measurement.
	s.start = time.Now().Add(leadTime)
	s.end = s.start.Add(*loadTime)
	s.cutoff = s.end.Add(graceTime)
	limited, cancel := context.WithDeadline(ctx, s.cutoff)
	defer cancel()
	awaitCells := s.startBystanders(ctx, present)
	time.Sleep(time.Until(s.start))
	peak := c.watchMemory()
	load := s.callers()
	begin(limited, load)
	<-limited.Done()
	mib := peak()
	all := load.wait()
	all.printSeconds(d.name, s.start)
	cells := awaitCells()
	// If the gets were sent late, a part of each latency is due to this process and not to the node.
	late := cells["get"].percentile(99, lateness)
	return row{d.name, fmt.Sprintf("%s %d peak-MiB %.0f late-p99-ms", s.achieved(all), mib, late), cells}, ctx.Err()
}

// callers returns callers that wait for their responses until the cutoff.
func (s *scene) callers(requests ...request) *callers {
	c := newCallers([]*node{s.target}, requests, time.Until(s.cutoff))
	c.cutoff = s.cutoff
	return c
}

// achieved describes the calls of the load in the format of Go benchmarks.
func (s *scene) achieved(all calls) string {
	rate := all.rate(s.start, s.cutoff)
	download := float64(s.downloaded.Load()) / megabyte / s.cutoff.Sub(s.start).Seconds()
	results := float64(s.results.Load()) / s.cutoff.Sub(s.start).Seconds()
	result := fmt.Sprintf("%.2f successes/s %.1f MB/s %.1f results/s %d refused %d failed %d unanswered",
		rate, download, results, all.count(refused), all.count(failed), all.count(abandoned))
	if len(all) == 1 {
		result += fmt.Sprintf(" %.0f call-ms", all.percentile(50, elapsed))
	}
	if s.capacity > 0 {
		result += fmt.Sprintf(" %.2f capacity/s %.0f successes-%%", s.capacity, 100*rate/s.capacity)
	}
	return result
}

// benchmarkLines returns a line for the load, and one for each bystander. A bystander that has not run has no calls.
func (r row) benchmarkLines() string {
	var lines strings.Builder
	fmt.Fprintf(&lines, "BenchmarkBystanders/%s 1 %s\n", r.name, r.load)
	for _, b := range bystanders() {
		cs := r.cells[b.name]
		fmt.Fprintf(&lines, "BenchmarkBystanders/%s/%s 1 %d calls %.1f p99-ms %d failed %d unanswered\n", r.name, b.name,
			len(cs), cs.percentile(99, elapsed), cs.count(failed)+cs.count(refused), cs.count(abandoned))
	}
	return lines.String()
}

// cell returns the text for a bystander in the printed table.
func (r row) cell(name string) string {
	cs := r.cells[name]
	if len(cs) == 0 {
		return "-"
	}
	if name == rowLoopName {
		return fmt.Sprintf("%d/%d cut", len(cs)-cs.count(succeeded), len(cs))
	}
	text := fmt.Sprintf("%.0f", cs.percentile(99, elapsed))
	if cs.count(abandoned) > 0 {
		text = ">" + text
	}
	if n := cs.count(failed) + cs.count(refused); n > 0 {
		text += fmt.Sprintf("!%d", n)
	}
	return text
}

func printRows(rows []row) {
	fmt.Fprintln(os.Stderr, "p99 in ms (>: calls were still waiting at the end; !N: N calls failed; -: does not apply)")
	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	defer table.Flush()
	columns := bystanders()
	for _, b := range columns {
		fmt.Fprint(table, "\t", b.name)
	}
	fmt.Fprintln(table, "\tthe load")
	for _, r := range rows {
		fmt.Fprint(table, r.name)
		for _, b := range columns {
			fmt.Fprint(table, "\t", r.cell(b.name))
		}
		fmt.Fprintln(table, "\t"+r.load)
	}
}
