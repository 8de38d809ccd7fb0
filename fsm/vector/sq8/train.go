package sq8

import (
	"math"
	"slices"
	"unsafe"
)

// tail is the fraction of the values that a quantization range leaves out at each end. It is also the
// fraction of the sampled rows that may be outliers.
const tail = 0.001

// Train returns a quantizer fitted to a sample, which consists of each rows[i] multiplied by
// scale[i]. All values must be finite. The sample may be empty.
//
// For Dot and Cosine, the range of a dimension spans its 0.1% to 99.9% quantiles. With Dot, large rows
// matter most, so the ranges are widened until they cover all but one in a thousand rows of the sample; the
// rest are outliers.
//
// A dimension that hardly varies gets an eighth of the mean range, and a constant dimension gets the whole
// mean range. That costs nothing, and leaves room for later rows that vary more.
func Train(dim int, metric Metric, rows []*float32, scale []float32) *Quantizer {
	if metric == Euclidean {
		return trainEuclidean(dim, rows)
	}
	t := trainer{dim: dim, rows: rows, scale: scale, lo: make([]float64, dim), hi: make([]float64, dim)}
	t.quantiles()
	t.widenNarrow()
	if metric == Dot && len(rows) > 0 {
		t.widenForRows()
	}
	lo, step := make([]float32, dim), make([]float32, dim)
	for j := range dim {
		lo[j] = float32(t.lo[j])
		step[j] = float32((t.hi[j] - t.lo[j]) / maxCode)
	}
	return newQuantizer(dim, metric, lo, step)
}

type trainer struct {
	dim    int
	rows   []*float32
	scale  []float32
	lo, hi []float64 // range of each dimension
}

// quantiles sets the range of each dimension from the quantiles of the sampled values. A small sample
// underestimates the true range, so in that case the range is widened by a margin.
func (t *trainer) quantiles() {
	n := len(t.rows)
	cut := int(tail * float64(n))
	missing := 0.0
	if cut == 0 {
		missing = 2 / math.Sqrt(float64(n))
	}
	low, high := t.tails(cut + 1)
	for j := range t.dim {
		lo, hi := float64(low.of(j)[cut]), -float64(high.of(j)[cut])
		// The dimension is nearly constant, so use its minimum and maximum instead of the quantiles.
		if lo == hi {
			lo, hi = float64(low.of(j)[0]), -float64(high.of(j)[0])
		}
		margin := (hi - lo) * missing
		t.lo[j], t.hi[j] = lo-margin, hi+margin
	}
}

// tails returns the lowest and the highest values of each dimension. The parameter keep is the number of
// values at each end. The highest values are negated.
func (t *trainer) tails(keep int) (low, high *lowest) {
	low, high = newLowest(t.dim, keep), newLowest(t.dim, keep)
	for i, row := range t.rows {
		scale := t.scale[i]
		for j, x := range unsafe.Slice(row, t.dim) {
			x *= scale
			if x < low.limit[j] {
				low.add(j, x)
			}
			if -x < high.limit[j] {
				high.add(j, -x)
			}
		}
	}
	return low, high
}

// lowest keeps the lowest values of each dimension in ascending order.
type lowest struct {
	keep   int
	values []float32 // the values of dimension j are at [j*keep, (j+1)*keep)
	limit  []float32 // the largest retained value of each dimension
}

func newLowest(dim, keep int) *lowest {
	l := &lowest{keep: keep, values: make([]float32, dim*keep), limit: make([]float32, dim)}
	for _, s := range [][]float32{l.values, l.limit} {
		for i := range s {
			s[i] = float32(math.Inf(1))
		}
	}
	return l
}

func (l *lowest) of(j int) []float32 { return l.values[j*l.keep : (j+1)*l.keep] }

// add inserts x into dimension j. x must be below l.limit[j].
func (l *lowest) add(j int, x float32) {
	values := l.of(j)
	at := len(values) - 1
	for ; at > 0 && x < values[at-1]; at-- {
		values[at] = values[at-1]
	}
	values[at] = x
	l.limit[j] = values[len(values)-1]
}

// widenNarrow gives every dimension a range that is safe to divide by.
func (t *trainer) widenNarrow() {
	sum, largest := 0.0, 0.0
	for j := range t.dim {
		sum += t.hi[j] - t.lo[j]
		largest = max(largest, math.Abs(t.lo[j]), math.Abs(t.hi[j]))
	}
	mean := sum / float64(t.dim)
	// If all rows of the sample are practically equal, derive the width of the ranges from the magnitude of
	// the values.
	if least := largest / (1 << 16); mean < least {
		mean = 2 * largest
	}
	if mean < smallest {
		mean = 1
	}
	for j := range t.dim {
		width := t.hi[j] - t.lo[j]
		switch {
		case width < mean/(1<<16):
			t.widen(j, mean/2)
		case width < mean/8:
			t.widen(j, (mean/8-width)/2)
		}
	}
}

// smallest is the narrowest range that float32 can still divide into precise steps.
const smallest = 1e-30

// widenForRows widens the ranges of all dimensions by a common factor, so that 99.9% of the sampled rows lie
// entirely within the ranges.
func (t *trainer) widenForRows() {
	excess := make([]float64, len(t.rows))
	for i, row := range t.rows {
		for j, x := range unsafe.Slice(row, t.dim) {
			value := float64(x * t.scale[i])
			if beyond := max(t.lo[j]-value, value-t.hi[j]); beyond > 0 {
				excess[i] = max(excess[i], beyond/(t.hi[j]-t.lo[j]))
			}
		}
	}
	slices.Sort(excess)
	factor := excess[len(excess)-1-int(tail*float64(len(excess)))]
	for j := range t.dim {
		t.widen(j, factor*(t.hi[j]-t.lo[j]))
	}
}

func (t *trainer) widen(j int, by float64) {
	t.lo[j] -= by
	t.hi[j] += by
}
