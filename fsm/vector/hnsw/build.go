package hnsw

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// Params are the parameters of a graph. An extended graph keeps those of the old one.
type Params struct {
	Dim            int // of the vectors
	Metric         sq8.Metric
	M              int // links of a node per layer, twice as many in the lowest layer; 0 = 16
	EfConstruction int // candidates for the links of a node; 0 = 200
	Seed           uint64
}

func (p Params) withDefaults() Params {
	if p.M == 0 {
		p.M = 16
	}
	if p.EfConstruction == 0 {
		p.EfConstruction = 200
	}
	p.M = max(minM, min(p.M, maxM))
	p.EfConstruction = max(1, min(p.EfConstruction, maxEf))
	return p
}

// Workers run the parallel parts of a build.
type Workers struct {
	Count int // 0 = 1
	// Run runs work(0) to work(count-1) concurrently and waits for them; nil = in new
	// goroutines.
	Run func(count int, work func(worker int))
	// Throttle is called by a worker between two pieces of work, which take less than a
	// millisecond each. It may be nil.
	Throttle func(worker int)
	// KeepQuantizer reuses the quantizer and codes of the old graph to save memory, even if
	// retraining would suit the new rows better.
	KeepQuantizer bool
}

// Build returns a graph with the nodes of prev, which may be nil, and new nodes for
// rows. Each row must occur once and not be in prev, which must have the same
// dimension. prev does not change and may remain in use. An error is that of ctx or of
// reading a row.
//
// Rows are only read for their codes, once. Links are chosen by the codes.
//
// For the same input, the graph is the same for any number of workers, on machines that
// compute the same float32 products.
func Build(ctx context.Context, p Params, prev *Graph, rows []uint32, v Vectors, workers Workers) (*Graph, error) {
	if prev == nil {
		prev = &Graph{params: p.withDefaults()}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	b := &builder{ctx: ctx, fail: fail, v: v, workers: workers, prev: prev, graph: &Graph{params: prev.params}}
	for range max(1, workers.Count) {
		b.states = append(b.states, newWorker(b))
	}
	b.addNodes(rows)
	for _, step := range []func(){b.encode, b.dropOutliers, b.findDuplicates, b.growLayers, b.insert} {
		step()
		if ctx.Err() != nil {
			b.graph.dropCodes(prev)
			return nil, context.Cause(ctx)
		}
	}
	b.graph.index()
	b.graph.findHub()
	return b.graph, nil
}

// builder builds a graph. A worker only writes what belongs to its own nodes, and only
// reads what no other worker changes meanwhile.
type builder struct {
	ctx     context.Context
	fail    context.CancelCauseFunc // ends the build
	v       Vectors
	workers Workers
	states  []*worker

	prev  *Graph // has no nodes, layers and quantizer if there is none
	graph *Graph // under construction

	todo   []uint32 // nodes to insert, in order
	layers []*layer // with space for all nodes; graph.layers are those in use

	// peers are the positions of the nodes that are inserted at the same time, by
	// layer.
	peers [maxLayers][]uint32
}

// parallel makes the workers process all numbers below count, in pieces of up to size,
// which take less than a millisecond. It returns early if ctx ends.
func (b *builder) parallel(count, size int, piece func(w *worker, start, end int)) {
	var next atomic.Int64
	run := func(number int) {
		for b.ctx.Err() == nil {
			start := int(next.Add(int64(size))) - size
			if start >= count {
				return
			}
			piece(b.states[number], start, min(start+size, count))
			if b.workers.Throttle != nil {
				b.workers.Throttle(number)
			}
		}
	}
	switch n := min(len(b.states), (count+size-1)/size); {
	case n == 0:
	case b.workers.Run != nil:
		b.workers.Run(n, run)
	case n == 1:
		run(0)
	default:
		var wg sync.WaitGroup
		for number := range n {
			wg.Go(func() { run(number) })
		}
		wg.Wait()
	}
}

// copyTo copies from to the start of to and fills the rest with value.
func copyTo[T byte | uint32](b *builder, to, from []T, value T) {
	b.parallel(len(to), 1<<17, func(_ *worker, start, end int) {
		if start < len(from) {
			start += copy(to[start:end], from[start:])
		}
		for i := start; i < end; i++ {
			to[i] = value
		}
	})
}
