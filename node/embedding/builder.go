package embedding

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// reportInterval is the shortest time between two reports.
	reportInterval = 250 * time.Millisecond
	// Even if no document changes, a report is renewed once it is reportLag events old, because Status reads the events
	// that follow it. The builder learns of these events after idleInterval.
	reportLag    = 4096
	idleInterval = 500 * time.Millisecond
)

var (
	errDropped = errors.New("the collection of the passages was dropped")
	errGap     = errors.New("the event log lacks some changes")
)

// builder keeps one index in step with its documents, in three goroutines. follow handles every change as far as that
// needs no provider, and queues the rest for drain. publish tells the other nodes how far they have come.
type builder struct {
	*worker
	index    *index
	embedder embedder
	queued   task.Signal
	// reconciling is held from a comparison until its difference is written, and is handed over in order.
	reconciling *semaphore.Weighted

	mu       sync.Mutex
	queue    *queue
	position uint64 // the offset up to which follow has examined all changes; only follow writes it
	changed  uint64 // the position at which follow has last seen a document change
	problem  string // the reason why the queue does not advance
}

func newBuilder(w *worker, x *index) *builder {
	return &builder{
		worker: w, index: x, queued: task.NewSignal(), reconciling: semaphore.NewWeighted(1), queue: newQueue(),
		embedder: embedder{provider: w.provider, index: x, slots: w.slots, size: newBatchSize()},
	}
}

// run continues from the last report, until ctx ends or an error occurs.
func (b *builder) run(ctx context.Context) error {
	last, err := b.readReport(ctx, b.index)
	if errors.Is(err, errDropped) {
		err = b.create(b.index)
	}
	if err != nil {
		return err
	}
	b.position, b.problem = last.Done, last.Error
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return b.follow(ctx) })
	group.Go(func() error { return b.drain(ctx) })
	group.Go(func() error { return b.publish(ctx) })
	return group.Wait()
}

// readReport returns the last report on x. It fails with errDropped if x has no vector collection.
func (b *builder) readReport(ctx context.Context, x *index) (last report, err error) {
	cluster, exists := b.node.ClusterID(), false
	err = b.look(ctx, func(v *fsm.View) { last, exists = x.lastReport(v, cluster), x.exists(v) })
	if err == nil && !exists {
		err = errDropped
	}
	return last, err
}

// follow reconciles the documents that change, or all documents whenever the event log cannot tell which have changed.
func (b *builder) follow(ctx context.Context) error {
	for {
		if err := b.followEvents(ctx); !errors.Is(err, errGap) {
			return err
		}
		start := b.node.Offset()
		err := b.sweep(ctx, b.index, func(ids []string) error {
			jobs := make([]job, len(ids))
			for i, id := range ids {
				jobs[i] = job{id, b.position}
			}
			return b.reconcileAt(ctx, jobs, start)
		})
		if err != nil {
			return err
		}
		b.advance(start, true)
	}
}

// followEvents follows the event log until an error occurs, such as errGap.
func (b *builder) followEvents(ctx context.Context) error {
	if b.position == 0 {
		return errGap
	}
	changes := b.subscribe(b.index.documentPrefix(), b.position)
	defer changes.Close()
	for ctx.Err() == nil {
		jobs, err := b.gather(ctx, changes)
		if err != nil {
			return err
		}
		position, _ := changes.Position()
		if err := b.reconcileAt(ctx, jobs, position); err != nil {
			return err
		}
		b.advance(position, len(jobs) > 0)
	}
	return ctx.Err()
}

// gather returns the documents of the next events, or none after idleInterval. A document that keeps changing is
// returned once for many events.
func (b *builder) gather(ctx context.Context, changes *event.Subscription) ([]job, error) {
	ctx, cancel := context.WithTimeout(ctx, idleInterval)
	defer cancel()
	changed := newQueue()
	for more := true; more; more = changes.HasMore() && changed.len() < lookups && ctx.Err() == nil {
		batch, err := changes.Next(ctx, 0)
		if batch.Gap != nil || errors.Is(err, event.ErrCorrupt) {
			return nil, errGap
		}
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
		for j := range b.index.changesIn(batch) {
			changed.add(j)
		}
	}
	return changed.first(changed.len()), nil
}

// reconcileAt reconciles documents without the provider, as they are at the given offset or later.
func (b *builder) reconcileAt(ctx context.Context, jobs []job, offset uint64) error {
	if err := b.node.Await(ctx, node.Read{MinOffset: offset}); err != nil {
		return err
	}
	// A full cluster must not hold up the deletes that follow. drain retries what was postponed.
	if err := b.reconcile(ctx, jobs, &providerResults{}); !errors.Is(err, errPostponed) {
		return err
	}
	return nil
}

// advance notes that all events up to position are examined, and whether any of them may have changed a document.
func (b *builder) advance(position uint64, changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.position = position
	if changed {
		b.changed = position
	}
}

// reconcile writes the differences between the index and some documents. Afterwards, those of them that still differ
// are in the queue, even if the error is errPostponed.
func (b *builder) reconcile(ctx context.Context, jobs []job, results *providerResults) (refused error) {
	for len(jobs) > 0 {
		n, err := b.reconcileSome(ctx, jobs, results)
		if err != nil && !errors.Is(err, errPostponed) {
			return err
		}
		jobs, refused = jobs[n:], cmp.Or(refused, err)
	}
	return refused
}

// reconcileSome is like reconcile, but stops after a few transactions' worth of passages, and returns the number of
// jobs that it has handled.
func (b *builder) reconcileSome(ctx context.Context, jobs []job, results *providerResults) (int, error) {
	if err := b.reconciling.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer b.reconciling.Release(1)
	var (
		removals, additions []node.Operation
		complete            []bool
		passages            int
	)
	for len(complete) < len(jobs) && passages < 4*record.MaxTx {
		d, err := b.compare(ctx, b.index, jobs[len(complete)].id, results)
		if err != nil {
			return 0, err
		}
		removals, additions = append(removals, d.removals...), append(additions, d.additions...)
		complete = append(complete, len(d.missing) == 0)
		passages += len(d.doc.passages) + len(d.removals)
	}
	err := b.lease.write(b.index.source, removals...)
	if err == nil {
		err = b.lease.write(b.index.source, additions...)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for i, j := range jobs[:len(complete)] {
		if complete[i] && err == nil {
			b.queue.remove(j.id)
		} else {
			b.queue.add(j)
			b.queued.Notify()
		}
	}
	return len(complete), err
}

// publish stores a report whenever the last one is outdated, and ends a switch when the index is ready for it.
func (b *builder) publish(ctx context.Context) error {
	for task.Sleep(ctx, reportInterval) {
		last, err := b.readReport(ctx, b.index)
		if err != nil {
			return err
		}
		var operations []node.Operation
		r, due := b.nextReport(last)
		if due {
			operations = append(operations, putKey(b.index.reportKey(), &r))
		}
		if b.mayReplaceActive(ctx, r) {
			switched := *b.index.source
			switched.Active, switched.Next = b.index, nil
			operations = append(operations, switched.put())
		}
		if err := b.lease.write(b.index.source, operations...); err != nil && !errors.Is(err, errPostponed) {
			return err
		}
	}
	return ctx.Err()
}

// nextReport returns the current report, and whether it should replace last.
func (b *builder) nextReport(last report) (r report, due bool) {
	r = report{Round: b.index.source.Round, Cluster: b.node.ClusterID()}
	b.mu.Lock()
	defer b.mu.Unlock()
	r.Done, r.Queued = b.queue.done(b.position), b.queue.len()
	if r.Queued > 0 {
		r.Error = b.problem
	}
	idle := r.Queued == 0 && last.Queued == 0 && last.Done >= b.changed
	return r, r != last && (!idle || r.Done >= last.Done+reportLag)
}

// mayReplaceActive reports whether b builds the next index, and r shows it to be about as complete as the active one.
func (b *builder) mayReplaceActive(ctx context.Context, r report) bool {
	if b.index != b.index.source.Next || r.Done == 0 || r.Error != "" {
		return false
	}
	active, _ := b.readReport(ctx, b.index.source.Active) // Without a report, its queue counts as empty.
	return r.Queued <= active.Queued+maxBatch
}
