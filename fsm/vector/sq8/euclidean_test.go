package sq8

import (
	"bytes"
	"math"
	"slices"
	"testing"
)

// checkDistances compares the approximate and the exact distances between the rows of s. The allowed error
// is proportional to the two rows' distances from the center.
func checkDistances(t *testing.T, q *Quantizer, s *sample) {
	t.Helper()
	// Quantization steps cannot resolve smaller differences than this.
	const resolution = 1e-38
	codes, fits := s.encode(q)
	if slices.Contains(fits, false) {
		t.Error("a row is an outlier")
	}
	distance := func(a, b []float32) float64 { return math.Sqrt(squaredDistance(a[:s.dim], b)) }
	decoded := make([]float32, len(s.rows[0]))
	for i, query := range s.rows[:min(len(s.rows), 10)] {
		code := codes[i*q.Stride():]
		if q.Decode(decoded, code); distance(decoded, query) > .01*distance(query, q.center)+resolution {
			t.Errorf("%v became %v", query, decoded)
		}
		for row, score := range scores(q, codes, query) {
			want := -distance(query, s.rows[row])
			bound := .03*(distance(query, q.center)+distance(s.rows[row], q.center)) + resolution
			overflows := score == float32(math.Inf(-1)) && want-bound < -math.MaxFloat32
			if !(math.Abs(float64(score)-want) <= bound) && !overflows {
				t.Fatalf("rows %d and %d: score %g, want %g within %g", i, row, score, want, bound)
			}
		}
	}
}

// TestEuclideanLaterRows checks that approximate distances stay within their error bound for tiny and huge
// rows that are unlike the training sample, and that a huge row counts as out of range.
func TestEuclideanLaterRows(t *testing.T) {
	s := gaussian(300, 24)
	q := s.train(Euclidean)
	values := []float32{0, 1e-44, -1e18, math.MaxFloat32, -math.MaxFloat32}
	later := newSample(len(values), s.dim, func(row, _ int) float32 { return values[row] })
	checkDistances(t, q, later)
	checkDistances(t, later.train(Euclidean), later)
	if near, far := q.OutOfRange(&s.rows[0][0], 1), q.OutOfRange(&later.rows[2][0], 1); near != 0 || far != s.dim {
		t.Errorf("%d values of a near row are out of range, %d of a far one", near, far)
	}
}

func TestEuclideanNearDuplicates(t *testing.T) {
	s := gaussian(300, 24)
	q := s.train(Euclidean)
	twins := newSample(2, s.dim, func(row, j int) float32 { return s.rows[0][j] * (1 + 1e-6*float32(row)) })
	if codes, _ := twins.encode(q); !bytes.Equal(codes[:q.Stride()], codes[q.Stride():]) {
		t.Errorf("different codes: %v", codes)
	}
}

func TestEuclideanQueryCode(t *testing.T) {
	s := gaussian(40, 24)
	for row, values := range s.rows {
		for j := range values {
			values[j] *= float32(row * row)
		}
	}
	q := s.train(Euclidean)
	codes, _ := s.encode(q)
	var k Query
	products := make([]int32, len(s.rows))
	for i, row := range s.rows {
		q.QueryCode(&k, codes[i*q.Stride():], nil)
		k.CompareRows(codes, products)
		for other := range i {
			a, b := q.Offset(codes[i*q.Stride():]), q.Offset(codes[other*q.Stride():])
			want := -math.Sqrt(squaredDistance(row, s.rows[other])) / math.Pow(max(a, b)*max(min(a, b), max(a, b)/maxRatio), .25)
			if got := float64(k.Score(products[other])); !(math.Abs(got/want-1) < .03) {
				t.Fatalf("rows %d and %d: score %g, want %g", i, other, got, want)
			}
		}
	}
}
