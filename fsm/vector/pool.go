package vector

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
)

// pool collects the candidate rows with the best approximate scores.
//
// The field keep is the number of best rows to retain; on ties, earlier rows are preferred. Unless the
// field slack is noSlack, the pool also retains every row whose score is at most that margin below the
// worst of those rows.
type pool struct {
	keep  int
	slack float64 // a non-negative score margin, or noSlack
	limit float32 // rows with a lower score, or NaN, are not added
	full  int     // the number of items at which the worst items are dropped
	items []hnsw.Candidate
}

// noSlack makes a pool keep a fixed number of rows.
const noSlack = -1

// bufferSize returns how many items to collect before discarding all but the given number of best items. It
// is large enough to amortize the cost of selecting them.
func bufferSize(keep int) int { return max(4*keep, 128) }

func (p *pool) reset(keep int, slack float64) {
	p.keep, p.slack, p.limit, p.items = keep, slack, float32(math.Inf(-1)), p.items[:0]
	p.full = bufferSize(keep)
}

// add adds a row. Its score must not be below limit.
func (p *pool) add(row uint32, score float32) {
	p.items = append(p.items, hnsw.Candidate{Row: row, Score: score})
	if len(p.items) >= p.full {
		p.cut()
	}
}

// cut drops the rows that are not among the best, and raises p.limit so that such rows are no longer added.
func (p *pool) cut() {
	if len(p.items) <= p.keep {
		return
	}
	selectBest(p.items, p.keep, compareCandidates)
	last := slices.MaxFunc(p.items[:p.keep], compareCandidates).Score
	if p.slack == noSlack {
		p.items, p.limit = p.items[:p.keep], math.Nextafter32(last, float32(math.Inf(1)))
		return
	}
	p.limit = floor32(float64(last) - p.slack)
	p.items = slices.DeleteFunc(p.items, func(c hnsw.Candidate) bool { return c.Score < p.limit })
	p.full = max(bufferSize(p.keep), 2*len(p.items))
}

// sorted returns the rows, best first. They are valid until the next reset.
func (p *pool) sorted() []hnsw.Candidate {
	p.cut()
	slices.SortFunc(p.items, compareCandidates)
	return p.items
}

func compareCandidates(a, b hnsw.Candidate) int {
	if a.Score != b.Score {
		return cmp.Compare(b.Score, a.Score)
	}
	return cmp.Compare(a.Row, b.Row)
}

// floor32 returns the largest float32 that is not above x.
func floor32(x float64) float32 {
	f := float32(x)
	if float64(f) > x {
		f = math.Nextafter32(f, float32(math.Inf(-1)))
	}
	return f
}

// selectBest moves the k smallest items according to compare to the front, in no particular order. It uses
// Hoare's quickselect with a median-of-three pivot, and falls back to sorting after too many bad pivots.
func selectBest[T any](items []T, k int, compare func(a, b T) int) {
	for steps := 2 * bits.Len(uint(len(items))); k > 0 && k < len(items); steps-- {
		if len(items) <= 12 || steps == 0 {
			slices.SortFunc(items, compare)
			return
		}
		middle := partition(items, compare)
		if k <= middle {
			items = items[:middle]
		} else {
			items, k = items[middle:], k-middle
		}
	}
}

// partition rearranges items and returns an index i such that no element of items[:i] is greater than any
// element of items[i:]. Both parts are non-empty. There must be at least three items.
func partition[T any](items []T, compare func(a, b T) int) int {
	first, middle, last := 0, len(items)/2, len(items)-1
	swap := func(a, b int) {
		if compare(items[b], items[a]) < 0 {
			items[a], items[b] = items[b], items[a]
		}
	}
	swap(first, middle)
	swap(middle, last)
	swap(first, middle)
	pivot := items[middle]
	i, j := first, last // items[i] <= pivot <= items[j]
	for {
		for i++; compare(items[i], pivot) < 0; i++ {
		}
		for j--; compare(pivot, items[j]) < 0; j-- {
		}
		if i >= j {
			return i
		}
		items[i], items[j] = items[j], items[i]
	}
}
