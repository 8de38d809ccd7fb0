package hnsw

import "slices"

// worker holds the state of one build goroutine.
type worker struct {
	b        *builder
	row      func(row uint32) (*float32, error)
	decoded  []float32 // buffer for a vector decoded from its code
	scratch  *scratch
	selector selector
	// edges holds the reverse links to add in each layer, with the source position in the upper 32 bits and
	// the target in the lower 32 bits.
	edges    [maxLayers][]uint64
	outliers []uint32
}

func newWorker(b *builder) *worker {
	decoded := make([]float32, padded(b.graph.params.Dim))
	return &worker{
		b: b, row: b.v.Rows(), decoded: decoded, scratch: new(scratch),
		selector: selector{b: b, vector: decoded},
	}
}

// read returns the vector of row. If the row has been removed (row is None), it instead reconstructs the
// vector from the node's quantized form in the old graph. The vector is valid until the next call.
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

// insert chooses and stores the links of a new node in each of its layers, and queues the reverse links in
// w.edges.
func (w *worker) insert(it item) {
	g, s := w.b.graph, w.scratch
	if len(g.layers) == 0 {
		return // The first node has nothing to link to.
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

// offerPeers adds the other nodes of the current insertion batch to the link candidates in layer i. A graph
// search cannot find these nodes, because nothing links to them yet. The parameter own is the position of the
// node being inserted.
func (w *worker) offerPeers(i int, own uint32) {
	g, s := w.b.graph, w.scratch
	s.addUnvisited([]uint32{own}, 0) // Mark the node itself as visited, so that it is skipped.
	for peers := range slices.Chunk(w.b.peers[i], batch) {
		peers = s.positions[:s.addUnvisited(peers, 0)]
		s.pool.offer(peers, g.score(s, g.layers[i], peers))
	}
}

// link links node to the best candidates in the search pool. The parameter own is the node's position in
// layer i.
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

// linkBack adds the given reverse links, which must all start at the same node. If they do not fit in that
// node's link list, linkBack selects the node's links again from its old and new links.
func (w *worker) linkBack(l *layer, edges []uint64) {
	from := uint32(edges[0] >> 32)
	list, links := l.list(from), l.links(from)
	// A link already exists if two nodes of the same batch have chosen each other.
	edges = slices.DeleteFunc(edges, func(edge uint64) bool {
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
	// Pad the list to only three quarters of its capacity, so that the next few links can be added without
	// running this selection again.
	chosen, kept := sel.choose(l.width, l.width*3/4, len(sel.candidates))
	for i, c := range chosen {
		list[i] = c.position
	}
	fill(list[len(chosen):], None)
	l.kept[from] = uint8(kept)
}
