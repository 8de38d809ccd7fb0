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

// None marks a missing row or node, and the end of a list.
const None = ^uint32(0)

// Vectors provides the vectors of the rows to index. It must be safe for concurrent use.
type Vectors interface {
	// Rows returns a function that reads rows, for use by a single goroutine. That function returns a
	// pointer to the row's first value. The row is padded with zeros to a multiple of kernel.FloatLane
	// values, and is valid until the next call.
	Rows() func(row uint32) (*float32, error)
	// Scale returns the factor by which the row's vector is multiplied before it is indexed.
	Scale(row uint32) float32
}

// Graph is a graph with the nodes 0..Len()-1, each of which represents a row. It is
// immutable and safe for concurrent use.
type Graph struct {
	params    Params
	quantizer *sq8.Quantizer
	// trained is the number of nodes that the graph had when the quantizer was trained.
	trained uint32

	// codes holds the quantized vectors, quantizer.Stride() bytes per node.
	codes []byte
	// region holds the codes, with room to extend them. It is nil if the codes are on the Go heap.
	region *memory.Region
	// layers begins with the lowest layer, which contains all nodes.
	layers []*layer
	// entry is the position in the highest layer at which each search starts.
	entry uint32
	// hub is an additional entry point into the lowest layer, or None. See findHub.
	hub uint32

	// duplicates chains nodes with equal codes into lists: it holds each node's successor, or None. Only
	// the head of a list has links, and a search that finds the head finds the whole list. duplicates is
	// nil if all codes are distinct.
	duplicates []uint32

	rows  []uint32 // row of each node, or None
	first uint32   // lowest row number in the graph
	nodes []uint32 // nodes[row-first] is the node of row, or None

	outliers []uint32 // rows that the quantizer cannot represent, in ascending order

	noTombstones bool // whether every node has a row
	scratch      *sync.Pool
}

// Len returns the number of nodes.
func (g *Graph) Len() int { return len(g.rows) }

// Row returns the row that node represents, or None if the node is a tombstone.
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

// Outliers returns, in ascending order, the rows that were left out of the graph because the quantizer
// cannot represent them. The caller must search these rows itself, and must not modify the slice.
func (g *Graph) Outliers() []uint32 { return g.outliers }

// Quantizer returns the quantizer of the codes.
func (g *Graph) Quantizer() *sq8.Quantizer { return g.quantizer }

// Bytes returns the approximate memory used by the graph.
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

// Renumber returns a copy of the graph with new row numbers. The callback maps each old row number to the new
// number, or returns false if the row no longer exists. The node of such a row remains as a tombstone that
// searches pass through. The copy shares its quantized vectors and links with g.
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

// index computes g.nodes, the mapping from rows to nodes, from g.rows.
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

// release returns the scratch memory of a search to the pool. Deferring this call also keeps the graph
// alive, so that its codes are not freed during the search.
func (g *Graph) release(s *scratch) { g.scratch.Put(s) }

func fill(s []uint32, value uint32) {
	for i := range s {
		s[i] = value
	}
}
