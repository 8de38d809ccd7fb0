// Package hnsw is an index for approximate nearest neighbor search.
//
// The graph is a hierarchical navigable small world (Malkov and Yashunin, "Efficient and
// robust approximate nearest neighbor search using Hierarchical Navigable Small World graphs",
// TPAMI 2020, arXiv 1603.09320) over vectors that are quantized to one byte per dimension. A
// search returns a short list of candidates, which the caller rescores exactly. With very few
// dimensions many rows have the same code, and a scan is the better method.
//
// Construction differs from the paper. Nodes are inserted in batches, each against the graph
// as it was before the batch, so that any number of goroutines build the same graph without
// locks. Rows with equal codes count as one node in a search.
//
//	graph.go, layer.go, codes.go        the graph and its memory
//	search.go, walk.go, scan.go         searches, with and without a filter, and scans
//	pool.go, scratch.go                 the state of a search
//	build.go, encode.go, duplicates.go  the steps of a build before linking
//	insert.go, worker.go, selector.go   linking nodes
//	file.go, check.go                   the file format and its validation
package hnsw

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// None is the row of a node without one, and the end of a list.
const None = ^uint32(0)

// Vectors are the rows of a graph. They are read concurrently.
type Vectors interface {
	// Rows returns a function that reads rows for one goroutine. It returns the first
	// value of a row, which is padded with zeros to a multiple of kernel.FloatLane
	// values and is valid until the next call.
	Rows() func(row uint32) (*float32, error)
	// Scale returns the factor of products with the row. The graph uses the row x Scale.
	Scale(row uint32) float32
}

// Graph is a graph with the nodes 0..Len()-1, each of which represents a row. It is
// immutable and safe for concurrent use.
type Graph struct {
	params    Params
	quantizer *sq8.Quantizer
	trained   uint32 // number of nodes when the quantizer was trained

	codes  []byte         // Len() x quantizer.Stride()
	region *memory.Region // holds the codes, with space for larger graphs; nil = the codes are on the heap
	layers []*layer       // from the lowest, which has all nodes, to the highest
	entry  uint32         // position in the highest layer where each search starts
	hub    uint32         // a further entry point of the lowest layer, or None; see findHub

	// duplicates contains lists of nodes with equal codes: the next node for each, or
	// None. Only the first one of a list has links; a search that finds it has found
	// all. nil = there are none.
	duplicates []uint32

	rows  []uint32 // row of each node, or None
	first uint32   // lowest row of a node
	nodes []uint32 // node of each row from first on, or None

	outliers []uint32 // rows that codes do not represent, ascending

	noTombstones bool // all nodes have a row
	scratch      *sync.Pool
}

// Len returns the number of nodes.
func (g *Graph) Len() int { return len(g.rows) }

// Dim returns the dimension of the vectors.
func (g *Graph) Dim() int { return g.params.Dim }

// Row returns the row of a node; None = it has none.
func (g *Graph) Row(node uint32) uint32 { return g.rows[node] }

// Node returns the node of a row. ok is false if there is none, because the row was not
// passed to Build or is an outlier.
func (g *Graph) Node(row uint32) (node uint32, ok bool) {
	if row < g.first || int(row-g.first) >= len(g.nodes) {
		return 0, false
	}
	node = g.nodes[row-g.first]
	return node, node != None
}

// Outliers returns the rows that are not in the graph, because codes do not represent
// them, in ascending order. The caller must compare them exactly and not change the
// slice.
func (g *Graph) Outliers() []uint32 { return g.outliers }

// Quantizer returns the quantizer of the codes.
func (g *Graph) Quantizer() *sq8.Quantizer { return g.quantizer }

// Bytes returns the memory of the graph.
func (g *Graph) Bytes() int64 {
	words := len(g.rows) + len(g.nodes) + len(g.outliers) + len(g.duplicates)
	for _, l := range g.layers {
		words += len(l.lists) + len(l.nodes) + len(l.below) + len(l.kept)/4
	}
	return int64(unsafe.Sizeof(*g)) + int64(len(g.codes)) + 4*int64(words)
}

// OffHeapBytes returns the part of Bytes that is outside the Go heap.
func (g *Graph) OffHeapBytes() int64 {
	if g.region == nil {
		return 0
	}
	return int64(len(g.codes))
}

// Renumber returns the graph with the row numbers given by to. If to returns false, the row no
// longer exists: its node remains as a tombstone that searches pass through. The graphs share
// their memory.
func (g *Graph) Renumber(to func(old uint32) (row uint32, ok bool)) *Graph {
	renumbered := *g
	renumbered.rows = make([]uint32, len(g.rows))
	for node, row := range g.rows {
		renumbered.rows[node] = renumber(row, to)
	}
	renumbered.outliers = nil
	for _, row := range g.outliers {
		if row = renumber(row, to); row != None {
			renumbered.outliers = append(renumbered.outliers, row)
		}
	}
	slices.Sort(renumbered.outliers)
	renumbered.index()
	return &renumbered
}

func renumber(row uint32, to func(uint32) (uint32, bool)) uint32 {
	if row == None {
		return None
	}
	if row, ok := to(row); ok {
		return row
	}
	return None
}

// index sets nodes to the inverse of rows.
func (g *Graph) index() {
	first, last := None, uint32(0)
	g.noTombstones = true
	for _, row := range g.rows {
		if row != None {
			first, last = min(first, row), max(last, row)
		} else {
			g.noTombstones = false
		}
	}
	g.scratch = &sync.Pool{New: func() any { return new(scratch) }}
	g.first, g.nodes = first, nil
	if first == None {
		return
	}
	g.nodes = make([]uint32, last-first+1)
	fill(g.nodes, None)
	for node, row := range g.rows {
		if row != None {
			g.nodes[row-first] = uint32(node)
		}
	}
}

// code returns the code of a node.
func (g *Graph) code(node uint32) []byte {
	stride := g.quantizer.Stride()
	return g.codes[int(node)*stride : (int(node)+1)*stride]
}

// release returns the memory of a search to the pool. Deferring it also keeps the graph, and
// so its codes, alive.
func (g *Graph) release(s *scratch) { g.scratch.Put(s) }

func fill(s []uint32, value uint32) {
	for i := range s {
		s[i] = value
	}
}
