package bench

import (
	"math/bits"
	"time"
)

const (
	// subBits gives each power of two 64 buckets, which keeps the relative error below 1.6 %.
	subBits = 6
	buckets = (64 - subBits) << subBits
)

// histogram counts durations in buckets whose width grows with the duration, so it needs a fixed amount of
// memory. It is not safe for concurrent use.
type histogram struct {
	counts [buckets]uint64
	total  uint64
	max    time.Duration
}

func (h *histogram) add(d time.Duration) {
	h.counts[bucketOf(uint64(max(d, 0)))]++
	h.total++
	h.max = max(h.max, d)
}

func (h *histogram) merge(other *histogram) {
	for i, n := range other.counts {
		h.counts[i] += n
	}
	h.total += other.total
	h.max = max(h.max, other.max)
}

// quantile returns the q-quantile of the recorded durations, such as the median for q = 0.5.
func (h *histogram) quantile(q float64) time.Duration {
	if h.total == 0 {
		return 0
	}
	rank := uint64(q * float64(h.total))
	var seen uint64
	for i, n := range h.counts {
		if seen += n; seen > rank {
			return min(time.Duration(bucketTop(i)), h.max)
		}
	}
	return h.max
}

// bucketOf returns the index of the bucket for v, which is formed from v's binary exponent and its most
// significant bits.
func bucketOf(v uint64) int {
	shift := bits.Len64(v) - subBits - 1
	if shift <= 0 {
		return int(v)
	}
	return shift<<subBits + int(v>>shift)
}

// bucketTop returns the largest value of a bucket.
func bucketTop(bucket int) uint64 {
	shift := bucket>>subBits - 1
	if shift <= 0 {
		return uint64(bucket)
	}
	base := uint64(bucket) - uint64(shift)<<subBits
	return (base+1)<<shift - 1
}
