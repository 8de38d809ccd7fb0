package hnsw

import (
	"runtime"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// Compare calls query.Compare for the codes of nodes. The query must have been prepared by the
// graph's quantizer.
func (g *Graph) Compare(query *sq8.Query, nodes []uint32, out []int32) {
	query.Compare(g.codes, nodes, out)
	// The quantized vectors can be outside the Go heap, where they are freed once g is garbage collected.
	runtime.KeepAlive(g)
}

// Scan scores the given nodes against vector, and appends the best of them to dst, best first. The
// parameter keep is the maximum number of results. Scan is fastest if nodes is in ascending order.
func (g *Graph) Scan(vector []float32, nodes []uint32, keep int, dst []Candidate) []Candidate {
	if keep < 1 || len(nodes) == 0 {
		return dst
	}
	sc := g.scratch.Get().(*scratch)
	defer g.release(sc)
	g.quantizer.Query(&sc.query, vector)
	sc.admitted.reset(keep)
	for len(nodes) > 0 {
		n := min(len(nodes), batch)
		sc.admitted.offer(nodes[:n], g.score(sc, g.layers[0], nodes[:n]))
		nodes = nodes[n:]
	}
	return g.candidates(sc, &sc.admitted, dst)
}

// ScanAll is like Scan, but scores all nodes whose rows admit accepts. A nil admit accepts all rows.
func (g *Graph) ScanAll(vector []float32, admit func(row uint32) bool, keep int, dst []Candidate) []Candidate {
	if keep < 1 || g.Len() == 0 {
		return dst
	}
	sc := g.scratch.Get().(*scratch)
	defer g.release(sc)
	g.quantizer.Query(&sc.query, vector)
	sc.admitted.reset(keep)
	for start := 0; start < g.Len(); start += batch {
		end := min(start+batch, g.Len())
		nodes := sc.nodes[:0]
		for node := start; node < end; node++ {
			if row := g.rows[node]; row != None && (admit == nil || admit(row)) {
				nodes = append(nodes, uint32(node))
			}
		}
		products := sc.products[:len(nodes)]
		if len(nodes) == end-start {
			sc.query.CompareRows(g.codes[start*g.quantizer.Stride():], products)
		} else {
			sc.query.Compare(g.codes, nodes, products)
		}
		sc.admitted.offer(nodes, products)
	}
	return g.candidates(sc, &sc.admitted, dst)
}
