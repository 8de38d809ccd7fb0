package vector

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// scanExact ranks matching rows so that the best k are certainly among them.
//
// It compares all rows in float32, which is fast but depends on the machine. Let f be
// such a score of a row, s the exact one, and e a bound of |f-s| for all rows. At least
// k rows have f >= t, the k-th best f, and so s >= t-e. A row with f < t-2e has s <
// t-e, so k rows are better. The remaining rows, few more than k, are compared in
// float64. Distances have no such first pass.
func (s *search) scanExact(ctx context.Context, k int) error {
	if s.reader.metric == record.Euclidean {
		return s.rankAll(ctx)
	}
	s.pool.reset(k, 2*s.tolerance())
	var err error
	if s.matches == nil {
		err = s.eachChunk(ctx, 0, s.poolFloats)
	} else {
		err = s.eachBatch(ctx, 0, s.poolFloatsOf)
	}
	if err == nil {
		err = s.rankPool(ctx)
	}
	if err == nil {
		err = s.rankFloat64Only(ctx)
	}
	return err
}

// tolerance returns an upper bound of the difference between a float32 score and the final
// one, both for the normalized query. It holds for all rows except the float64Only ones.
//
// A dot product of n values, summed in any order, fused or not, has an error of at most g(n) *
// sum |q[j]*x[j]|, where g(n) = n*u / (1 - n*u), u = 2^-24 (Higham, "Accuracy and Stability of
// Numerical Algorithms", 2nd edition, 3.1). The sum is at most the product of the norms, of
// which the query's is 1. n is the stride. Each of the following adds about u: rounding the
// normalized query to float32, the scale, the product with it, and rounding the final score to
// 24 bits. The other errors, those of float64 and of float32 underflow, are far below u,
// because no row here has a norm below minFloat32Norm. 32 u cover all of this, and 1.01 covers
// the divisor 1 - n*u and products of errors, as n*u <= 65536 * 2^-24 < 0.004.
func (s *search) tolerance() float64 {
	r := s.reader
	bound := 1.01 * float64(r.stride+32) / (1 << 24)
	if r.metric == record.Dot {
		bound *= r.maxNorm
	}
	return bound
}
