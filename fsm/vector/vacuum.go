package vector

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/space"
)

// A vacuum copies the live rows of a collection to a new table and a new file, while writes and reads
// continue. Then it briefly locks out the writer, copies the latest changes and installs the copy. Graphs
// are kept: their nodes get the new row numbers, and the nodes of removed rows remain as tombstones that
// searches pass through.

const (
	newFilePrefix = fileName + ".new-"
	oldFilePrefix = fileName + ".old-" // a replaced file that a snapshot still needs
	// An automatic vacuum requires at least autoVacuum dead rows, or autoVacuumBytes of data in dead rows.
	autoVacuum      = 8192
	autoVacuumBytes = 4 << 20
	// copyBuffer is how many bytes of copied rows are buffered before they are written. The buffer is small enough
	// to be reused.
	copyBuffer = maxBufferKept / 4
	// catchUpRows ends the concurrent phase of a vacuum: once no more than this many rows remain to be
	// copied, the vacuum locks out the writer and copies them.
	catchUpRows = 256
)

// Vacuum vacuums a collection without going through the Raft log, for offline use. It returns the number of
// bytes by which the file shrank.
func (s *Store) Vacuum(ctx context.Context, name string) (reclaimed int64, err error) {
	s.mu.Lock()
	c, ok := s.collections.Get(name)
	if !ok {
		s.mu.Unlock()
		return 0, collectionNotFound()
	}
	number := s.maintainer.requestVacuum(c)
	s.mu.Unlock()
	return c.maintenance.wait(ctx, number)
}

// AwaitVacuum waits until all requested vacuums of a collection are done on this node. It
// returns how many bytes the last one reclaimed.
func (s *Store) AwaitVacuum(ctx context.Context, name string) (reclaimed int64, err error) {
	c, err := s.find(name)
	if err != nil {
		return 0, err
	}
	return c.maintenance.wait(ctx, c.maintenance.lastRequested())
}

func (s *Store) find(name string) (*collection, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, ok := s.collections.Get(name)
	if !ok {
		return nil, collectionNotFound()
	}
	return c, nil
}

// vacuumIfDue vacuums a collection if that was requested or is due.
func (k *maintainer) vacuumIfDue(c *collection) {
	_, r := k.current(c)
	dropGraphs := k.mustDropGraphs(r) && !c.maintenance.backingOff()
	if dropGraphs {
		c.maintenance.requestVacuum()
	}
	if k.pressed(r) && !c.maintenance.backingOff() {
		k.requestEarly(c, r)
	}
	number, wanted := c.maintenance.pending()
	if !wanted && (!r.wasteful() || c.maintenance.backingOff()) {
		return
	}
	c.maintenance.job.Lock()
	reclaimed, err := k.vacuum(c, dropGraphs)
	c.maintenance.job.Unlock()
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, errDropped) {
		k.s.log.Error("vacuum failed", "collection", c.name, "error", err)
	}
	c.maintenance.vacuumFinished(number, vacuumResult{reclaimed: reclaimed, err: err})
	k.wake()
}

// wasteful reports whether the dead rows are worth a vacuum: they outweigh the live ones, in
// number or in bytes.
func (r *Reader) wasteful() bool {
	live, vectorBytes := int64(r.live), 4*int64(r.stride)
	dead := int64(r.rows) - live
	liveBytes := live*vectorBytes + r.text - r.deadText
	deadBytes := dead*vectorBytes + r.deadText
	return dead >= max(live, autoVacuum) || deadBytes >= max(liveBytes, autoVacuumBytes)
}

// vacuumRun is a running vacuum.
type vacuumRun struct {
	k        *maintainer
	c        *collection
	from, to *data
	rows     []uint32     // new number of each old row, or noRow if it has no live copy
	claim    *space.Claim // the disk space for the new file
	copied   uint32       // number of old rows processed so far
	vector   []byte       // scratch space for copyRow
}

const noRow = ^uint32(0)

// vacuum vacuums c, first dropping its graphs if dropGraphs is set. The caller must hold maintenance.job.
func (k *maintainer) vacuum(c *collection, dropGraphs bool) (reclaimed int64, err error) {
	d, r := k.current(c)
	clean := r.records == r.live
	m := &vacuumRun{k: k, c: c, from: d}
	if !clean {
		if m.claim, err = k.claimVacuum(r); err != nil {
			return 0, err
		}
		defer m.claim.Release()
	}
	if dropGraphs {
		if err := k.dropGraphs(c); err != nil {
			return 0, err
		}
		// Take a new reader, because the old reader would keep the dropped graphs in memory.
		_, r = k.current(c)
	}
	if clean {
		return 0, nil
	}
	if err := m.begin(); err != nil {
		return 0, fmt.Errorf("vacuum %s: %w", c.name, err)
	}
	for r.rows-m.copied > catchUpRows {
		m.markDead(r)
		if err := m.copyRows(k.ctx, r); err != nil {
			return 0, errors.Join(fmt.Errorf("vacuum %s: %w", c.name, err), m.abandon())
		}
		_, r = k.current(c)
	}
	reclaimed, err = m.finish()
	if err != nil {
		return 0, errors.Join(fmt.Errorf("vacuum %s: %w", c.name, err), m.abandon())
	}
	k.s.cfg.OnVacuum()
	k.s.log.Info("collection vacuumed", "collection", c.name, "points", r.live, "reclaimed_bytes", reclaimed)
	return reclaimed, k.saveRenumbered(m)
}

// begin creates the new, empty data.
func (m *vacuumRun) begin() error {
	h := m.from.file.header
	h.id = rand.Uint64()
	f := newMemoryFile(h)
	if m.c.path != "" {
		var err error
		if f, err = m.k.s.createFile(m.c.directory, newName(h), h); err != nil {
			return err
		}
	}
	f.residentBytes.Store(m.from.file.residentBytes.Load())
	m.to = newData(m.c.dim, m.c.metric, f, m.c.cfg.Cache)
	return nil
}

// newName returns the temporary name under which a vacuum writes its file.
func newName(h header) string { return fmt.Sprintf("%s%d", newFilePrefix, h.id) }

// abandon removes the new data.
func (m *vacuumRun) abandon() error {
	if m.c.path == "" {
		return nil
	}
	err := m.to.file.close()
	if removeErr := m.c.directory.remove(m.to.file.name); !errors.Is(removeErr, os.ErrNotExist) {
		err = errors.Join(err, removeErr)
	}
	return err
}

// copyRows copies the live rows that were not handled yet.
func (m *vacuumRun) copyRows(ctx context.Context, r *Reader) error {
	vector := r.Rows()
	for ; m.copied < r.rows; m.copied++ {
		to := noRow
		if r.alive(m.copied) {
			first, err := vector(m.copied)
			if err != nil {
				return err
			}
			to = m.copyRow(r, m.copied, unsafe.Slice(first, r.dim))
		}
		m.rows = append(m.rows, to)
		if m.copied%maxChunk != 0 && len(m.to.file.buf) < copyBuffer {
			continue
		}
		if m.c.maintenance.dropped.Load() {
			return errDropped
		}
		if err := m.claim.Spend(int64(len(m.to.file.buf))); err != nil {
			return err
		}
		if err := errors.Join(m.to.file.flush(), ctx.Err()); err != nil {
			return err
		}
		if err := m.to.evictFull(); err != nil {
			return err
		}
	}
	return nil
}

// copyRow copies row to the new data and returns its new number. The new data must not have a live row with
// the same id.
func (m *vacuumRun) copyRow(r *Reader, row uint32, values []float32) uint32 {
	p := r.point(row)
	m.vector = record.AppendVector(m.vector[:0], values)
	expiresAt := r.expiresAt(row)
	// The frame's event offset is left at zero. The original offset is no longer known, and is not needed.
	from := m.to.file.append(&frame{
		kind: framePut, id: []byte(p.id), meta: []byte(p.meta), vector: m.vector, expiresAt: expiresAt,
	})
	to, _ := m.to.add(*p, m.vector, expiresAt, from)
	m.to.ids[p.id] = to
	return to
}

// finish locks out the writer, copies the latest changes and installs the new data.
func (m *vacuumRun) finish() (reclaimed int64, err error) {
	k, c := m.k, m.c
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	if c.maintenance.dropped.Load() {
		return 0, errDropped
	}
	r := c.reader(c.stats.newest, 0)
	m.markDead(r)
	if err := m.copyRows(context.Background(), r); err != nil {
		return 0, err
	}
	if err := m.to.file.flush(); err != nil {
		return 0, err
	}
	if m.c.directory != nil {
		if err := m.c.directory.replace(m.from.file, m.to.file); err != nil {
			return 0, err
		}
	}
	m.to.publish()
	m.to.index.Store(m.renumber(r.index))
	m.to.graphs = m.from.graphs
	reclaimed = m.from.file.size - m.to.file.size
	c.data.Store(m.to)
	return reclaimed, m.from.file.close()
}

// markDead deletes the copies of rows that have died since they were copied. It must be called before newer
// rows are copied, because the newer rows may have the same ids.
func (m *vacuumRun) markDead(r *Reader) {
	for row, to := range m.rows {
		if to == noRow || r.alive(uint32(row)) {
			continue
		}
		m.rows[row] = noRow
		died := r.diedAt(uint32(row))
		id := r.point(uint32(row)).id
		m.to.markDead(to, died)
		delete(m.to.ids, id)
		m.to.file.append(&frame{kind: frameDelete, offset: died, id: []byte(id)})
	}
}

// renumber returns the graphs with the new row numbers.
func (m *vacuumRun) renumber(old *index) *index {
	renumbered := &index{quantizer: old.quantizer}
	for _, g := range old.graphs {
		renumbered.graphs = append(renumbered.graphs, g.Renumber(func(row uint32) (uint32, bool) {
			return m.rows[row], m.rows[row] != noRow
		}))
	}
	for row := range old.covered {
		if to := m.rows[row]; to != noRow {
			renumbered.covered = max(renumbered.covered, to+1)
		}
	}
	return renumbered
}

// saveRenumbered writes the graphs with the new row numbers.
func (k *maintainer) saveRenumbered(m *vacuumRun) error {
	for slot, g := range m.to.index.Load().graphs {
		if err := k.save(m.c, m.to, slot, g); err != nil {
			return err
		}
	}
	if m.c.path == "" {
		return nil
	}
	return k.saveManifest(m.c, m.to)
}
