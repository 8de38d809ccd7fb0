package hnsw

import "github.com/kissvdb/kissvdb/fsm/vector/memory"

// The codes (quantized vectors) take most of a graph's memory, so a large graph shares them with the graph
// that it extends. They are stored in a memory.Region, where new codes are appended in place.
const (
	minRegion   = 1 << 20 // minimum size of codes that are stored in a region
	regionNodes = 1 << 22 // minimum number of nodes for which a region reserves space
)

// newCodes allocates memory for the codes of count nodes. The region is nil if the memory is on the Go
// heap.
func newCodes(count, stride int) ([]byte, *memory.Region) {
	if size := count * stride; size >= minRegion {
		if region := memory.Reserve(max(regionNodes, 2*count) * stride); region != nil {
			if codes := region.Extend(0, size); codes != nil {
				return codes, region
			}
		}
	}
	return memory.Make[byte](count * stride), nil
}

// makeCodes allocates the codes of all nodes. The codes of the nodes [0, kept) are taken over from the old
// graph.
func (g *Graph) makeCodes(b *builder, kept int) {
	stride := g.quantizer.Stride()
	old := b.prev.codes[:kept*stride]
	if kept > 0 && b.prev.region != nil {
		if codes := b.prev.region.Extend(len(old), g.Len()*stride); codes != nil {
			g.codes, g.region = codes, b.prev.region
			return
		}
	}
	g.codes, g.region = newCodes(g.Len(), stride)
	copyTo(b, g.codes[:len(old)], old, 0)
}

// trimCodes releases the memory after the last node.
func (g *Graph) trimCodes() {
	used := g.Len() * g.quantizer.Stride()
	if g.region != nil {
		g.region.Truncate(len(g.codes), used)
	}
	g.codes = g.codes[:used]
}

// dropCodes cleans up after an aborted build of g. It releases the quantized vectors that the build has
// appended to the memory that g shares with prev.
func (g *Graph) dropCodes(prev *Graph) {
	if g.region != nil && g.region == prev.region {
		g.region.Truncate(len(g.codes), len(prev.codes))
	}
}
