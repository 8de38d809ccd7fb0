package fsm

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

// keptChecksums is how many checksums a node reports. It also limits how many copies of the stores may wait
// to be hashed.
const keptChecksums = 16

// Checksum is the hash of all replicated data after the entry at Index. Nodes with the
// same data have the same hash at the same index.
type Checksum struct {
	Index  uint64 `json:"index"`
	Offset uint64 `json:"offset"`
	Hash   string `json:"hash"` // 16 hexadecimal digits
}

// Checksums returns the newest checksums of this node, up to 16, ordered by index.
func (f *FSM) Checksums() []Checksum { return f.checksums.list() }

// WaitChecksum waits for the checksum that the entry at index requested. It fails with
// the error of ctx, with ErrClosed, or with a fault if newer checksums have replaced
// it.
func (f *FSM) WaitChecksum(ctx context.Context, index uint64) (Checksum, error) {
	return f.checksums.wait(ctx, index)
}

// NextChecksum waits until there is a checksum beyond the given log index, and returns the newest checksum.
// It fails with the error of ctx or ErrClosed. If a checksum could not be computed, which can mean that the
// data is damaged, one call returns that error.
func (f *FSM) NextChecksum(ctx context.Context, after uint64) (Checksum, error) {
	return f.checksums.next(ctx, after)
}

// ChecksumTime returns how long it took to compute the newest checksum.
func (f *FSM) ChecksumTime() time.Duration {
	f.checksums.mu.Lock()
	defer f.checksums.mu.Unlock()
	return f.checksums.took
}

// checksums hashes immutable copies of the stores on a background goroutine, because hashing a large store
// takes too long to block apply.
type checksums struct {
	wg  sync.WaitGroup
	log *slog.Logger
	// wake signals that a job is pending. Its capacity is 1.
	wake   task.Signal
	cancel context.CancelFunc

	// requested is the checksum version that the current entry asks for. Only the applying goroutine uses
	// it.
	requested record.ChecksumVersion

	mu      sync.Mutex     // guards the fields below
	done    []Checksum     // finished checksums, sorted by log index
	pending []*checksumJob // waiting jobs, sorted by log index
	current *checksumJob   // the job that is being hashed, or nil
	newest  uint64         // the highest log index with a checksum request
	took    time.Duration
	// failed is the error of the last job. checksums.next returns it once and then clears it.
	failed  error
	changed chan struct{}
	closed  bool
}

// checksumJob is an immutable copy of the stores whose checksum is to be computed.
type checksumJob struct {
	*frozen
	version record.ChecksumVersion
}

func newChecksums(log *slog.Logger) *checksums {
	ctx, cancel := context.WithCancel(context.Background())
	c := &checksums{log: log, wake: task.NewSignal(), cancel: cancel, changed: make(chan struct{})}
	c.wg.Go(func() { c.run(ctx) })
	return c
}

// request stages a record.Checksum. Once the entry has been applied, the caller must call start or skip.
func (c *checksums) request(change *record.Change, index uint64, rec []byte) (record.Result, error) {
	r, err := record.DecodeChecksum(rec)
	c.requested = max(c.requested, r.Version)
	return record.Result{Kind: record.KindChecksum, Offset: change.Offset, Index: index}, err
}

// start queues z, an immutable copy of the stores. The background goroutine hashes z and then releases it.
// start never blocks: if the queue is full, it drops the oldest queued copy.
func (c *checksums) start(z *frozen) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) == keptChecksums {
		c.release(c.pending[0])
		c.pending = slices.Delete(c.pending, 0, 1)
	}
	c.pending = append(c.pending, &checksumJob{frozen: z, version: c.requested})
	c.newest, c.requested = z.index, 0
	c.notify()
	c.wake.Notify()
}

// skip records that there will be no hash for the entry at index.
func (c *checksums) skip(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest, c.requested = index, 0
	c.notify()
}

func (c *checksums) release(z *checksumJob) {
	if err := z.release(); err != nil {
		c.log.Warn("cannot release a frozen state", "error", err)
	}
}

// notify wakes all waiting goroutines. It is called with mu held.
func (c *checksums) notify() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *checksums) run(ctx context.Context) {
	for ctx.Err() == nil {
		z := c.take()
		if z == nil {
			select {
			case <-ctx.Done():
				return
			case <-c.wake:
			}
			continue
		}
		start := time.Now()
		hash, err := z.hash(ctx)
		if err != nil && ctx.Err() == nil {
			c.log.Error("cannot compute a checksum", "index", z.index, "error", err)
		}
		c.release(z)
		c.finish(z, hash, err, time.Since(start))
	}
}

func (c *checksums) take() *checksumJob {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) == 0 {
		return nil
	}
	c.current = c.pending[0]
	c.pending = slices.Delete(c.pending, 0, 1)
	return c.current
}

func (c *checksums) finish(z *checksumJob, hash string, err error, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current, c.took = nil, took
	c.failed = err
	if err == nil {
		c.add(Checksum{Index: z.index, Offset: z.offset, Hash: hash})
	}
	c.notify()
}

// add stores sum, unless a checksum with the same index exists. A checksum from a snapshot therefore never
// overwrites a checksum that this node has computed. It is called with mu held.
func (c *checksums) add(sum Checksum) {
	i, found := c.find(sum.Index)
	if found {
		return
	}
	c.done = slices.Insert(c.done, i, sum)
	if extra := len(c.done) - keptChecksums; extra > 0 {
		c.done = slices.Delete(c.done, 0, extra)
	}
}

func (c *checksums) find(index uint64) (i int, found bool) {
	return slices.BinarySearchFunc(c.done, index, func(s Checksum, index uint64) int {
		return cmp.Compare(s.Index, index)
	})
}

// drain waits until no checksum job is queued or running.
func (c *checksums) drain() {
	for {
		c.mu.Lock()
		changed, busy := c.changed, c.current != nil || len(c.pending) > 0
		c.mu.Unlock()
		if !busy {
			return
		}
		<-changed
	}
}

// restore adds the checksums of a snapshot.
func (c *checksums) restore(sums []Checksum) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, sum := range sums {
		c.add(sum)
		c.newest = max(c.newest, sum.Index)
	}
	c.notify()
}

func (c *checksums) list() []Checksum {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.done)
}

func (c *checksums) wait(ctx context.Context, index uint64) (Checksum, error) {
	for {
		sum, changed, err := c.lookup(index)
		if err != nil || changed == nil {
			return sum, err
		}
		select {
		case <-ctx.Done():
			return Checksum{}, ctx.Err()
		case <-changed:
		}
	}
}

func (c *checksums) next(ctx context.Context, after uint64) (Checksum, error) {
	for {
		c.mu.Lock()
		changed, closed := c.changed, c.closed
		if n := len(c.done); n > 0 && c.done[n-1].Index > after {
			defer c.mu.Unlock()
			return c.done[n-1], nil
		}
		failed := c.failed
		c.failed = nil
		c.mu.Unlock()
		if closed {
			return Checksum{}, ErrClosed
		}
		if failed != nil {
			return Checksum{}, failed
		}
		select {
		case <-ctx.Done():
			return Checksum{}, ctx.Err()
		case <-changed:
		}
	}
}

// lookup returns the checksum at index if it is ready. Otherwise it returns a channel to wait on, or an
// error if the checksum will never be available.
func (c *checksums) lookup(index uint64) (Checksum, <-chan struct{}, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i, found := c.find(index); found {
		return c.done[i], nil, nil
	}
	if c.closed {
		return Checksum{}, nil, ErrClosed
	}
	expected := c.current != nil && c.current.index == index ||
		slices.ContainsFunc(c.pending, func(z *checksumJob) bool { return z.index == index })
	if !expected && index <= c.newest {
		return Checksum{}, nil, fault.New(fault.NotFound,
			"the checksum at index %d is not available; the newest is at index %d", index, c.newest)
	}
	return Checksum{}, c.changed, nil
}

func (c *checksums) close() {
	c.cancel()
	c.wg.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, z := range c.pending {
		c.release(z)
	}
	c.closed, c.pending = true, nil
	c.notify()
}

// hash computes the checksum. It covers:
//
//   - the store's offset, its time, and the hash chain of its events;
//   - the keys and the idempotency table, encoded as in a snapshot;
//   - a digest of each vector collection, and a digest of the SQL database;
//   - the replicated state of the packages sqltx and plan.
//
// Derived data and data that is local to this node are not included.
func (z *checksumJob) hash(ctx context.Context) (string, error) {
	d := xxhash.New()
	_, _ = d.Write(z.appendPosition(nil))
	write := func(block []byte) error {
		_, _ = d.Write(block)
		return ctx.Err()
	}
	err := z.state.Encode(write)
	if err == nil {
		err = z.idempotency.Encode(write)
	}
	if err == nil {
		err = z.vectors.Digest(ctx, write)
	}
	if err == nil {
		err = z.sql.Digest(ctx, z.version, write)
	}
	if err == nil {
		err = z.sqlTx.Encode(write)
	}
	if err == nil {
		err = z.queries.Encode(write)
	}
	return fmt.Sprintf("%016x", d.Sum64()), err
}
