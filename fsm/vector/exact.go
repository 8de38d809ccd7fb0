package vector

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// scanExact ranks a subset of the matching rows that is guaranteed to include the best k.
//
// It first scores all rows in float32, which is fast but machine-dependent. Let f be a row's float32 score,
// s its exact score, and e a bound on |f-s| for all rows. If t is the k-th best f, at least k rows have f
// >= t and therefore s >= t-e. A row with f < t-2e has s < t-e, so it cannot be among the best k. The
// remaining rows, only slightly more than k, are scored in float64. Euclidean searches skip the float32
// pass.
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

// tolerance returns an upper bound on the difference between a row's float32 score and its final score,
// both for the normalized query. The bound does not apply to the rows in table.float64Only.
//
// A dot product of n values, summed in any order, fused or not, has an error of at most g(n) * sum
// |q[j]*x[j]|, where g(n) = n*u / (1 - n*u), u = 2^-24 (Higham, "Accuracy and Stability of Numerical
// Algorithms", 2nd edition, 3.1). Here n is the stride. The sum is at most the product of the two norms,
// and the query's norm is 1. Four more roundings add about u each: converting the normalized query to
// float32, computing the row's scale, multiplying by the scale, and rounding the final score to 24 bits.
// The errors from float64 arithmetic and float32 underflow are far below u, because no row here has a norm
// below minFloat32Norm. The term 32*u covers all of this. The factor 1.01 covers the divisor 1 - n*u and
// products of errors, since n*u <= 65536 * 2^-24 < 0.004.
func (s *search) tolerance() float64 {
	r := s.reader
	bound := 1.01 * float64(r.stride+32) / (1 << 24)
	if r.metric == record.Dot {
		bound *= r.maxNorm
	}
	return bound
}
