package node

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/reserve"
)

const (
	// indexShare: the indexes of updates may take a quarter of the smallest member's memory. That is
	// within the reserve, so that a queue which has filled the store can still have one.
	indexShare = 4
	// indexInUse is for how many ms after its use an index is not dropped in favor of another.
	indexInUse = 10_000
	// indexRetry is the pause after an index could not be had, and indexTimeout limits an attempt.
	indexRetry   = 5 * time.Second
	indexTimeout = 2 * time.Minute
	// indexWait is how long a request without a deadline waits for its index.
	indexWait = 15 * time.Second
	// The indexer remembers up to maxWishes orders, for about wishAge after their first update.
	maxWishes = 4096
	wishAge   = time.Minute
	// maxQueuedBuilds is how many indexes may wait to be built.
	maxQueuedBuilds = 16
)

// indexer decides which ordered indexes all nodes keep for updates: those of updates that recur, as
// far as memory allows. It builds one at a time.
type indexer struct {
	store     *fsm.FSM
	members   *cluster.Members
	memory    *host.Memory
	log       *slog.Logger
	replicate replicateFunc

	builds chan *wish

	mu     sync.Mutex
	wishes map[uint64]*wish // by a hash of the collection and the order; a collision only delays an index
}

// wish is an index that an update would have used. indexer.mu guards it.
type wish struct {
	firstAt time.Time
	retryAt time.Time

	// While it is queued or being built.
	collection string
	order      *filter.Sort
	done       chan struct{}
}

// indexes returns the indexes of a collection, or all if it is empty.
func (x *indexer) indexes(collection string) (all []state.Index) {
	x.store.View(func(v *fsm.View) { all = v.State.Indexes(collection) })
	return all
}

// find returns an index, or nil.
func (x *indexer) find(collection string, order *filter.Sort) *state.Index {
	all := x.indexes(collection)
	if i := slices.IndexFunc(all, func(in state.Index) bool { return in.Order.String() == order.String() }); i >= 0 {
		return &all[i]
	}
	return nil
}

// enabled reports whether apply uses an index.
func (x *indexer) enabled(collection string, order *filter.Sort) bool {
	in := x.find(collection, order)
	return in != nil && in.Enabled
}

// request notes that an update lacks an index. If that is being built, it waits for it. The
// update that starts the build pays for it.
func (x *indexer) request(ctx context.Context, collection string, order *filter.Sort, m Meter) error {
	done, started := x.wish(collection, order)
	if done == nil {
		return nil
	}
	if started {
		if err := beginScan(ctx, m); err != nil {
			return err
		}
		defer endScan(m)
	}
	awaitIndex(ctx, done)
	return nil
}

// awaitIndex waits for the end of a build, but for at most half of the time that ctx has left.
func awaitIndex(ctx context.Context, built <-chan struct{}) {
	wait := indexWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = time.Until(deadline) / 2
	}
	select {
	case <-built:
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// wish returns a channel that is closed when the attempt to build an index ends; nil = there is none.
func (x *indexer) wish(collection string, order *filter.Sort) (done <-chan struct{}, started bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	name, now := xxhash.Sum64String(collection+order.String()), time.Now()
	w := x.wishes[name]
	switch {
	case w != nil && w.done != nil:
		return w.done, false
	case w == nil || now.Sub(w.firstAt) > wishAge:
		if len(x.wishes) >= maxWishes {
			clear(x.wishes)
		}
		x.wishes[name] = &wish{firstAt: now}
		return nil, false
	case now.Before(w.retryAt) || len(x.builds) == cap(x.builds):
		return nil, false
	}
	w.collection, w.order, w.done = collection, order, make(chan struct{})
	x.builds <- w
	return w.done, true
}

// run builds the indexes that are wished for.
func (x *indexer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case w := <-x.builds:
			if err := x.build(ctx, w.collection, w.order); err != nil {
				x.log.Debug("cannot build an index for updates", "collection", w.collection, "error", err)
			}
			x.mu.Lock()
			close(w.done)
			*w = wish{firstAt: time.Now(), retryAt: time.Now().Add(indexRetry)}
			x.mu.Unlock()
		}
	}
}

// build has all members build an index, if there is room for it, and enables it when they have. So
// apply does not wait for it.
func (x *indexer) build(ctx context.Context, collection string, order *filter.Sort) error {
	ctx, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	began, rec := time.Now(), record.DocIndex{Op: record.BuildIndex, Collection: collection, Order: order.Fields()}
	if x.find(collection, order) == nil {
		var documents *state.Documents
		x.store.View(func(v *fsm.View) {
			if v.Dropped == nil {
				documents = v.State.Copy().Documents(collection, v.Time)
			}
		})
		if documents == nil {
			return nil // their size is not known
		}
		bytes := documents.IndexBytes(order)
		victims, fits := makeRoom(x.indexes(""), collection, x.share(ctx)-bytes, x.store.Now()-indexInUse)
		if !fits {
			return nil
		}
		if err := x.drop(ctx, victims); err != nil {
			return err
		}
		rec.Bytes = uint64(bytes)
		if _, err := x.replicate(ctx, rec.Append(nil)); err != nil {
			return err
		}
	}
	in := x.find(collection, order)
	if in == nil || in.Enabled {
		return nil
	}
	select {
	case <-in.Built:
	case <-ctx.Done():
		return ctx.Err()
	}
	awaitMembers(ctx, x.members, time.Since(began), func(i cluster.Info) bool { return i.Indexing })
	rec.Op = record.EnableIndex
	_, err := x.replicate(ctx, rec.Append(nil))
	return err
}

// share returns how much memory all indexes may take.
func (x *indexer) share(ctx context.Context) int64 {
	_, own := x.memory.Usage()
	smallest := cmp.Or(own, math.MaxInt64)
	for _, m := range x.members.Poll(ctx) {
		smallest = min(smallest, cmp.Or(cluster.DecodeInfo(m.Info).MemoryLimit, math.MaxInt64))
	}
	return int64(smallest / indexShare)
}

// makeRoom returns the least recently used indexes without which the others take at most some bytes,
// and a collection may have another. It spares those that were used after a time.
func makeRoom(all []state.Index, collection string, bytes, usedAfter int64) (victims []state.Index, fits bool) {
	slices.SortStableFunc(all, func(a, b state.Index) int { return cmp.Compare(a.UsedAt, b.UsedAt) })
	slots := state.MaxIndexes - 1
	for _, in := range all {
		bytes -= in.Bytes
		if in.Collection == collection {
			slots--
		}
	}
	for _, in := range all {
		own := in.Collection == collection
		if in.UsedAt > usedAfter || bytes >= 0 && (slots >= 0 || !own) {
			continue
		}
		victims = append(victims, in)
		bytes += in.Bytes
		if own {
			slots++
		}
	}
	return victims, bytes >= 0 && slots >= 0
}

func (x *indexer) drop(ctx context.Context, victims []state.Index) error {
	for _, in := range victims {
		rec := record.DocIndex{Op: record.DropIndex, Collection: in.Collection, Order: in.Order.Fields()}
		if _, err := x.replicate(ctx, rec.Append(nil)); err != nil {
			return err
		}
	}
	return nil
}

// trim drops indexes when they have outgrown their share of this node's memory.
func (x *indexer) trim(ctx context.Context) {
	for task.Sleep(ctx, reserve.Interval) {
		_, limit := x.memory.Usage()
		if limit == 0 {
			continue
		}
		victims, _ := makeRoom(x.indexes(""), "", int64(limit/indexShare), math.MaxInt64)
		attempt, cancel := context.WithTimeout(ctx, indexRetry)
		if err := x.drop(attempt, victims); err != nil {
			x.log.Debug("cannot drop an index for updates", "error", err)
		}
		cancel()
	}
}

// isIndexing reports whether an index is being built.
func isIndexing(store *fsm.FSM) (building bool) {
	store.View(func(v *fsm.View) { building = v.State.Indexing() })
	return building
}
