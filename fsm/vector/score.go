package vector

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// scored is a row with its final score.
type scored struct {
	row   uint32
	score float64
}

// round24 rounds x to 24 significant bits, half to even. Within the range of float32, the result is exactly
// representable as a float32. It never returns -0.
func round24(x float64) float64 {
	const dropped = 53 - 24
	bits := math.Float64bits(x)
	bits += 1<<(dropped-1) - 1 + bits>>dropped&1
	bits &^= 1<<dropped - 1
	return math.Float64frombits(bits) + 0 // Adding 0 turns -0 into 0.
}

// similarity returns the cosine of the angle between a query and a row, given their dot product and their
// norms, or 0 if a norm is 0. The norms come from float32 vectors, so multiplying them in float64 can
// neither overflow nor underflow.
func similarity(product, queryNorm, rowNorm float64) float64 {
	if queryNorm == 0 || rowNorm == 0 {
		return 0
	}
	return min(1, max(-1, product/(queryNorm*rowNorm)))
}

// ranking collects the rows with the best final scores, breaking ties by id.
type ranking struct {
	reader *Reader
	keep   int
	limit  float64 // rows with a lower score are not among the best
	items  []scored
}

func (k *ranking) reset(r *Reader, keep int) {
	k.reader, k.keep, k.limit, k.items = r, keep, math.Inf(-1), k.items[:0]
}

// compare orders rows by descending score, and then by id. Live rows have distinct ids, so they never
// compare equal.
func (k *ranking) compare(a, b scored) int {
	if a.score != b.score {
		return cmp.Compare(b.score, a.score)
	}
	return strings.Compare(k.reader.point(a.row).id, k.reader.point(b.row).id)
}

func (k *ranking) add(row uint32, score float64) {
	if score < k.limit {
		return
	}
	k.items = append(k.items, scored{row, score})
	if len(k.items) >= bufferSize(k.keep) {
		k.cut()
	}
}

// cut drops the rows that are not among the best.
func (k *ranking) cut() {
	if len(k.items) <= k.keep {
		return
	}
	selectBest(k.items, k.keep, k.compare)
	k.items = k.items[:k.keep]
	k.limit = slices.MaxFunc(k.items, k.compare).score
}

// complete reports whether the ranking has at least k.keep rows.
func (k *ranking) complete() bool { return len(k.items) >= k.keep }

// last returns the score of the worst of the best k.keep rows. ok is false if the ranking has fewer rows.
func (k *ranking) last() (score float64, ok bool) {
	if !k.complete() {
		return 0, false
	}
	k.cut()
	return slices.MaxFunc(k.items, k.compare).score, true
}

// sorted returns the best rows, best first. They are valid until the next reset.
func (k *ranking) sorted() []scored {
	k.cut()
	slices.SortFunc(k.items, k.compare)
	return k.items
}
