package vector

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// A collection has one HNSW graph until that graph reaches maxGraph nodes, at which point another graph is
// started. Searches scan new rows until there are enough of them to extend the newest graph. The extension
// is built in the background, on a copy.
const (
	// minGraph is the default number of rows from which a collection gets a graph. With fewer rows, a scan
	// is as fast as a graph search.
	minGraph = 4096
	maxGraph = 1 << 21 // number of nodes at which a new graph is started
	// growth determines when a graph is extended while writes continue: when the unindexed rows reach
	// 1/growth of its nodes.
	growth = 8
	// stepRows is the maximum number of rows that one build adds to a small graph, so that the graph can be
	// used and saved early.
	stepRows = 32768
	// stepBytes limits the size of the quantized vectors that one build adds to a large graph. Until the
	// build ends, they are in memory twice: with their rows and in the new graph.
	stepBytes = 256 << 20
	// A small number of unindexed rows, but at least idleRows, is added to an existing graph in two cases:
	// when the collection has had no writes for idleAfter, and when the rows have waited for maxPostpone.
	idleRows    = 64
	idleAfter   = 2 * time.Second
	maxPostpone = time.Minute
	// An extended graph is saved again when 1/unsavedShare of its nodes are missing from its file. After a
	// restart, the unsaved rows are indexed again.
	unsavedShare = 64
)

// plan describes the next graph build.
type plan struct {
	graph   int         // the position of the resulting graph in index.graphs
	prev    *hnsw.Graph // the graph to extend, or nil to build a new graph
	rows    []uint32    // the rows to add
	covered uint32      // the value of index.covered after the build
	// keepQuantizer prevents retraining the quantizer. Retraining would quantize all vectors of prev again,
	// so keepQuantizer is set if there is no memory for that second copy.
	keepQuantizer bool
}

// nodeBytes is the approximate memory of a graph node, without its quantized vector.
const nodeBytes = 250

// bytes estimates how much memory the build allocates.
func (p *plan) bytes(r *Reader) int64 {
	n := int64(len(p.rows)) * int64(r.stride+nodeBytes)
	if p.prev != nil {
		n += p.prev.Bytes() - p.prev.OffHeapBytes()
	}
	return n
}

// build runs one graph build for each collection that needs it. It reports whether it should be called
// again without waiting for a write.
func (k *maintainer) build() (again bool) {
	for _, c := range k.s.activeCollections() {
		if k.ctx.Err() != nil {
			return false
		}
		if _, wanted := c.maintenance.pending(); wanted || c.maintenance.dropped.Load() {
			continue
		}
		more, err := k.buildNext(c)
		if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, errDropped) {
			k.s.log.Error("cannot build a graph", "collection", c.name, "error", err)
		}
		again = again || more
	}
	return again
}

// buildNext builds the next graph of a collection if one is due. again means that the
// caller should check again without waiting for a write.
func (k *maintainer) buildNext(c *collection) (again bool, err error) {
	c.maintenance.job.Lock()
	defer c.maintenance.job.Unlock()
	d, r := k.current(c)
	p, later := k.plan(c, r)
	if p == nil {
		return later, nil
	}
	ctx, stop := context.WithCancel(k.ctx)
	defer stop()
	c.maintenance.buildStarted(stop)
	c.maintenance.postponed = time.Time{}
	k.s.cfg.Cache.Yield(p.bytes(r))
	if codes := int64(len(p.rows) * r.stride); codes >= stepBytes/16 && codes > k.s.headroom.Load()/8 {
		// The build allocates its quantized vectors outside the Go heap, so it cannot reuse the heap's free
		// memory. Return that memory to the operating system now, because the runtime would do so too late.
		debug.FreeOSMemory()
	}
	start := time.Now()
	g, err := buildGraph(ctx, r, p, k.workers())
	c.maintenance.buildFinished(time.Since(start), err)
	if err != nil {
		return true, fmt.Errorf("build: %w", err)
	}
	d.change(func(old index) index { return old.with(p, g) })
	if r.partlyOnDisk() {
		defer k.addGarbage(p.bytes(r))
	}
	k.s.log.Info("graph built",
		"collection", c.name, "nodes", g.Len(), "added", len(p.rows), "seconds", time.Since(start).Seconds())
	// The graph now has its own quantized copy of the new rows. Wake the maintainer, which frees the copy
	// that is stored with the rows.
	k.wake()
	if d.savedEnough(p, g) {
		return true, nil
	}
	if err := k.save(c, d, p.graph, g); err != nil {
		// The graph can be used anyway, but must be rebuilt after a restart.
		return true, fmt.Errorf("save: %w", err)
	}
	k.s.cfg.OnGraphSaved()
	return true, nil
}

// savedEnough reports whether saving g can be skipped because its file lacks only a few nodes. This is
// allowed only if g is the collection's only graph: the manifest records one count of indexed rows for all
// graphs, so it cannot describe several files of which one is out of date.
func (d *data) savedEnough(p *plan, g *hnsw.Graph) bool {
	return p.prev != nil && p.graph == 0 && g.Len() < maxGraph && d.saved > 0 && g.Len()-d.saved < g.Len()/unsavedShare
}

func buildGraph(ctx context.Context, r *Reader, p *plan, workers int) (*hnsw.Graph, error) {
	threads := newWorkers(workers)
	defer threads.stop()
	params := hnsw.Params{Dim: r.dim, Metric: r.codeMetric()}
	return hnsw.Build(ctx, params, p.prev, p.rows, r, hnsw.Workers{
		Count: workers, Run: threads.run, Throttle: threads.throttle, KeepQuantizer: p.keepQuantizer,
	})
}

// codeMetric returns the sq8.Metric that corresponds to the collection's metric.
func (r *Reader) codeMetric() sq8.Metric {
	switch r.metric {
	case record.Cosine:
		return sq8.Cosine
	case record.Euclidean:
		return sq8.Euclidean
	}
	return sq8.Dot
}

// with returns a copy of x that contains the newly built graph g. p describes the build, and determines
// whether g replaces an existing graph or is appended.
func (x index) with(p *plan, g *hnsw.Graph) index {
	x.graphs = slices.Clone(x.graphs)
	if p.graph == len(x.graphs) {
		x.graphs = append(x.graphs, g)
	} else {
		x.graphs[p.graph] = g
	}
	x.covered = max(x.covered, p.covered)
	x.quantizer = g.Quantizer()
	return x
}

// plan returns the next graph build for c, or nil if none is due. In that case, the second result reports
// whether a build can become due just by waiting, without further writes.
func (k *maintainer) plan(c *collection, r *Reader) (p *plan, later bool) {
	if r.rows == 0 || c.data.Load().index.Load().covered > r.rows {
		return nil, false
	}
	if p := k.planRebuild(r); p != nil {
		return p, false
	}
	return k.planGrowth(c, r)
}

// planGrowth plans a build for the unindexed rows.
func (k *maintainer) planGrowth(c *collection, r *Reader) (p *plan, later bool) {
	p = &plan{graph: len(r.index.graphs)}
	nodes := 0
	if p.prev = r.index.growing(); p.prev != nil {
		p.graph--
		nodes, p.keepQuantizer = p.prev.Len(), p.prev.Bytes() > max(k.s.headroom.Load(), stepBytes)
	}
	limit := max(min(nodes, stepBytes/r.stride), stepRows)
	for row := r.index.covered; row < r.rows && len(p.rows) < limit; row++ {
		if r.indexable(row) {
			p.rows = append(p.rows, row)
		}
		p.covered = row + 1
	}
	switch n := len(p.rows); {
	case n >= max(k.s.cfg.MinGraphRows, nodes/growth):
		return p, false
	case nodes > 0 && n >= idleRows:
		// Adding so few rows is worthwhile only after the writes have stopped, or after a long wait.
		if c.maintenance.idle() || c.maintenance.overdue() {
			return p, false
		}
		return nil, true
	}
	c.maintenance.postponed = time.Time{}
	return nil, false
}

// growing returns the graph to which new rows are added, or nil if a new graph must be started.
func (x *index) growing() *hnsw.Graph {
	if n := len(x.graphs); n > 0 && x.graphs[n-1].Len() < maxGraph {
		return x.graphs[n-1]
	}
	return nil
}

// indexable reports whether row belongs in a graph: it must be alive, and its norm must be within the range
// for float32 arithmetic (see table.float64Only).
func (r *Reader) indexable(row uint32) bool {
	scale := r.Scale(row)
	return scale == scale && r.alive(row)
}
