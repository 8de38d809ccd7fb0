package hnsw

import (
	"math"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
)

const (
	maxLayers = 32

	// A batch has at most maxBatch nodes, and at most 1/batchShare as many as the build has already
	// inserted, so that most neighbors of a new node are already in the graph.
	batchShare = 8
	maxBatch   = 1024
)

// levelOf returns the highest layer that contains the row's node. On average, one in p.M nodes of a layer
// is also in the layer above.
func levelOf(p Params, row uint32) int {
	z := p.Seed + (uint64(row)+1)*0x9e3779b97f4a7c15 // splitmix64
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	z ^= z >> 31
	u := (float64(z>>11) + 1) / (1 << 53) // u is uniform in (0, 1].
	return min(int(-math.Log(u)/math.Log(float64(p.M))), maxLayers-1)
}

// growLayers copies the layers of b.prev and adds space for the new nodes.
func (b *builder) growLayers() {
	g := b.graph
	counts := make([]int, maxLayers)
	height := max(1, len(b.prev.layers))
	for _, node := range b.todo {
		level := levelOf(g.params, g.rows[node])
		height = max(height, level+1)
		for i := 1; i <= level; i++ {
			counts[i]++
		}
	}
	counts[0] = g.Len() - b.prev.Len()
	for i := range height {
		old := &layer{width: width(g.params, i)}
		if i < len(b.prev.layers) {
			old = b.prev.layers[i]
		}
		b.layers = append(b.layers, b.grow(old, i, old.count()+counts[i]))
	}
	g.layers, g.entry = b.layers[:len(b.prev.layers)], b.prev.entry
}

// grow returns a copy of a layer with space for count positions.
func (b *builder) grow(old *layer, number, count int) *layer {
	l := &layer{width: old.width, lists: memory.Make[uint32](count * old.width), kept: make([]uint8, count)}
	copyTo(b, l.lists, old.lists, None)
	copy(l.kept, old.kept)
	if number > 0 {
		l.nodes = append(make([]uint32, 0, count), old.nodes...)
		l.below = append(make([]uint32, 0, count), old.below...)
	}
	return l
}

// item is a node in a batch.
type item struct {
	node  uint32
	level int
	top   uint32 // the node's position in its highest layer
}

// insert links the nodes of b.todo into the graph in batches. First the neighbors of all nodes in a batch
// are found in parallel, among the existing nodes and the batch itself. Then the reverse links are added in
// parallel, with each source node handled by a single worker.
func (b *builder) insert() {
	for done := 0; done < len(b.todo) && b.ctx.Err() == nil; {
		batch := b.take(b.todo[done:], max(1, min(done/batchShare, maxBatch)))
		b.setPeers(batch)
		b.parallel(len(batch), 1, func(w *worker, i, _ int) { w.insert(batch[i]) })
		b.linkBack()
		if it := batch[0]; it.level >= len(b.graph.layers) {
			b.graph.layers, b.graph.entry = b.layers[:it.level+1], it.top
		}
		done += len(batch)
	}
}

// take returns a batch of up to size nodes and assigns their positions. A node that
// needs a new layer is a batch of its own.
func (b *builder) take(todo []uint32, size int) []item {
	var batch []item
	for _, node := range todo[:min(size, len(todo))] {
		it := item{node: node, level: levelOf(b.graph.params, b.graph.rows[node]), top: node}
		raises := it.level >= len(b.graph.layers)
		if raises && len(batch) > 0 {
			break
		}
		for _, l := range b.layers[1 : it.level+1] {
			l.nodes, l.below = append(l.nodes, node), append(l.below, it.top)
			it.top = uint32(len(l.nodes) - 1)
		}
		batch = append(batch, it)
		if raises {
			break
		}
	}
	return batch
}

// setPeers fills b.peers with the positions of the batch's nodes in each layer.
func (b *builder) setPeers(batch []item) {
	for i := range b.peers {
		b.peers[i] = b.peers[i][:0]
	}
	for _, it := range batch {
		position := it.top
		for i := it.level; i > 0; i-- {
			b.peers[i] = append(b.peers[i], position)
			position = b.layers[i].below[position]
		}
		b.peers[0] = append(b.peers[0], position)
	}
}

// linkBack adds the reverse of each link that the workers have created for the current batch.
func (b *builder) linkBack() {
	for i, l := range b.graph.layers {
		var edges []uint64
		for _, w := range b.states {
			edges = append(edges, w.edges[i]...)
			w.edges[i] = w.edges[i][:0]
		}
		slices.Sort(edges)
		// Sorting has grouped the edges by their source node. Find the index at which each group starts.
		var starts []int
		for at := range edges {
			if at == 0 || edges[at]>>32 != edges[at-1]>>32 {
				starts = append(starts, at)
			}
		}
		starts = append(starts, len(edges))
		b.parallel(len(starts)-1, 16, func(w *worker, from, to int) {
			for at := from; at < to; at++ {
				w.linkBack(l, edges[starts[at]:starts[at+1]])
			}
		})
	}
}
