package embedding

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// maxBatch is the number of passages in a request. With the probe, it makes the 32 inputs that Text Embeddings
	// Inference accepts.
	maxBatch = 31
	// maxRequests is the number of requests for passages that may run at a time, for all indexes together.
	maxRequests = 4

	// turnTime is the time after which other documents get their turn. Counting passages is not enough, because a
	// passage that is refused takes dozens of requests.
	turnTime = time.Second

	batchTimeout = 30 * time.Second
	// The pause after a failure doubles from firstPause to lastPause, unless the provider asks for more.
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second

	// A passage is set aside after so many rounds of embedder.try. Errors that also occur at random take more.
	trialRounds       = 2
	brokenTrialRounds = 4
)

// embedder gets the vectors for the passages of one index. It must not be used concurrently.
type embedder struct {
	provider *provider
	index    *index
	slots    *semaphore.Weighted
	size     batchSize

	pause     time.Duration // the last pause, or zero after a success
	notBefore time.Time
}

// embed adds a vector or a refusal for each passage to results. It stops at an outage of the provider, and returns it.
// Once it has added something, it also stops after turnTime.
//
// Every batch includes the probe, so no vector of another model is ever stored.
func (e *embedder) embed(ctx context.Context, passages []passage, results *providerResults) *providerError {
	for began := time.Now(); len(passages) > 0; {
		batch := passages[:min(e.size.limit, len(passages))]
		vectors, err := e.request(ctx, append(e.texts(batch...), probeText)...)
		switch {
		case err == nil:
			for i, p := range batch {
				results.vectors[p.id] = vectors[i]
			}
			e.size.succeeded(len(batch))
		case !err.blamesTexts():
			if e.pause > 0 { // Waiting has not helped, so a quota may be smaller than the batch.
				e.size.failed(len(batch))
			}
			return e.backOff(err)
		case len(batch) > 1:
			if _, err := e.insist(ctx, probeText); err != nil {
				return e.backOff(err)
			}
			e.size.failed(len(batch))
			continue
		default:
			if err := e.try(ctx, batch[0], err, results); err != nil {
				return e.backOff(err)
			}
		}
		e.pause, passages = 0, passages[len(batch):]
		if time.Since(began) > turnTime {
			break
		}
	}
	return nil
}

// try decides whether p is to blame for refusal, and adds the outcome to results. In round n, the probe has to succeed
// n times, and then p has to fail n times. No provider that fails at random or at regular intervals is likely to
// produce that pattern. The result is the error of an outage.
func (e *embedder) try(
	ctx context.Context, p passage, refusal *providerError, results *providerResults,
) *providerError {
	rounds := trialRounds
	if refusal.cause == broken {
		rounds = brokenTrialRounds
	}
	var vector []float32
	for n := 1; n <= rounds && vector == nil; n++ {
		for range n {
			if _, err := e.insist(ctx, probeText); err != nil {
				return err
			}
		}
		for i := 0; i < n && vector == nil; i++ {
			if vector, refusal = e.insist(ctx, e.texts(p)[0]); refusal != nil && !refusal.blamesTexts() {
				return refusal
			}
		}
	}
	if _, err := e.insist(ctx, probeText); err != nil {
		return err
	}
	if vector != nil {
		results.vectors[p.id] = vector
		return nil
	}
	results.refusals[p.id] = refusal.message
	e.size = newBatchSize() // The batches have failed because of p, not because of their size.
	return nil
}

// insist embeds one text. It waits for a provider that is busy for a few times, because a trial may need more requests
// than a quota allows in a row.
func (e *embedder) insist(ctx context.Context, text string) ([]float32, *providerError) {
	const attempts = 20
	for attempt := 1; ; attempt++ {
		vectors, err := e.request(ctx, text)
		if err == nil {
			return vectors[0], nil
		}
		if err.cause != throttled || attempt == attempts {
			return nil, err
		}
		_ = e.backOff(err)
	}
}

func (e *embedder) texts(passages ...passage) (texts []string) {
	for _, p := range passages {
		texts = append(texts, e.index.Setting.PassagePrefix+p.withTitle())
	}
	return texts
}

// request sends one request, as soon as the pause has ended and a slot is free.
func (e *embedder) request(ctx context.Context, texts ...string) ([][]float32, *providerError) {
	if !e.rest(ctx) || e.slots.Acquire(ctx, 1) != nil {
		return nil, failed(unreachable, "the work has stopped")
	}
	defer e.slots.Release(1)
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	vectors, err := e.provider.embed(ctx, e.index, texts...)
	if err != nil {
		e.notBefore = time.Now().Add(err.retryAfter)
	}
	return vectors, err
}

// backOff delays the next request because of err, which it returns.
func (e *embedder) backOff(err *providerError) *providerError {
	e.pause = min(max(2*e.pause, firstPause), lastPause)
	e.notBefore = time.Now().Add(max(e.pause, err.retryAfter))
	return err
}

// rest waits until the next request may be sent. It returns false if ctx ends first.
func (e *embedder) rest(ctx context.Context) bool {
	return task.Sleep(ctx, time.Until(e.notBefore)) && ctx.Err() == nil
}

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
