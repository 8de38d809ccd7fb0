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

// drain embeds the missing passages of the documents in the lane of e.
func (b *builder) drain(ctx context.Context, e *embedder) (err error) {
	var outage *providerError
	for round, busySince := 0, time.Now(); e.pause.wait(ctx) && b.awaitMemory(ctx, e.lane); round++ {
		b.mu.Lock()
		jobs, position := b.queue.next(e.lane, e.size.limit, b.rotation(round, outage)), b.position
		b.mu.Unlock()
		if len(jobs) == 0 {
			select {
			case <-b.queued[e.lane]:
			case <-ctx.Done():
			}
			busySince = time.Now()
			continue
		}
		if outage, err = b.takeTurns(ctx, e, jobs, position); err != nil {
			return err
		}
		if outage != nil && time.Since(busySince) > handoverAfter && e.providerIsDown(ctx) {
			b.lease.end(outage)
		}
	}
	return ctx.Err()
}

// rotation returns the orders from which a round of drain takes its documents. outage is the outcome of the previous
// round.
func (b *builder) rotation(round int, outage *providerError) []order {
	switch {
	case outage != nil:
		return []order{byTurn} // The other orders would repeat a document that only looks like an outage.
	case b.index.isNext():
		return []order{byAge} // No question uses this index yet, and the switch waits for the oldest changes.
	}
	// An edit after a backlog is first by recency, and an edit during somebody else's import is first by backlog. Each
	// order leads in rotation, because one long document can fill a round.
	all := []order{byRecency, byBacklog, byTurn}
	lead := round % len(all)
	return slices.Concat(all[lead:], all[:lead])
}

// providerIsDown reports whether the provider has worked for no request of this node within handoverAfter, and does
// not work for the probes either. A single text or collection that the provider refuses thus causes no handover while
// other work advances.
func (e *embedder) providerIsDown(ctx context.Context) bool {
	if e.provider.workedWithin(handoverAfter) {
		return false
	}
	for _, text := range []string{probeText, freshProbe()} {
		if _, err := e.request(ctx, requestTimeout, text); !provesWorking(err) {
			return ctx.Err() == nil
		}
	}
	return false
}

// takeTurns embeds and stores about one batch of passages from the first of the given documents, and requeues those
// that are not finished. All changes up to position must have been applied.
func (b *builder) takeTurns(
	ctx context.Context, e *embedder, jobs []job, position uint64,
) (outage *providerError, err error) {
	results := newProviderResults()
	var wanted []passage
	var turns []turn
	for len(turns) < len(jobs) && len(wanted) < e.size.limit {
		t, err := b.beginTurn(ctx, jobs[len(turns)].id, position, results)
		if err != nil {
			return nil, err
		}
		wanted, turns = append(wanted, t.wanted...), append(turns, t)
	}
	jobs = jobs[:len(turns)]
	outage = e.embed(ctx, b.reuse(ctx, wanted, results), results)
	if outage == nil && len(results.vectors) > 0 {
		b.retractQuestionFailure(ctx)
	}
	if err := cmp.Or(b.store(ctx, e.lane, jobs, results), ctx.Err()); err != nil {
		return nil, err
	}
	if outage != nil {
		b.setProblem(e.lane, outage.message)
	} else {
		b.setProblem(e.lane, "")
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for i, t := range turns {
		id := jobs[i].id
		suspect := slices.ContainsFunc(t.wanted, func(p passage) bool { return results.suspects[p.id] })
		for _, p := range t.wanted {
			if !results.lacks(p) {
				t.goal.effort--
				b.embedded++
			}
		}
		switch {
		case suspect:
			b.queued[trialLane].Notify()
		case !slices.ContainsFunc(t.missing, results.lacks):
			b.queue.reach(id, position) // If the document is still queued, it has changed again.
		case t.goal.effort <= 0 && !slices.ContainsFunc(t.missing[:t.owed], results.lacks):
			b.queue.reach(id, t.goal.position)
		case outage == nil && results.lacks(t.wanted[0]):
			continue // The time was up before its turn, so it keeps its place.
		}
		b.queue.requeue(id, suspect)
	}
	return outage, nil
}

// turn is the work on one document in takeTurns.
type turn struct {
	goal    *goal
	missing []passage // the missing passages, beginning with the goal's passages
	owed    int       // the number of the goal's passages in missing
	wanted  []passage // the first part of missing, which is embedded in this turn
}

func (b *builder) beginTurn(ctx context.Context, id string, position uint64, results *providerResults) (turn, error) {
	d, err := b.compare(ctx, b.index, id, results)
	if err != nil {
		return turn{}, err
	}
	results.parsed[id] = d.doc
	b.mu.Lock()
	t := turn{goal: b.queue.goalOf(id, position, d.missing)}
	b.mu.Unlock()
	var later []passage
	for _, p := range d.missing {
		if t.goal.passages[p.id] {
			t.missing = append(t.missing, p)
		} else {
			later = append(later, p)
		}
	}
	share := max(maxBatch, len(d.doc.passages)/maxTurns)
	t.owed, t.missing = len(t.missing), append(t.missing, later...)
	t.wanted = t.missing[:min(share, len(t.missing))]
	return t, nil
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
func (b *builder) store(ctx context.Context, l lane, jobs []job, results *providerResults) error {
	for {
		err := b.reconcile(ctx, jobs, results)
		if !errors.Is(err, errPostponed) {
			return err
		}
		b.setProblem(l, err.Error())
		if !task.Sleep(ctx, retryPause) {
			return ctx.Err()
		}
	}
}

// setProblem notes why a lane does not advance, or with "" that it does. It logs when that begins and ends.
func (b *builder) setProblem(l lane, problem string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch collection := b.index.source.Collection; {
	case b.problems[l] == "" && problem != "":
		b.log.Warn("embedding has to wait", "collection", collection, "error", problem)
	case b.problems[l] != "" && problem == "":
		b.log.Info("embedding continues", "collection", collection)
	}
	b.problems[l] = problem
}
