package doc

// OrderAll gives collections of any size ordered indexes.
func (x *Index) OrderAll() { x.minSorted, x.minFiltered = 1, 1 }
