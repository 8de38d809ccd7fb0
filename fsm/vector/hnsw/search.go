package hnsw

import (
	"cmp"
	"math"
)

// DefaultEf is the ef at which a search for 10 rows has a recall above 0.96 on GloVe word vectors,
// which are harder than most embeddings.
const DefaultEf = 144

// Candidate is a row that may be near.
type Candidate struct {
	Row   uint32
	Score float32 // approximate: the product of the query with row x scale, or their negative distance
}

// Search describes a graph search.
type Search struct {
	Vector []float32 // the query: padded with zeros; for products, its norm must not be 0
	Ef     int       // number of candidates to find; more are slower and more exact

	// Admit reports whether a row may be a result; nil = all.
	Admit func(row uint32) bool
	// Share is the known share of rows that Admit accepts; 0 = unknown. If it is set, the
	// search gives up when the share among the first visited rows is lower by the factor
	// MaxSkew (0 = 4), because the query is then far from the accepted rows.
	Share   float64
	MaxSkew float64
	// Budget is how many nodes may be scored; 0 = no limit.
	Budget int

	// Unfiltered, if positive, is the width of a walk that treats all nodes alike. Admit is applied
	// only to the nodes that it finds, which is much faster if most rows are accepted. The search
	// gives up if few of those nodes are. Share and Budget are ignored.
	Unfiltered int
}

// Search appends up to s.Ef candidates to dst, best first. done is false if it gave up.
// The caller should then compare all rows; dst contains what was found so far.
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

// An unfiltered walk gives up if it yields less than 1/minAdmittedShare of the candidates.
const minAdmittedShare = 2

// admitFound appends up to s.Ef accepted rows of the nodes that a walk has found, and of their
// duplicates.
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
	// A filtered search checks after checkAfter nodes, or later if few are accepted,
	// whether to give up.
	checkAfter       = 200
	checkMinAdmitted = 8 // expected number of accepted nodes at that time

	// maxPoolFactor limits the pool of a filtered search to this many times ef.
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
		// Candidates that are worse than all results would never be expanded.
		sc.pool.minProduct = max(sc.pool.minProduct, sc.admitted.minProduct)
		sc.offer(l, positions, products)
		positions, ok = sc.next(l, sc.admitted.minProduct)
	}
	return true
}

// width returns how many candidates to keep. With a filter that is independent of the
// query, ef divided by the square root of the share finds as much as ef without a
// filter (measured; ef divided by the share would find the ef-th row as reliably as the
// first).
func (s *Search) width() int {
	if s.Admit != nil && s.Share > 0 {
		return int(math.Ceil(float64(s.Ef) * max(1, min(maxPoolFactor, 1/math.Sqrt(s.Share)))))
	}
	return maxPoolFactor * s.Ef
}

// firstCheck returns how many nodes to score before checking whether to give up.
func (s *Search) firstCheck() int {
	if s.Admit == nil || s.Share <= 0 {
		return math.MaxInt
	}
	return max(checkAfter, int(checkMinAdmitted/s.Share))
}

// admit adds the scored positions whose rows are accepted, and their duplicates.
// Without all, it only checks those that are good enough. It returns how many of the
// checked ones are accepted.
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
