package filter

// Key returns a path and a list of canonical values such that every matching document has one of the values
// at that path. This allows filters to be indexed by value. ok is false if the filter has no such
// condition.
func (f *Filter) Key() (path string, values []string, ok bool) {
	if f == nil {
		return "", nil, false
	}
	for nd := range f.root.conjuncts {
		if nd.op == opEqual || nd.op == opIn && len(nd.values) > 0 {
			return nd.path, nd.values, true
		}
	}
	return "", nil, false
}
