package search

import "math"

// The base score of a row is BM25F: for each clause, its inverse document frequency times a saturating
// function of its frequency, which is the weighted sum over the fields, each normalized by its
// length. Sums are integers, so that their order does not matter, and products are converted
// before they are added, so that no compiler fuses the two.
const (
	k1 = 1.2  // the saturation
	b  = 0.75 // the influence of the length

	frequencyScale = 1 << 24 // of frequencies as integers
	scoreScale     = 1 << 36 // of scores as integers
	// maxOccurrence limits what an occurrence adds to a frequency, far beyond saturation.
	maxOccurrence = frequencyScale << 12
	// maxRepeats is how often a word that the query repeats counts at most.
	maxRepeats = 16
)

// statistics describes the live rows of a collection.
type statistics struct {
	rows   int
	fields []fieldStatistics
}

type fieldStatistics struct {
	length, nonEmpty uint64 // the sum of its lengths, and the rows in which it has a word
}

func (f *fieldStatistics) add(length, nonEmpty uint64) {
	f.length, f.nonEmpty = f.length+length, f.nonEmpty+nonEmpty
}

// normalizer computes what an occurrence in a field adds to a frequency.
type normalizer struct{ weight, perWord float64 }

func newNormalizer(weight float64, f *fieldStatistics) normalizer {
	return normalizer{weight * frequencyScale, b * float64(f.nonEmpty) / float64(max(f.length, 1))}
}

func (n normalizer) occurrence(length uint32) int64 {
	return 1 + int64(min(n.weight/(1-b+float64(n.perWord*float64(length))), maxOccurrence))
}

// idf returns the inverse document frequency of a clause that n of some rows have, times scoreScale.
func idf(n, rows int) float64 {
	return log(float64(rows+1)/(float64(n)+0.5)) * scoreScale // equal to 1 + (N - n + 0.5) / (n + 0.5)
}

// maxScore returns the score that a clause approaches with its frequency.
func maxScore(c *clause) float64 { return c.idf * float64(min(c.count, maxRepeats)) * (k1 + 1) }

// score returns the score of a clause for a frequency, given its maxScore.
func score(limit float64, share float32, frequency int64) int64 {
	return int64(limit * float64(share) * (float64(frequency) / (float64(frequency) + k1*frequencyScale)))
}

// log returns the natural logarithm of x >= 1. Unlike math.Log, it rounds alike on all processors.
func log(x float64) float64 {
	mantissa, exponent := math.Frexp(x)
	mantissa, exponent = float64(2*mantissa), exponent-1
	z := (mantissa - 1) / (mantissa + 1)
	sum := 0.0
	for n := 35.0; n > 0; n -= 2 { // the series of atanh z, for z below 1/3
		sum = 1/n + float64(sum*z*z)
	}
	return float64(2*z*sum) + float64(float64(exponent)*math.Ln2)
}
