package vector

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/resources"
	"github.com/kissvdb/kissvdb/internal/task"
)

// maintainer does the background work on collections: it quantizes new rows, builds graphs, vacuums, and
// removes dropped collections. One goroutine builds graphs, and another does the remaining, quicker work.
type maintainer struct {
	s      *Store
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// maintain wakes the goroutine that runs quickRound. Its capacity is 1.
	maintain task.Signal
	// buildGraphs wakes the goroutine that builds graphs. Its capacity is 1.
	buildGraphs task.Signal

	// garbage estimates the bytes that graph builds have made unreachable. See addGarbage.
	garbage atomic.Int64

	mu    sync.Mutex
	trash []*directory // directories waiting to be removed
}

const (
	// quickPeriod is the minimum interval between calls of quickRound, which quantizes new rows among other
	// things. The delay does not hide new rows: until they are quantized, searches compare their float32
	// vectors, which is only slower.
	quickPeriod = 25 * time.Millisecond
	// buildPeriod is the minimum time between two checks for due graphs.
	buildPeriod = 250 * time.Millisecond
	// maxWorkers limits the goroutines of a graph build, to leave the other cores of a large machine for
	// requests.
	maxWorkers = 4
)

func newMaintainer(s *Store) *maintainer {
	k := &maintainer{s: s, maintain: task.NewSignal(), buildGraphs: task.NewSignal()}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	k.wg.Go(func() { k.loop(k.maintain, quickPeriod, k.quickRound) })
	if !s.cfg.NoIndex {
		k.wg.Go(func() { k.loop(k.buildGraphs, buildPeriod, k.build) })
	}
	return k
}

func (k *maintainer) close() {
	k.cancel()
	k.wg.Wait()
}

// wake makes both goroutines check for work. It never blocks.
func (k *maintainer) wake() {
	k.maintain.Notify()
	k.buildGraphs.Notify()
}

// loop runs the callback after each signal, at most once per period. If the callback returns true, loop runs it
// again without waiting for a signal.
func (k *maintainer) loop(signal <-chan struct{}, period time.Duration, round func() (again bool)) {
	pause := time.NewTicker(period)
	defer pause.Stop()
	for again := false; ; {
		if !again {
			select {
			case <-k.ctx.Done():
				return
			case <-signal:
			}
		}
		again = round()
		select {
		case <-k.ctx.Done():
			return
		case <-pause.C:
		}
	}
}

// current returns the data of a collection, and a reader at the newest offset.
func (k *maintainer) current(c *collection) (*data, *Reader) {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	return c.data.Load(), c.reader(c.stats.newest, 0)
}

// drop schedules the removal of a dropped collection. The writer calls it.
func (k *maintainer) drop(c *collection) {
	c.maintenance.drop()
	if err := c.data.Load().file.close(); err != nil {
		k.s.log.Warn("cannot close a dropped collection", "collection", c.name, "error", err)
	}
	if c.directory != nil {
		k.removeDirectory(c.directory)
	}
	k.wake()
}

// removeDirectory schedules the removal of a directory, once no snapshot needs it.
func (k *maintainer) removeDirectory(d *directory) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.trash = append(k.trash, d)
}

// requestVacuum schedules a vacuum of the collection. It returns the sequence number of the request. The caller
// must hold Store.mu.
func (k *maintainer) requestVacuum(c *collection) (number uint64) {
	number = c.maintenance.requestVacuum()
	k.s.activate(c)
	k.wake()
	return number
}

// quickRound does all background work except graph builds: it removes dropped collections, divides the
// memory budget, encodes full chunks and runs vacuums.
func (k *maintainer) quickRound() (again bool) {
	// Return memory to the operating system last. By then, k.encode has dropped the quantized vectors of
	// rows that have been added to a graph, so their memory is returned too.
	defer k.releaseGarbage(k.garbage.Load())
	k.emptyTrash()
	all := k.s.activeCollections()
	k.shareMemory(all)
	for _, c := range all {
		if c.maintenance.dropped.Load() || k.ctx.Err() != nil {
			continue
		}
		k.encode(c)
		k.vacuumIfDue(c)
		k.s.settle(c)
	}
	return false
}

func (k *maintainer) emptyTrash() {
	k.mu.Lock()
	trash := k.trash
	k.trash = nil
	k.mu.Unlock()
	for _, d := range trash {
		if d.pinned() {
			k.removeDirectory(d)
			continue
		}
		if err := durable.RemoveAll(d.path); err != nil {
			k.s.log.Info("cannot remove the directory of a dropped collection yet", "path", d.path, "error", err)
			k.removeDirectory(d)
		}
	}
}

const (
	// minTrain is the minimum number of rows to train a quantizer, and maxTrain the
	// maximum.
	minTrain = 1024
	maxTrain = 8192
)

// encode quantizes the full chunks of rows that are not in a graph yet, and frees the quantized vectors of
// chunks that a graph now holds. It then evicts or reloads each chunk's float32 vectors according to the
// memory budget. It evicts only chunks that have been quantized.
func (k *maintainer) encode(c *collection) {
	d, r := k.current(c)
	if r.index.covered == 0 && r.rows < minTrain {
		return
	}
	quantizer := r.index.quantizer
	for _, chunk := range r.chunks {
		var err error
		switch {
		case chunk.full(r.index.covered):
			if chunk.codes.Load() != nil {
				chunk.codes.Store(nil)
			}
		case !chunk.full(r.rows):
			return
		case chunk.codes.Load() == nil && !k.s.cfg.NoIndex:
			if quantizer == nil {
				quantizer, err = d.train(r)
			}
			if err == nil {
				err = r.encode(chunk, quantizer)
			}
		}
		if err == nil {
			err = k.adjustResidency(c, d, r, chunk)
		}
		if err != nil && !errors.Is(err, errDropped) {
			k.s.log.Error("cannot encode vectors", "collection", c.name, "error", err)
		}
		if err != nil || k.ctx.Err() != nil {
			return
		}
	}
}

// train trains a quantizer on a sample of the rows and installs it. It is used until the first graph is
// built.
func (d *data) train(r *Reader) (*sq8.Quantizer, error) {
	var rows []*float32
	var scales []float32
	step := max(1, r.rows/maxTrain)
	for row := uint32(0); row < r.rows; row += step {
		// Skip rows whose norm is too extreme for float32 arithmetic. Their scale is NaN, which is not
		// equal to itself.
		if scale := r.Scale(row); scale == scale {
			vector, err := new(rowReader).row(&r.table, row)
			if err != nil {
				return nil, err
			}
			rows, scales = append(rows, vector), append(scales, scale)
		}
	}
	quantizer := sq8.Train(r.dim, r.codeMetric(), rows, scales)
	d.change(func(old index) index {
		if old.quantizer == nil {
			old.quantizer = quantizer
		}
		return old
	})
	return d.index.Load().quantizer, nil
}

// change atomically replaces the index with the result of applying the callback to it. The callback is
// retried if the index changes concurrently.
func (d *data) change(to func(old index) index) {
	for {
		old := d.index.Load()
		changed := to(*old)
		if d.index.CompareAndSwap(old, &changed) {
			return
		}
	}
}

// encode quantizes the vectors of a full chunk and stores the result in c.codes.
func (r *Reader) encode(c *chunk, quantizer *sq8.Quantizer) error {
	width, vector := quantizer.Stride(), r.Rows()
	encoded := &codes{quantizer: quantizer, bytes: make([]byte, len(c.points)*width)}
	for i := range c.points {
		scale := c.scale[i]
		if scale != scale {
			// A NaN scale marks a row whose norm is too extreme for float32 arithmetic. Its quantized form
			// is never used, so encode it with a scale of zero.
			scale = 0
		}
		first, err := vector(c.first + uint32(i))
		if err != nil {
			return err
		}
		if !quantizer.Encode(encoded.bytes[i*width:(i+1)*width], first, scale) {
			encoded.outliers = append(encoded.outliers, c.first+uint32(i))
		}
	}
	c.codes.Store(encoded)
	return nil
}

// workers returns how many goroutines build a graph.
func (k *maintainer) workers() int {
	if k.s.cfg.Workers > 0 {
		return k.s.cfg.Workers
	}
	return min(resources.Cores(), maxWorkers)
}
