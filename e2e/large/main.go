// Command large measures a node whose vectors do not fit into its memory: how much
// memory it uses while it loads them, builds the index, takes snapshots,
// restarts and replaces a third of them, and the speed and recall of its searches. With --sql, it
// indexes, rebuilds, backs up and copies a large table instead, and compares with sqlite3.
//
//	docker build -t kissvdb .
//	go run ./e2e/large --rows 1000000 --memory 3g
//	go run ./e2e/large --sql --rows 50000000 --memory 1g
//
// The node runs in a container limited by --memory. Its data is deleted at the end. Further
// arguments are options of docker run, such as --cpus 2.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

// plan holds the settings of a measurement.
type plan struct {
	image, memory    string
	port             int
	rows, dim        int
	loaders, k       int
	queries, clients int
	duration         time.Duration
	options          []string // extra options for docker run
}

func main() {
	p := plan{k: 10}
	flag.StringVar(&p.image, "image", "kissvdb", "image of the node")
	flag.StringVar(&p.memory, "memory", "3g", "its memory, as docker run takes it")
	flag.IntVar(&p.port, "port", 9941, "its port on this machine")
	flag.IntVar(&p.rows, "rows", 1_000_000, "number of vectors, or of rows")
	flag.IntVar(&p.dim, "dim", 1536, "their dimension")
	flag.IntVar(&p.loaders, "loaders", 2, "connections that write them")
	flag.IntVar(&p.queries, "queries", 100, "different searches, whose recall is measured")
	flag.IntVar(&p.clients, "clients", 4, "connections that search")
	flag.DurationVar(&p.duration, "duration", 20*time.Second, "how long to search")
	sql := flag.Bool("sql", false, "measure a table instead of vectors")
	flag.Parse()
	p.options = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	run := p.run
	if *sql {
		run = p.runSQL
	}
	if err := run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run measures a large vector collection, and writes a line to out for each step.
func (p *plan) run(ctx context.Context, out io.Writer) (err error) {
	n, err := startNode(ctx, p)
	if err != nil {
		return err
	}
	defer func() {
		if removeErr := n.remove(); err == nil {
			err = removeErr
		}
	}()
	c, err := client.Open(client.Config{Endpoints: []string{n.url}, RetryFor: 10 * time.Minute})
	if err != nil {
		return err
	}
	defer c.Close()
	vectors := c.Vectors("large")
	if err := vectors.Create(ctx, p.dim, client.Cosine); err != nil {
		return err
	}
	for _, step := range p.steps(ctx, n, vectors) {
		n.peak.Store(0)
		start, used := time.Now(), n.cpuTime()
		result, err := step.do()
		if err != nil {
			return fmt.Errorf("%s: %w", step.name, n.withLog(err))
		}
		if step.name == "restart" {
			used = 0
		}
		fmt.Fprintf(out, "%-8s %7.1f s, %6.1f s of processor time, memory %5d MiB, at most %5d MiB, disk %6d MiB  %s\n",
			step.name, time.Since(start).Seconds(), (n.cpuTime() - used).Seconds(),
			n.memory()>>20, n.peak.Load()>>20, n.disk()>>20, result)
	}
	return nil
}

// vectorStep is a part of a run. Its function returns a description of the result.
type vectorStep struct {
	name string
	do   func() (string, error)
}

// steps returns the steps of the measurement, which loads the vectors and later replaces some of them.
// After both the load and the replacement, searches are measured before and after a restart.
func (p *plan) steps(ctx context.Context, n *node, vectors client.Vectors) []vectorStep {
	set := newSet(p.dim, p.queries, p.k)
	load := []vectorStep{{"load", func() (string, error) { return p.load(ctx, vectors, set, p.rows) }}}
	// Overwrite the vectors with identical values, so that the expected search results stay the same.
	replace := []vectorStep{{"replace", func() (string, error) {
		return p.load(ctx, vectors, newSet(p.dim, p.queries, p.k), p.rows*35/100)
	}}}
	restart := []vectorStep{
		{"restart", func() (string, error) { return "", n.restart(ctx) }},
		{"uncache", func() (string, error) { return "", n.uncache() }},
	}
	search := []vectorStep{
		{"index", func() (string, error) { return waitIndexed(ctx, vectors) }},
		// During the warm-up, the node saves its index, takes a snapshot and fills the page cache.
		{"warm up", func() (string, error) { return p.search(ctx, n, vectors, set, 3*p.duration) }},
		{"search", func() (string, error) { return p.search(ctx, n, vectors, set, p.duration) }},
	}
	return slices.Concat(load, search, restart, search, replace, search, restart, search)
}
