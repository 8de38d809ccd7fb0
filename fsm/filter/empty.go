package filter

// HasEmpty reports whether the filter has an empty object where a condition belongs: as a
// whole, in $and or $or at any depth, or under a double negation. It is what remains of a
// condition whose fields a program has left out, and matches every object.
func (f *Filter) HasEmpty() bool { return f != nil && f.root.hasEmpty(true) }

// hasEmpty is HasEmpty for a node. counts is false where an empty object narrows the
// selection.
func (nd *node) hasEmpty(counts bool) bool {
	switch nd.op {
	case opObject:
		return counts
	case opElement:
		return nd.element.root.hasEmpty(false)
	case opNot:
		return nd.children[0].hasEmpty(!counts)
	}
	for i := range nd.children {
		if nd.children[i].op == opObject || nd.children[i].hasEmpty(counts) {
			return true
		}
	}
	return false
}
