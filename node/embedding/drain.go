package embedding

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// maxTurns is the number of turns in which even the longest document is embedded. Each turn splits the document
	// again, so turns of a fixed size would take quadratic time.
	maxTurns = 16
	// handoverAfter is how long a node keeps the lease although its provider does not work. Another node may have a
	// provider or a key of its own.
	handoverAfter = 30 * time.Second
)

// drain embeds the missing passages of the queued documents.
func (b *builder) drain(ctx context.Context) error {
	for busySince := time.Now(); b.embedder.rest(ctx); {
		b.mu.Lock()
		jobs, position := b.queue.first(b.embedder.size.limit), b.position
		b.mu.Unlock()
		if len(jobs) == 0 {
			select {
			case <-b.queued:
			case <-ctx.Done():
			}
			busySince = time.Now()
			continue
		}
		outage, err := b.takeTurns(ctx, jobs, position)
		if err != nil {
			return err
		}
		if outage != nil && time.Since(busySince) > handoverAfter && b.providerIsDown(ctx) {
			b.lease.end(outage)
		}
	}
	return ctx.Err()
}

// providerIsDown reports whether the provider has worked for no request of this node within handoverAfter, and does
// not work for the probe either. A single text or collection that the provider refuses thus causes no handover while
// other work advances.
func (b *builder) providerIsDown(ctx context.Context) bool {
	if b.provider.workedWithin(handoverAfter) {
		return false
	}
	_, err := b.embedder.request(ctx, probeText)
	return !provesWorking(err) && ctx.Err() == nil
}

// takeTurns embeds and stores about one batch of passages from the first of the given documents, and moves those that
// are not finished to the end of the queue. All changes up to position must have been applied.
func (b *builder) takeTurns(ctx context.Context, jobs []job, position uint64) (outage *providerError, err error) {
	results := &providerResults{
		vectors: map[string][]float32{}, refusals: map[string]string{}, parsed: map[string]*document{},
	}
	var wanted []passage
	var missing [][]passage // for each document that has its turn
	for len(missing) < len(jobs) && len(wanted) < b.embedder.size.limit {
		d, err := b.compare(ctx, b.index, jobs[len(missing)].id, results)
		if err != nil {
			return nil, err
		}
		share := max(maxBatch, len(d.doc.passages)/maxTurns)
		wanted = append(wanted, d.missing[:min(share, len(d.missing))]...)
		missing = append(missing, d.missing)
		results.parsed[d.doc.ID] = d.doc
	}
	jobs = jobs[:len(missing)]
	outage = b.embedder.embed(ctx, b.reuse(ctx, wanted, results), results)
	if err := cmp.Or(b.store(ctx, jobs, results), ctx.Err()); err != nil {
		return nil, err
	}
	if outage != nil {
		b.setProblem(outage.message)
	} else {
		b.setProblem("")
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for i, j := range jobs {
		switch {
		case !slices.ContainsFunc(missing[i], results.lacks):
			j.done = position // If the document is still queued, it has changed again.
		case outage == nil && results.lacks(missing[i][0]):
			continue // The time was up before its turn, so it keeps its place.
		}
		b.queue.requeue(j)
	}
	return outage, nil
}

func (r *providerResults) lacks(p passage) bool {
	return r.vectors[p.id] == nil && r.refusals[p.id] == ""
}

// reuse adds the vectors that the active index has for the same texts and model to results, and returns the other
// passages.
func (b *builder) reuse(ctx context.Context, passages []passage, results *providerResults) []passage {
	next, active := b.index, b.index.source.Active
	sameInput := next.Setting.Model == active.Setting.Model && next.Setting.PassagePrefix == active.Setting.PassagePrefix
	if next == active || !sameInput || !sameModel(next.probe, active.probe) {
		return passages
	}
	var others []passage
	for _, p := range passages {
		if point, _, err := b.node.Vectors.Get(ctx, active.name, p.id, node.Read{}); err == nil {
			results.vectors[p.id] = point.Vector
		} else {
			others = append(others, p)
		}
	}
	return others
}

// store reconciles documents with the vectors in results. These have cost money, so it waits for a cluster that is
// full.
func (b *builder) store(ctx context.Context, jobs []job, results *providerResults) error {
	for {
		err := b.reconcile(ctx, jobs, results)
		if !errors.Is(err, errPostponed) {
			return err
		}
		b.setProblem(err.Error())
		if !task.Sleep(ctx, retryPause) {
			return ctx.Err()
		}
	}
}

// setProblem notes why the queue does not advance, or with "" that it does. It logs when that begins and ends.
func (b *builder) setProblem(problem string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch collection := b.index.source.Collection; {
	case b.problem == "" && problem != "":
		b.log.Warn("embedding has to wait", "collection", collection, "error", problem)
	case b.problem != "" && problem == "":
		b.log.Info("embedding continues", "collection", collection)
	}
	b.problem = problem
}
