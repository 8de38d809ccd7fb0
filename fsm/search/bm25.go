package search

import "math"

// The base score of a row is BM25F. Each clause contributes its inverse document frequency times a
// saturating function of its term frequency. The term frequency is a weighted sum over the fields, each
// normalized by its length.
//
// To keep scores deterministic, sums are computed in integers, so that the order of addition does not
// matter. Products are converted explicitly before they are added, which prevents fused multiply-add
// instructions.
const (
	k1 = 1.2  // BM25's term frequency saturation
	b  = 0.75 // BM25's length normalization

	frequencyScale = 1 << 24 // fixed-point scale of term frequencies
	scoreScale     = 1 << 36 // fixed-point scale of scores
	// maxOccurrence caps the amount that one occurrence adds to a term frequency. The score saturates far
	// below this cap.
	maxOccurrence = frequencyScale << 12
	// maxRepeats is the maximum number of times that a repeated query word counts toward the score.
	maxRepeats = 16
)

// statistics describes the live rows of a collection.
type statistics struct {
	rows   int
	fields []fieldStatistics
}

type fieldStatistics struct {
	// length is the total length of the field over all live rows, and nonEmpty is the number of live rows
	// in which the field has at least one word.
	length, nonEmpty uint64
}

func (f *fieldStatistics) add(length, nonEmpty uint64) {
	f.length, f.nonEmpty = f.length+length, f.nonEmpty+nonEmpty
}

// normalizer computes how much one occurrence of a word adds to its term frequency, from the weight and the
// length of the field.
type normalizer struct{ weight, perWord float64 }

func newNormalizer(weight float64, f *fieldStatistics) normalizer {
	return normalizer{weight * frequencyScale, b * float64(f.nonEmpty) / float64(max(f.length, 1))}
}

func (n normalizer) occurrence(length uint32) int64 {
	return 1 + int64(min(n.weight/(1-b+float64(n.perWord*float64(length))), maxOccurrence))
}

// idf returns the inverse document frequency, times scoreScale, of a clause that occurs in n rows. rows is
// the total number of rows.
func idf(n, rows int) float64 {
	// The quotient equals the usual 1 + (rows - n + 0.5) / (n + 0.5).
	return log(float64(rows+1)/(float64(n)+0.5)) * scoreScale
}

// maxScore returns the limit that the score of c approaches as its term frequency grows.
func maxScore(c *clause) float64 { return c.idf * float64(min(c.count, maxRepeats)) * (k1 + 1) }

// score returns the BM25 score of a clause with the given term frequency. limit is the clause's maxScore,
// and share discounts an inexact match.
func score(limit float64, share float32, frequency int64) int64 {
	return int64(limit * float64(share) * (float64(frequency) / (float64(frequency) + k1*frequencyScale)))
}

// log returns the natural logarithm of x >= 1. Unlike math.Log, it gives identical results on all
// processors.
func log(x float64) float64 {
	mantissa, exponent := math.Frexp(x)
	mantissa, exponent = float64(2*mantissa), exponent-1
	z := (mantissa - 1) / (mantissa + 1)
	sum := 0.0
	// Sum the Taylor series of atanh(z), which converges quickly because z < 1/3.
	for n := 35.0; n > 0; n -= 2 {
		sum = 1/n + float64(sum*z*z)
	}
	return float64(2*z*sum) + float64(float64(exponent)*math.Ln2)
}
