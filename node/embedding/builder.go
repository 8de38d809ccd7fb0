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

// builder keeps one index in step with its documents, in several goroutines. follow handles every change as far as
// that needs no provider, and queues the rest for drain, which runs once for each lane. publish tells the other nodes
// how far they have come. The builder of the next index also runs watchMemory and completeSwitch.
type builder struct {
	*worker
	index     *index
	queued    [lanes]task.Signal
	allowance allowance
	// reconciling is held from a comparison until its difference is written, and is handed over in order.
	reconciling *semaphore.Weighted

	mu       sync.Mutex
	queue    *queue
	position uint64        // the offset up to which follow has examined all changes; only follow writes it
	changed  uint64        // the position at which follow has last seen a document change
	problems [lanes]string // the reason why a lane does not advance
	embedded int           // counts the passages that have got a vector or a refusal
	hold     hold
}

func newBuilder(w *worker, x *index) *builder {
	return &builder{
		worker: w, index: x, queued: [lanes]task.Signal{task.NewSignal(), task.NewSignal()},
		reconciling: semaphore.NewWeighted(1), queue: newQueue(),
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
	b.position, b.problems[mainLane], b.hold = last.Done, last.Error, hold{last.Held, last.Done}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return b.follow(ctx) })
	group.Go(func() error { return b.publish(ctx) })
	shared := new(pause)
	for l := range lanes {
		group.Go(func() error { return b.drain(ctx, newEmbedder(b.provider, b.index, l, b.slots[l], shared)) })
	}
	if b.index.isNext() {
		group.Go(func() error { return b.watchMemory(ctx) })
		group.Go(func() error { return b.completeSwitch(ctx) })
	}
	return group.Wait()
}

// readReport returns the last report on x. It fails with errDropped if x has no vector collection.
func (s *Service) readReport(ctx context.Context, x *index) (last report, err error) {
	cluster, exists := s.node.ClusterID(), false
	err = s.view(ctx, func(v *fsm.View) { last, exists = x.lastReport(v, cluster), x.exists(v) })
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
				jobs[i] = job{id: id, done: b.position, isBulk: true}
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
		jobs, err := b.index.gather(ctx, changes)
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
func (x *index) gather(ctx context.Context, changes *event.Subscription) ([]job, error) {
	ctx, cancel := context.WithTimeout(ctx, idleInterval)
	defer cancel()
	var changed jobList
	for more := true; more; more = changes.HasMore() && len(changed.jobs) < lookups && ctx.Err() == nil {
		batch, err := changes.Next(ctx, 0)
		if batch.Gap != nil || errors.Is(err, event.ErrCorrupt) {
			return nil, errGap
		}
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
		for j := range x.changesIn(batch) {
			changed.add(j)
		}
	}
	return changed.jobs, nil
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

// reconcile writes the differences between the index and some documents. Afterwards, the documents that still differ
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
	b.workUntil(time.Now())
	var (
		removals, additions []node.Operation
		needs               []need
		passages            int
	)
	for len(needs) < len(jobs) && passages < 4*record.MaxTx {
		d, err := b.compare(ctx, b.index, jobs[len(needs)].id, results)
		if err != nil {
			return 0, err
		}
		removals, additions = append(removals, d.removals...), append(additions, d.additions...)
		needs = append(needs, d.need())
		passages += len(d.doc.passages) + len(d.removals)
	}
	err := b.lease.write(b.index.source, removals...)
	if err == nil {
		err = b.lease.write(b.index.source, additions...)
	}
	for _, op := range additions {
		b.allowance.bytes.Add(-int64(sizeOf(op, b.index.source)))
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for i, j := range jobs[:len(needs)] {
		if needs[i].passages == 0 && err == nil {
			b.queue.remove(j.id)
			continue
		}
		b.queue.add(j, needs[i])
		for _, signal := range b.queued {
			signal.Notify()
		}
	}
	return len(needs), err
}

// progress is the state of a builder at one moment.
type progress struct {
	position, changed uint64
	done              uint64 // the offset up to which all changes are embedded or set aside
	queued, passages  int    // the documents that wait, and their missing passages
	arrived, embedded int    // see queue.arrived and builder.embedded
	problem           string // the reason why some of them do not advance
	hold              hold
}

func (b *builder) progress() progress {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := progress{
		position: b.position, changed: b.changed, done: min(b.position, b.queue.done()),
		queued: b.queue.len(), passages: b.queue.passages, hold: b.hold,
		arrived: b.queue.arrived, embedded: b.embedded,
	}
	for l := range lanes {
		if !b.queue.isEmpty(l) {
			p.problem = cmp.Or(p.problem, b.problems[l])
		}
	}
	return p
}

// publish keeps the report current.
func (b *builder) publish(ctx context.Context) error {
	for task.Sleep(ctx, reportInterval) {
		if err := b.storeReport(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// storeReport replaces the last report if it is outdated, and the cluster has room.
func (b *builder) storeReport(ctx context.Context) error {
	last, err := b.readReport(ctx, b.index)
	if err != nil {
		return err
	}
	r, due := b.nextReport(last)
	if due || r.Queued > 0 {
		b.workUntil(time.Now())
	}
	if !due {
		return nil
	}
	if err := b.lease.write(b.index.source, putKey(b.index.reportKey(), &r)); !errors.Is(err, errPostponed) {
		return err
	}
	return nil
}

// nextReport returns the current report, and whether it should replace last.
func (b *builder) nextReport(last report) (r report, due bool) {
	p := b.progress()
	r = report{
		Done: p.done, Queued: p.queued, Error: p.problem, Held: p.hold.reason,
		Round: b.index.source.Round, Cluster: b.node.ClusterID(),
	}
	if r.Held != "" && p.changed > p.hold.offset {
		r.Done = min(r.Done, p.hold.offset) // The later changes may end the hold.
	}
	idle := r.Queued == 0 && last.Queued == 0 && last.Done >= p.changed && r.Held == last.Held
	return r, r != last && (!idle || r.Done >= last.Done+reportLag)
}
