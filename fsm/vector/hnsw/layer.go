package hnsw

import "slices"

// layer holds the links of one layer of the graph. Links refer to nodes by their position within the layer.
// In the lowest layer, a node's position equals its number. A higher layer contains only the nodes whose
// level reaches it, in order of insertion.
type layer struct {
	width int // maximum number of links of a node
	// lists holds width link slots for each position. A shorter list is terminated by None.
	lists []uint32

	// kept holds, for each link list, how many of its leading links were chosen because they point in
	// different directions. When the list overflows and its links are selected again, these links need not
	// be compared with each other.
	kept []uint8

	nodes []uint32 // node of each position; nil in the lowest layer
	below []uint32 // position of each node in the layer below; nil in the lowest layer
}

// list returns all link slots of a position, including the unused slots.
func (l *layer) list(position uint32) []uint32 {
	start := int(position) * l.width
	return l.lists[start : start+l.width : start+l.width]
}

// node returns the node at a position.
func (l *layer) node(position uint32) uint32 {
	if l.nodes == nil {
		return position
	}
	return l.nodes[position]
}

// count returns the number of positions.
func (l *layer) count() int { return len(l.kept) }

// links returns the links of a position.
func (l *layer) links(position uint32) []uint32 {
	list := l.list(position)
	if end := slices.Index(list, None); end >= 0 {
		return list[:end]
	}
	return list
}
