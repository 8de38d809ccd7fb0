package hnsw

const (
	maxDim   = 1 << 16
	maxEf    = 1 << 16
	maxNodes = 1<<31 - 1
)

// width returns the maximum number of links of a node in layer i.
func width(p Params, i int) int {
	if i == 0 {
		return 2 * p.M
	}
	return p.M
}

// check returns an error if a decoded graph refers to a row, node or position that does not exist. A graph
// that passes is safe to search.
func (g *Graph) check(rows uint32) error {
	if err := g.checkRows(rows); err != nil {
		return err
	}
	followers, err := g.checkDuplicates()
	if err != nil {
		return err
	}
	for i, l := range g.layers {
		if err := g.checkLayer(i, l, followers); err != nil {
			return err
		}
	}
	return nil
}

func (g *Graph) checkRows(rows uint32) error {
	seen := make([]uint64, rows/64+1)
	for _, list := range [][]uint32{g.rows, g.outliers} {
		for _, row := range list {
			if row == None {
				continue
			}
			if row >= rows || seen[row/64]>>(row%64)&1 == 1 {
				return corrupt("row %d is repeated or out of range (%d rows)", row, rows)
			}
			seen[row/64] |= 1 << (row % 64)
		}
	}
	for i, row := range g.outliers {
		if row == None || i > 0 && row < g.outliers[i-1] {
			return corrupt("outliers out of order")
		}
	}
	return nil
}

// checkDuplicates verifies that the lists of duplicates are valid and have no cycles. followers marks the
// nodes that are in such a list but are not its head.
func (g *Graph) checkDuplicates() (followers []bool, err error) {
	if g.duplicates == nil {
		return nil, nil
	}
	followers = make([]bool, g.Len())
	count := 0
	for _, next := range g.duplicates {
		if next == None {
			continue
		}
		if int(next) >= len(followers) || followers[next] {
			return nil, corrupt("duplicate node %d is listed twice or out of range (%d nodes)", next, len(followers))
		}
		followers[next] = true
		count++
	}
	for node, follows := range followers {
		if !follows {
			for next := g.duplicates[node]; next != None; next = g.duplicates[next] {
				count--
			}
		}
	}
	if count != 0 {
		return nil, corrupt("a list of duplicates has a cycle")
	}
	return followers, nil
}

func (g *Graph) checkLayer(i int, l *layer, followers []bool) error {
	positions := uint32(l.count())
	for _, kept := range l.kept {
		if int(kept) > l.width {
			return corrupt("%d kept links exceed the width of the layer", kept)
		}
	}
	if i > 0 {
		for at, node := range l.nodes {
			below := l.below[at]
			if int(node) >= g.Len() || int(below) >= g.layers[i-1].count() || g.layers[i-1].node(below) != node {
				return corrupt("node %d is not at position %d in the layer below", node, below)
			}
		}
	}
	for _, link := range l.lists {
		if link == None {
			continue
		}
		if link >= positions || followers != nil && followers[l.node(link)] {
			return corrupt("invalid link to position %d of %d", link, positions)
		}
	}
	return nil
}
