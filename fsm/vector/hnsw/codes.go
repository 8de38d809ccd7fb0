package hnsw

import "github.com/kissvdb/kissvdb/fsm/vector/memory"

// The codes are most of a graph's memory, so a large graph shares them with the graph that it
// extends: they are in a region where the new ones follow the old ones.
const (
	minRegion   = 1 << 20 // minimum size of codes that are stored in a region
	regionNodes = 1 << 22 // nodes for which a region has space
)

// newCodes returns memory for the codes of count nodes, and their region.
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

// makeCodes allocates the codes of all nodes. The first kept ones are those of the old graph.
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

// dropCodes releases the codes that an incomplete graph does not share with prev.
func (g *Graph) dropCodes(prev *Graph) {
	if g.region != nil && g.region == prev.region {
		g.region.Truncate(len(g.codes), len(prev.codes))
	}
}
