package filter

// HasEmpty reports whether the filter has an empty object where a condition belongs: as the whole filter,
// in $and or $or at any depth, or under a double negation. An empty condition matches every object, and
// typically results from a program omitting the condition's fields.
func (f *Filter) HasEmpty() bool { return f != nil && f.root.hasEmpty(true) }

// hasEmpty implements HasEmpty for the subtree at nd. If nd itself is an empty object, it is reported only
// if the argument is true. For example, the argument is false under a single $not, where an empty object
// excludes documents instead of selecting them all.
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
