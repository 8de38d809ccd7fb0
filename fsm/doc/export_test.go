package doc

// OrderAll enables ordered indexes for collections of any size.
func (x *Index) OrderAll() { x.minSorted, x.minFiltered = 1, 1 }
