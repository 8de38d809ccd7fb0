package embedding

import (
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// Under steady writes, the queue may never be empty. A switch then ends after keptUpPeriods in a row in which the
	// provider has kept up with the writes, or after setbackPeriods in all in which it has not reduced the queue.
	period         = 2 * time.Second
	keptUpPeriods  = 3
	setbackPeriods = 10

	// reviewShare limits the time that is spent on reviewing a held switch to 1/reviewShare.
	reviewShare = 10
)

// hold is the reason why the next index must not replace the active index.
type hold struct {
	reason string // empty if there is none
	offset uint64 // the reason takes the changes up to this offset into account
}

// completeSwitch makes the next index the active index, as soon as it has caught up and nothing holds it.
func (b *builder) completeSwitch(ctx context.Context) error {
	for {
		wasHeld := b.progress().hold.reason != ""
		await := b.catchUp
		if wasHeld {
			await = b.awaitReview
		}
		if err := await(ctx); err != nil {
			return err
		}
		began, offset := time.Now(), b.progress().done
		reason, err := b.reasonToHold(ctx)
		if err != nil {
			return err
		}
		b.setHold(hold{reason, offset})
		if reason == "" && !wasHeld {
			if err := b.activate(ctx); !errors.Is(err, errPostponed) {
				return err
			}
		}
		b.workUntil(time.Now().Add(reviewShare * time.Since(began)))
		task.Sleep(ctx, reviewShare*time.Since(began))
	}
}

// activate replaces the active index. The builder that succeeds b continues from the report.
func (b *builder) activate(ctx context.Context) error {
	if err := b.storeReport(ctx); err != nil {
		return err
	}
	switched := *b.index.source
	switched.Active, switched.Next = b.index, nil
	return b.lease.write(b.index.source, switched.put())
}

func (b *builder) setHold(h hold) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if h.reason != "" && b.hold.reason == "" {
		b.log.Warn("a switch is held", "collection", b.index.source.Collection, "reason", h.reason)
	}
	b.hold = h
}

// catchUp waits until the next index has the documents that existed at the beginning of the switch, then until it has
// those that were written meanwhile, and then until its queue is empty or the writes prove steady.
func (b *builder) catchUp(ctx context.Context) error {
	if err := b.awaitProgress(ctx, func(p progress) bool { return p.done > 0 }); err != nil {
		return err
	}
	goal := b.progress().position
	if err := b.awaitProgress(ctx, func(p progress) bool { return p.done >= goal }); err != nil {
		return err
	}
	trend := writeTrend{before: b.progress(), began: time.Now()}
	return b.awaitProgress(ctx, func(p progress) bool {
		if trend.isSteady(p) {
			return true
		}
		if p.queued > 0 {
			return false
		}
		// The queue may be empty only because the changes that the active index has are not yet examined.
		active, _ := b.readReport(ctx, b.index.source.Active)
		return p.position >= active.Done
	})
}

// writeTrend compares the writes with the progress of the provider, in periods.
type writeTrend struct {
	before           progress // at the beginning of the period
	began            time.Time
	keptUp, setbacks int
}

// isSteady reports whether writes go on in such a way that waiting for an empty queue has no prospect. It is false
// unless p ends a period in which passages have arrived and the provider has worked.
func (t *writeTrend) isSteady(p progress) bool {
	arrived, growth := p.arrived-t.before.arrived, p.passages-t.before.passages
	embedded := p.embedded - t.before.embedded
	if time.Since(t.began) < period || embedded == 0 { // A period lasts until the provider has answered.
		return false
	}
	t.before, t.began = p, time.Now()
	if arrived == 0 || p.problem != "" {
		t.keptUp = 0
		return false
	}
	if p.passages <= embedded {
		t.keptUp++
	} else {
		t.keptUp = 0
	}
	if growth < 0 {
		return t.keptUp >= keptUpPeriods
	}
	t.setbacks++
	return t.keptUp >= keptUpPeriods || t.setbacks >= setbackPeriods
}

// awaitReview waits until the next index has changes that the reason for its hold does not take into account.
func (b *builder) awaitReview(ctx context.Context) error {
	return b.awaitProgress(ctx, func(p progress) bool { return min(p.changed, p.done) > p.hold.offset })
}

func (b *builder) awaitProgress(ctx context.Context, suffices func(progress) bool) error {
	const pollInterval = 50 * time.Millisecond
	for ctx.Err() == nil && !suffices(b.progress()) {
		task.Sleep(ctx, pollInterval)
	}
	return ctx.Err()
}
