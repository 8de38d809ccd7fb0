package hnsw

import "slices"

// worker is the state of a goroutine of a build.
type worker struct {
	b        *builder
	row      func(row uint32) (*float32, error)
	decoded  []float32 // for a vector from its code
	scratch  *scratch
	selector selector
	edges    [maxLayers][]uint64 // links to add, by layer: the start in the upper bits, the end in the lower ones
	outliers []uint32
}

func newWorker(b *builder) *worker {
	decoded := make([]float32, padded(b.graph.params.Dim))
	return &worker{
		b: b, row: b.v.Rows(), decoded: decoded, scratch: new(scratch),
		selector: selector{b: b, vector: decoded},
	}
}

// read returns the vector of row or, if row is None, the decoded code of the node in the old
// graph. It is valid until the next call.
func (w *worker) read(row, node uint32) (first *float32, scale float32) {
	if row != None {
		first, err := w.row(row)
		if err == nil {
			return first, w.b.v.Scale(row)
		}
		w.b.fail(err)
		clear(w.decoded)
		return &w.decoded[0], 1
	}
	w.b.prev.quantizer.Decode(w.decoded, w.b.prev.code(node))
	return &w.decoded[0], 1
}

// insert finds the links of a node in all its layers, writes them to its lists, and
// records the links back.
func (w *worker) insert(it item) {
	g, s := w.b.graph, w.scratch
	if len(g.layers) == 0 {
		return // the first node
	}
	g.quantizer.QueryCode(&s.query, g.code(it.node), w.decoded)
	at, own := g.entry, it.top
	for i := it.level; i >= len(g.layers); i-- {
		own = w.b.layers[i].below[own]
	}
	for i := len(g.layers) - 1; i >= 0; i-- {
		l := g.layers[i]
		if i > it.level {
			at = l.below[g.greedy(s, l, at)]
			continue
		}
		g.walk(s, l, []uint32{at}, g.params.EfConstruction)
		at = positionOf(s.pool.entries[0])
		w.offerPeers(i, own)
		w.link(i, own, it.node)
		if i > 0 {
			at, own = l.below[at], l.below[own]
		}
	}
}

// offerPeers adds the peers of position own in layer i to the pool.
func (w *worker) offerPeers(i int, own uint32) {
	g, s := w.b.graph, w.scratch
	s.addUnvisited([]uint32{own}, 0) // exclude the node itself
	for peers := range slices.Chunk(w.b.peers[i], batch) {
		peers = s.positions[:s.addUnvisited(peers, 0)]
		s.pool.offer(peers, g.score(s, g.layers[i], peers))
	}
}

// link links the node at position own of layer i to the best nodes of the pool.
func (w *worker) link(i int, own, node uint32) {
	l := w.b.graph.layers[i]
	sel := &w.selector
	sel.start(l, node)
	for _, e := range w.scratch.pool.entries {
		sel.add(positionOf(e), false)
	}
	list := l.list(own)
	m := w.b.graph.params.M
	links, kept := sel.choose(m, m, blockSize)
	for at, c := range links {
		list[at] = c.position
		w.edges[i] = append(w.edges[i], uint64(c.position)<<32|uint64(own))
	}
	l.kept[own] = uint8(kept)
}

// linkBack adds links that start at one position. If there is not enough space, they
// compete with the existing ones.
func (w *worker) linkBack(l *layer, edges []uint64) {
	from := uint32(edges[0] >> 32)
	list, links := l.list(from), l.links(from)
	edges = slices.DeleteFunc(edges, func(edge uint64) bool { // peers that have chosen each other
		return slices.Contains(links, uint32(edge))
	})
	if len(links)+len(edges) <= len(list) {
		for i, edge := range edges {
			list[len(links)+i] = uint32(edge)
		}
		return
	}
	sel := &w.selector
	sel.start(l, l.node(from))
	for i, position := range links {
		sel.add(position, i < int(l.kept[from]))
	}
	for _, edge := range edges {
		sel.add(uint32(edge), false)
	}
	// Leave some space, so that not every new link causes a selection.
	chosen, kept := sel.choose(l.width, l.width*3/4, len(sel.candidates))
	for i, c := range chosen {
		list[i] = c.position
	}
	fill(list[len(chosen):], None)
	l.kept[from] = uint8(kept)
}
