package filter

// Shape describes f without its operands. For each condition and each combination of conditions, it passes a code for
// the operator, the path and the number of operands to visit. The codes may differ between releases.
func (f *Filter) Shape(visit func(operator byte, path string, operands int)) {
	if f != nil {
		f.root.shape(visit)
	}
}

func (nd *node) shape(visit func(operator byte, path string, operands int)) {
	visit(byte(nd.op), nd.path, len(nd.values))
	nd.element.Shape(visit)
	for i := range nd.children {
		nd.children[i].shape(visit)
	}
}
