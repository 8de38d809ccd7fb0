package embedding

import "time"

const (
	// maxBatch is the number of passages in a request. With the probe, it makes the 32 inputs that Text Embeddings
	// Inference accepts.
	maxBatch = 31

	// batchTime is how long a batch should keep the provider busy. A provider that handles one request at a time then
	// still answers a question within questionTimeout.
	batchTime = 750 * time.Millisecond
	// The first batch has firstBatchBytes, and each of the next may be maxGrowth times as large.
	firstBatchBytes = 2 << 10
	maxGrowth       = 4

	// A batch is overdue once it has taken overdueFactor times as long as the slowest recent request, but not before
	// minPatience.
	overdueFactor = 4
	minPatience   = 4 * time.Second
)

// batchSize finds the number of passages that a provider accepts at a time. It halves after a failure and doubles
// after successes. Each doubling that fails makes the next one wait twice as long.
type batchSize struct {
	limit     int
	doubled   bool // whether limit is still untried
	successes int
	patience  int // the number of successes before limit doubles
}

func newBatchSize() batchSize { return batchSize{limit: maxBatch, patience: 1} }

func (b *batchSize) succeeded(passages int) {
	if passages < b.limit {
		return
	}
	if b.doubled {
		b.doubled, b.patience = false, 1
	}
	if b.successes++; b.successes >= b.patience && b.limit < maxBatch {
		b.limit, b.doubled, b.successes = min(2*b.limit, maxBatch), true, 0
	}
}

func (b *batchSize) failed(passages int) {
	const maxPatience = 64
	if b.doubled {
		b.patience = min(2*b.patience, maxPatience)
	}
	b.limit, b.doubled, b.successes = max(passages/2, 1), false, 0
}

// excuse notes that the recent batches may have failed because of one passage, and not because of their size.
func (b *batchSize) excuse() { b.doubled, b.patience = false, 1 }

// speed finds the number of bytes that a provider embeds in batchTime.
//
// The overhead of a request does not count. A distant provider takes long for the smallest batch, but is not busy
// meanwhile, and smaller batches would only waste more time.
type speed struct {
	bytes   int           // the size of the next batch
	slowest time.Duration // the longest of the recent requests
}

func newSpeed() speed { return speed{bytes: firstBatchBytes} }

// patience returns the time after which the next batch is overdue.
func (s *speed) patience() time.Duration { return max(overdueFactor*s.slowest, minPatience) }

// answered notes the duration of a successful request. An older duration loses a tenth of its weight.
func (s *speed) answered(took time.Duration) { s.slowest = max(took, s.slowest-s.slowest/10) }

// needsOverhead reports whether the overhead can make a difference when adjust is called for a batch.
func (s *speed) needsOverhead(bytes int, took time.Duration) bool {
	return took > batchTime || took > batchTime/maxGrowth && 2*bytes > s.bytes
}

// adjust derives the size of the next batch from a successful batch. busy is the batch's duration without the
// overhead. It includes any wait for the batches of other indexes, so these share batchTime.
func (s *speed) adjust(bytes int, busy time.Duration) {
	fitting := int(float64(bytes) * float64(batchTime) / float64(max(busy, batchTime/maxGrowth)))
	if busy > batchTime || fitting > s.bytes {
		s.bytes = fitting
	}
}
