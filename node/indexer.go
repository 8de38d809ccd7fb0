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
	// The indexes that speed up updates by filter may use 1/indexShare of the lowest memory limit of any member.
	// That amount fits in the memory that nodes keep in reserve, so an index can be built even if the store is
	// full. For example, if a job queue has filled the store, workers can still get the index that they need to
	// claim jobs.
	indexShare = 4
	// indexInUseMS is how long after its last use an index is protected from eviction by a new index.
	indexInUseMS = 10_000
	// indexRetry is the pause before a failed index build is retried. indexTimeout is the time limit of one
	// build.
	indexRetry   = 5 * time.Second
	indexTimeout = 2 * time.Minute
	// indexWait is how long a request without a deadline waits for its index.
	indexWait = 15 * time.Second
	// The indexer remembers up to maxIndexRequests missing indexes, each for about indexRequestTTL after
	// the first update that needed it.
	maxIndexRequests = 4096
	indexRequestTTL  = time.Minute
	// maxQueuedBuilds is how many indexes may wait to be built.
	maxQueuedBuilds = 16
)

// indexer decides which ordered indexes all nodes keep to speed up updates by filter. It creates an index
// when the same kind of update recurs and memory allows. It builds one index at a time.
type indexer struct {
	store     *fsm.FSM
	members   *cluster.Members
	memory    *host.Memory
	log       *slog.Logger
	replicate replicateFunc

	builds chan *indexRequest

	mu sync.Mutex
	// requests is keyed by a hash of the collection and the sort order. A hash collision only delays an
	// index.
	requests map[uint64]*indexRequest
}

// indexRequest tracks a missing index that an update would have used. It is guarded by indexer.mu.
type indexRequest struct {
	firstAt time.Time
	retryAt time.Time

	// The following fields are set only while the index is queued or being built.
	collection string
	order      *filter.Sort
	done       chan struct{}
}

// indexes returns the indexes of collection, or of all collections if the name is empty.
func (x *indexer) indexes(collection string) (all []state.Index) {
	x.store.View(func(v *fsm.View) { all = v.State.Indexes(collection) })
	return all
}

// find returns the index of collection with the given sort order, or nil.
func (x *indexer) find(collection string, order *filter.Sort) *state.Index {
	all := x.indexes(collection)
	if i := slices.IndexFunc(all, func(in state.Index) bool { return in.Order.String() == order.String() }); i >= 0 {
		return &all[i]
	}
	return nil
}

// enabled reports whether collection has an index with the given sort order, and that index is ready for use by
// updates.
func (x *indexer) enabled(collection string, order *filter.Sort) bool {
	in := x.find(collection, order)
	return in != nil && in.Enabled
}

// request records that an update needs an index of collection in the given sort order, and waits for the index
// if it is being built. If this call starts the build, the wait is reported to m as scan time.
func (x *indexer) request(ctx context.Context, collection string, order *filter.Sort, m Meter) error {
	done, started := x.enqueue(collection, order)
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

// enqueue records a request for an index, and queues its build if the index was also requested recently.
// done is closed when the build ends, and is nil if no build is pending. started is true if this call
// queued the build.
func (x *indexer) enqueue(collection string, order *filter.Sort) (done <-chan struct{}, started bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	name, now := xxhash.Sum64String(collection+order.String()), time.Now()
	req := x.requests[name]
	switch {
	case req != nil && req.done != nil:
		return req.done, false
	case req == nil || now.Sub(req.firstAt) > indexRequestTTL:
		if len(x.requests) >= maxIndexRequests {
			clear(x.requests)
		}
		x.requests[name] = &indexRequest{firstAt: now}
		return nil, false
	case now.Before(req.retryAt) || len(x.builds) == cap(x.builds):
		return nil, false
	}
	req.collection, req.order, req.done = collection, order, make(chan struct{})
	x.builds <- req
	return req.done, true
}

// run builds the queued indexes until ctx ends.
func (x *indexer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case req := <-x.builds:
			if err := x.build(ctx, req.collection, req.order); err != nil {
				x.log.Debug("cannot build an index for updates", "collection", req.collection, "error", err)
			}
			x.mu.Lock()
			close(req.done)
			*req = indexRequest{firstAt: time.Now(), retryAt: time.Now().Add(indexRetry)}
			x.mu.Unlock()
		}
	}
}

// build makes all members build an index if there is enough memory. It waits for the members before it
// enables the index, so that applying an update does not have to wait for the build.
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
			// A snapshot is being installed, so the size of the documents is unknown.
			return nil
		}
		bytes := documents.IndexBytes(order)
		victims, fits := makeRoom(x.indexes(""), collection, x.share(ctx)-bytes, x.store.Now()-indexInUseMS)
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

// makeRoom selects the least recently used indexes to evict so that the rest fit in maxBytes and collection
// has a free slot for one more index. It never selects an index that was used after usedAfter. fits reports
// whether evicting the victims is enough.
func makeRoom(all []state.Index, collection string, maxBytes, usedAfter int64) (victims []state.Index, fits bool) {
	slices.SortStableFunc(all, func(a, b state.Index) int { return cmp.Compare(a.UsedAt, b.UsedAt) })
	free, slots := maxBytes, state.MaxIndexes-1
	for _, in := range all {
		free -= in.Bytes
		if in.Collection == collection {
			slots--
		}
	}
	for _, in := range all {
		own := in.Collection == collection
		if in.UsedAt > usedAfter || free >= 0 && (slots >= 0 || !own) {
			continue
		}
		victims = append(victims, in)
		free += in.Bytes
		if own {
			slots++
		}
	}
	return victims, free >= 0 && slots >= 0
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
