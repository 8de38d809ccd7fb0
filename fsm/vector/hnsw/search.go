package hnsw

import (
	"cmp"
	"math"
)

// DefaultEf is the default for Search.Ef. With it, a search for 10 rows has a recall above 0.96 on GloVe
// word vectors, which are harder to search than most embeddings.
const DefaultEf = 144

// Candidate is a row that may be among the nearest to the query.
type Candidate struct {
	Row uint32
	// Score approximates the dot product of the query and the scaled row or, for the Euclidean metric,
	// their negated distance.
	Score float32
}

// Search describes a graph search.
type Search struct {
	// Vector is the query, padded with zeros. Unless the metric is Euclidean, its norm must not be zero.
	Vector []float32
	// Ef is the number of candidates to find. A larger value is slower but has better recall.
	Ef int

	// Admit reports whether a row may be a result. A nil Admit accepts all rows.
	Admit func(row uint32) bool
	// Share is the fraction of all rows that Admit accepts, or zero if it is unknown. The search gives up
	// if the fraction accepted among the first rows that it visits is below Share/MaxSkew, because the
	// query is then far from the accepted rows. A zero MaxSkew means 4.
	Share   float64
	MaxSkew float64
	// Budget is the maximum number of nodes to score. Zero means no limit.
	Budget int

	// Unfiltered, if positive, selects post-filtering: the search finds this many nodes (at least Ef)
	// without regard to Admit, and applies Admit only to them. That is much faster if most rows are
	// accepted. The search gives up if too few results remain. Share and Budget are ignored.
	Unfiltered int
}

// Search appends up to s.Ef candidates to dst, best first. done is false if the search gave up. The result
// then holds the candidates found so far, and the caller should fall back to a scan.
func (g *Graph) Search(s *Search, dst []Candidate) (found []Candidate, done bool) {
	if g.Len() == 0 || s.Ef < 1 {
		return dst, true
	}
	sc := g.scratch.Get().(*scratch)
	defer g.release(sc)
	g.quantizer.Query(&sc.query, s.Vector)
	from := g.entryPoints(sc, s.Ef)
	if s.Unfiltered > 0 || s.Admit == nil && s.Budget == 0 && g.noTombstones {
		g.walk(sc, g.layers[0], from, max(s.Ef, s.Unfiltered))
		found = g.admitFound(sc, s, dst)
		return found, (len(found)-len(dst))*minAdmittedShare >= min(s.Ef, len(sc.pool.entries))
	}
	done = g.filteredWalk(sc, s, from)
	return g.candidates(sc, &sc.admitted, dst), done
}

// A search with Search.Unfiltered gives up if fewer than 1/minAdmittedShare of the requested candidates
// remain after filtering.
const minAdmittedShare = 2

// admitFound appends up to s.Ef candidates from the nodes in sc.pool and their duplicates, skipping rows
// that s.Admit rejects.
func (g *Graph) admitFound(sc *scratch, s *Search, dst []Candidate) []Candidate {
	end := len(dst) + s.Ef
	for _, e := range sc.pool.entries {
		for node := positionOf(e); node != None && len(dst) < end; node = g.nextDuplicate(node) {
			if row := g.rows[node]; row != None && (s.Admit == nil || s.Admit(row)) {
				dst = append(dst, Candidate{row, sc.query.Score(productOf(e))})
			}
		}
	}
	return dst
}

// nextDuplicate returns the next node with the same code, or None.
func (g *Graph) nextDuplicate(node uint32) uint32 {
	if g.duplicates == nil {
		return None
	}
	return g.duplicates[node]
}

// candidates appends the rows of the nodes in a pool.
func (g *Graph) candidates(sc *scratch, p *pool, dst []Candidate) []Candidate {
	for _, e := range p.entries {
		dst = append(dst, Candidate{g.rows[positionOf(e)], sc.query.Score(productOf(e))})
	}
	return dst
}

const (
	// checkAfter is the minimum number of nodes that a filtered search scores before it decides whether to
	// give up.
	checkAfter = 200
	// checkMinAdmitted keeps a filtered search from giving up on too small a sample. Before it decides, the
	// search scores about checkMinAdmitted / Search.Share nodes or more, so that checkMinAdmitted nodes are
	// expected to pass the filter.
	checkMinAdmitted = 8

	// maxPoolFactor limits the candidate list of a filtered search to this multiple of Search.Ef.
	maxPoolFactor = 16
)

// filteredWalk searches the lowest layer and keeps nodes whose rows are accepted. It ends when
// no candidate is better than the worst of s.Ef results. It returns false if it gave
// up.
func (g *Graph) filteredWalk(sc *scratch, s *Search, from []uint32) (done bool) {
	l := g.layers[0]
	sc.startWalk(l.count())
	sc.pool.reset(s.width())
	sc.admitted.reset(s.Ef)
	scored, admitted, checkAt := 0, 0, s.firstCheck()
	positions, ok := sc.positions[:sc.addUnvisited(from, 0)], true
	for ok {
		if s.Budget > 0 {
			positions = positions[:min(len(positions), s.Budget-scored)]
		}
		products := g.score(sc, l, positions)
		scored += len(positions)
		admitted += g.admit(sc, s, positions, products, scored <= checkAt)
		if scored > checkAt {
			if float64(admitted) < float64(scored)*s.Share/cmp.Or(s.MaxSkew, 4) {
				return false
			}
			checkAt = math.MaxInt
		}
		if s.Budget > 0 && scored >= s.Budget {
			return false
		}
		// The search never follows the links of a node that scores below its worst result, so keep such
		// nodes out of the candidate pool.
		sc.pool.minProduct = max(sc.pool.minProduct, sc.admitted.minProduct)
		sc.offer(l, positions, products)
		positions, ok = sc.next(l, sc.admitted.minProduct)
	}
	return true
}

// width returns the size of the candidate pool for a filtered search, which is about Ef/sqrt(Share). In
// measurements with filters that are independent of the query, this size gives the same recall as Ef does
// without a filter. A pool of Ef/Share would be needed only to find the last of the Ef results as reliably
// as the best result.
func (s *Search) width() int {
	if s.Admit != nil && s.Share > 0 {
		return int(math.Ceil(float64(s.Ef) * max(1, min(maxPoolFactor, 1/math.Sqrt(s.Share)))))
	}
	return maxPoolFactor * s.Ef
}

// firstCheck returns how many nodes a filtered search scores before it checks whether too few of them pass
// the filter, in which case it gives up.
func (s *Search) firstCheck() int {
	if s.Admit == nil || s.Share <= 0 {
		return math.MaxInt
	}
	return max(checkAfter, int(checkMinAdmitted/s.Share))
}

// admit adds the scored positions and their duplicates to the results in sc.admitted, if s.Admit accepts
// their rows. It skips positions that score too low to become results, unless the argument all is true. It
// returns the number of rows that s.Admit has accepted.
func (g *Graph) admit(sc *scratch, s *Search, positions []uint32, products []int32, all bool) (admitted int) {
	for i, node := range positions {
		product := products[i]
		for check := all; check || product > sc.admitted.minProduct; check = false {
			if row := g.rows[node]; row != None && (s.Admit == nil || s.Admit(row)) {
				admitted++
				if product > sc.admitted.minProduct {
					sc.admitted.insert(product, node)
				}
			}
			if node = g.nextDuplicate(node); node == None {
				break
			}
		}
	}
	return admitted
}
