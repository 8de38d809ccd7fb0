package hnsw

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// Params are the parameters of a graph. They do not change when the graph is extended.
type Params struct {
	// Dim is the dimension of the vectors.
	Dim    int
	Metric sq8.Metric
	// M is the maximum number of links per node in each layer; the lowest layer allows twice as many. Zero
	// means 16.
	M int
	// EfConstruction is the number of candidates from which a new node's links are chosen. Zero means 200.
	EfConstruction int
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
	// Count is the number of workers. Zero means one.
	Count int
	// Run runs work(0) to work(count-1) concurrently and waits for them. If Run is nil, Build starts its
	// own goroutines.
	Run func(count int, work func(worker int))
	// Throttle is called by a worker between two pieces of work, which take less than a
	// millisecond each. It may be nil.
	Throttle func(worker int)
	// KeepQuantizer reuses the quantizer and codes of the old graph to save memory, even if
	// retraining would suit the new rows better.
	KeepQuantizer bool
}

// Build returns a graph that contains the nodes of prev, which may be nil, and new nodes for rows. The rows
// must be distinct and not in prev, and prev must have the same dimension. prev is not modified and may
// remain in use. Build fails only if ctx is done or a row cannot be read.
//
// Vectors are read only to compute their quantized codes. Links are chosen from the codes.
//
// The same input yields the same graph for any number of workers, on machines that compute the same float32
// products.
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

// builder builds a graph with several workers and without locks. Each worker writes only the data of the
// nodes assigned to it, and reads only data that no other worker changes meanwhile.
type builder struct {
	ctx     context.Context
	fail    context.CancelCauseFunc // aborts the build with an error
	v       Vectors
	workers Workers
	states  []*worker

	prev  *Graph // the graph to extend; an empty Graph for a new build
	graph *Graph // the graph under construction

	todo []uint32 // nodes to insert, in order
	// layers has room for all nodes. graph.layers is the prefix of it that is in use so far.
	layers []*layer

	// peers holds, for each layer, the positions of the nodes in the batch being inserted.
	peers [maxLayers][]uint32
}

// parallel divides [0, count) into ranges of at most the given size, and has the workers run the callback
// on each range. One call should take less than a millisecond. parallel returns early if b.ctx is done.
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

// copyTo is like copy(to, from), but uses all workers, and fills the rest of the destination with value.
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
