package embedding

import (
	"context"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// turnTime is the time after which other documents get their turn. Counting passages is not enough, because a
	// passage that is refused takes dozens of requests.
	turnTime = 500 * time.Millisecond

	// requestTimeout is the longest time that a request of an embedder may take.
	requestTimeout = 30 * time.Second
)

// embedder gets the vectors for the passages of one index in one lane. It must not be used concurrently.
type embedder struct {
	provider *provider
	index    *index
	lane     lane
	slots    *slots
	pause    *pause

	size  batchSize
	speed speed
	// last is the latest successful batch, until learnSpeed has used it.
	last struct {
		bytes int
		took  time.Duration
	}
	// overdue holds the ids of the passages in the last batch that has timed out. They are sent one at a time, because
	// halving the batch would wait for another timeout at each step.
	overdue map[string]bool
}

func newEmbedder(p *provider, x *index, l lane, s *slots, shared *pause) *embedder {
	return &embedder{provider: p, index: x, lane: l, slots: s, pause: shared, size: newBatchSize(), speed: newSpeed()}
}

// embed adds a vector or a verdict for each passage to results. A passage that fails while the provider works becomes
// a suspect in the main lane, and gets its trial in the trial lane. embed stops at an outage of the provider, and
// returns it. Once it has added something, it also stops after turnTime.
//
// Every batch includes the probe, so no vector of another model is ever stored.
func (e *embedder) embed(ctx context.Context, passages []passage, results *providerResults) *providerError {
	for began := time.Now(); len(passages) > 0; {
		if len(passages) > 1 {
			e.learnSpeed(ctx)
		}
		batch := e.nextBatch(passages)
		finished, outage := e.embedBatch(ctx, batch, results)
		if outage != nil {
			return e.pause.extend(outage)
		}
		if !finished {
			continue
		}
		e.pause.reset()
		passages = passages[len(batch):]
		if time.Since(began) > turnTime {
			break
		}
	}
	return nil
}

// nextBatch returns the first passages, and at least one.
func (e *embedder) nextBatch(passages []passage) []passage {
	if e.overdue[passages[0].id] {
		return passages[:1]
	}
	passages = passages[:min(e.size.limit, len(passages))]
	bytes := 0
	end := slices.IndexFunc(passages, func(p passage) bool {
		bytes += p.size()
		return bytes > e.speed.bytes || e.overdue[p.id]
	})
	if end < 0 {
		return passages
	}
	return passages[:max(end, 1)]
}

// embedBatch reports whether it has added something for each passage to results. If it has not, and there is no outage,
// the next batch is smaller.
func (e *embedder) embedBatch(
	ctx context.Context, batch []passage, results *providerResults,
) (finished bool, outage *providerError) {
	texts, bytes := make([]string, 0, len(batch)+1), 0
	for _, p := range batch {
		texts = append(texts, e.input(p))
		bytes += p.size()
	}
	reply, failure := e.request(ctx, e.speed.patience(), append(texts, probeText)...)
	switch {
	case failure == nil:
		for i, p := range batch {
			results.vectors[p.id] = reply.vectors[i]
		}
		e.size.succeeded(len(batch))
		e.last.bytes, e.last.took = bytes, reply.took
		return true, nil
	case !failure.blamesTexts():
		if e.pause.isRunning() { // Waiting has not helped, so a quota may be smaller than the batch.
			e.size.failed(len(batch))
		}
		return false, failure
	case len(batch) == 1 && e.lane == trialLane:
		outage := e.try(ctx, batch[0], failure, results)
		if results.refusals[batch[0].id] != "" {
			e.size.excuse()
		}
		return true, outage
	}
	if outage := e.checkHealth(ctx); outage != nil {
		return false, outage
	}
	switch {
	case len(batch) == 1:
		e.size.excuse()
		results.suspects[batch[0].id] = true
		return true, nil
	case failure.cause == timedOut:
		e.overdue = map[string]bool{}
		for _, p := range batch {
			e.overdue[p.id] = true
		}
	default:
		e.size.failed(len(batch))
	}
	return false, nil
}

// learnSpeed adjusts the speed to the last batch. That may take a request, so it waits until a batch has to be sized.
func (e *embedder) learnSpeed(ctx context.Context) {
	bytes, took := e.last.bytes, e.last.took
	if bytes == 0 {
		return
	}
	e.last.bytes = 0
	if e.speed.needsOverhead(bytes, took) {
		took -= e.slots.overheadOf(ctx, e.index.Setting.Model, func() time.Duration {
			probe, _ := e.send(ctx, requestTimeout, freshProbe()) // A failure counts as no overhead.
			return probe.took
		})
	}
	e.speed.adjust(bytes, took)
}

// input returns the text that the provider gets for p.
func (e *embedder) input(p passage) string { return e.index.Setting.PassagePrefix + p.withTitle() }

// reply is the outcome of a successful request.
type reply struct {
	vectors [][]float32
	took    time.Duration
}

// request sends one request, as soon as the pause has ended and a slot is free.
func (e *embedder) request(ctx context.Context, patience time.Duration, texts ...string) (reply, *providerError) {
	if !e.pause.wait(ctx) || e.slots.running.Acquire(ctx, 1) != nil {
		return reply{}, failed(unreachable, "the work has stopped")
	}
	defer e.slots.running.Release(1)
	return e.send(ctx, patience, texts...)
}

// send sends one request at once. It gives up early if the request is stuck; see cancelIfStuck.
func (e *embedder) send(ctx context.Context, patience time.Duration, texts ...string) (reply, *providerError) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if patience < requestTimeout {
		defer time.AfterFunc(patience, func() { e.cancelIfStuck(ctx, patience, giveUp) }).Stop()
	}
	began := time.Now()
	vectors, err := e.provider.embed(ctx, e.index, texts...)
	if err != nil {
		e.pause.atLeast(err.retryAfter)
		return reply{}, err
	}
	took := time.Since(began)
	e.speed.answered(took)
	return reply{vectors, took}, nil
}

// cancelIfStuck is called for an overdue request with the context ctx. If the provider answers a later request, and
// still leaves this one waiting, it probably hangs on one of its texts. A provider that is merely slow, or is loading
// its model, answers the earlier request first.
func (e *embedder) cancelIfStuck(ctx context.Context, patience time.Duration, cancel context.CancelCauseFunc) {
	if _, err := e.provider.embed(ctx, e.index, freshProbe()); err == nil && task.Sleep(ctx, patience) {
		cancel(context.DeadlineExceeded)
	}
}
