package vector

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"time"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// Vectors that do not fit into memory are read from vectors.bin on demand. The vectors of the newest rows,
// which have no codes yet, are always in memory. Each read verifies the checksum of the frame.
//
// Single rows are read through a memory mapping, which is fast as long as the file is in the page cache.
// But a page fault that waits for the disk blocks a processor of the Go runtime, and can stall the whole
// node. If the file is cold (not in the page cache), rows are therefore prefetched together and then read
// with system calls.

// extent is the position and size of a row's frame in the file.
type extent struct {
	start int64
	size  uint32
}

func (p extent) end() int64 { return p.start + int64(p.size) }

// rowsFile is a vectors.bin that is open for reading evicted vectors. It stays open as long as it is
// referenced, even after the file has been replaced or removed. Only large collections need a rowsFile, so
// few are open at a time.
type rowsFile struct {
	*os.File
	mapped *mapped // nil if the file could not be memory-mapped
}

// openRows opens the file for reading evicted rows, or extends its mapping.
func (f *file) openRows() error {
	old := f.rows.Load()
	if old != nil && (old.mapped == nil || int64(len(old.mapped.bytes)) >= f.size) {
		return nil
	}
	opened := &rowsFile{}
	if old != nil {
		opened.File = old.File
	} else {
		var err error
		if opened.File, err = durable.Await(func() (*os.File, error) { return f.directory.open(f.name) }); err != nil {
			return err
		}
	}
	opened.mapped = mapFile(opened.File, max(2*f.size, minMapped))
	f.rows.Store(opened)
	return nil
}

// minMapped is the minimum size of a mapping. It only costs address space.
const minMapped = 1 << 30

// evict removes the vectors of a full chunk from memory. They must be in the file.
func (c *chunk) evict(f *file) error {
	if err := f.openRows(); err != nil {
		return err
	}
	c.vectors.Store(nil)
	return nil
}

// evictFull evicts the vectors of full chunks that do not fit in the memory budget. The next new chunk reuses
// the freed memory. d must not be in use yet, and all its rows must have been written to the file.
func (d *data) evictFull() error {
	for ; d.checked < len(d.chunks) && d.chunks[d.checked].full(d.rows); d.checked++ {
		c := d.chunks[d.checked]
		if c.extents == nil || d.isResident(c) {
			continue
		}
		d.recycled = unsafe.Slice(c.vectors.Load(), len(c.points)*d.stride)
		if err := c.evict(d.file); err != nil {
			return err
		}
	}
	return nil
}

const (
	// A read that takes longer than slowRead is assumed to have hit the disk instead of the page cache.
	slowRead = 30 * time.Microsecond
	// maxPrefetch is the maximum number of rows that are prefetched at once. Larger sets are
	// read in order, which the kernel's readahead covers.
	maxPrefetch = 128
	// readAhead is the size of a read when rows are read in order.
	readAhead = 256 << 10
)

// prefetchRows starts reading the evicted vectors among rows, if the file is not in the page cache.
func (t *table) prefetchRows(rows []uint32) {
	if t.file == nil || !t.file.cold.Load() || len(rows) > maxPrefetch {
		return
	}
	for _, row := range rows {
		if t.inMemory(row) == nil {
			prefetch(t.file.rows.Load().File, t.extent(row))
		}
	}
}

// extent returns the location of an evicted row's frame in the file.
func (t *table) extent(row uint32) extent {
	number, at := chunkOf(row)
	return t.chunks[number].extents[at]
}

// rowReader reads rows for one goroutine. The zero value is ready to use.
type rowReader struct {
	file   *file
	start  int64  // file position at which buf starts
	end    int64  // file position at which the last frame read ends
	buf    []byte // buffered contents of the file
	vector []float32

	// bulk bypasses the memory mapping, which does not pay off when many rows are read only once.
	bulk bool
	// inOrder is set if the last read closely followed the previous read in the file.
	inOrder bool
	// fast is set if the last read was too quick to have waited for the disk.
	fast bool
}

// reset discards the buffered file contents. The buffer must not be kept for later reads, because it is
// valid only for the frames that were already committed when it was filled.
func (r *rowReader) reset() {
	r.file, r.start, r.end, r.buf = nil, 0, 0, r.buf[:0]
	if cap(r.buf) > 2*readAhead {
		r.buf = nil
	}
}

// row returns a pointer to the row's vector, reading it from disk if necessary. The vector is valid until
// the next call.
func (r *rowReader) row(t *table, row uint32) (*float32, error) {
	if first := t.inMemory(row); first != nil {
		return first, nil
	}
	if len(r.vector) != t.stride {
		r.vector = make([]float32, t.stride)
	}
	return &r.vector[0], r.read(t, row, r.vector)
}

// read reads the vector of an evicted row into the start of dst.
func (r *rowReader) read(t *table, row uint32, dst []float32) error {
	return r.readFrom(t.file, t.extent(row), dst[:t.dim])
}

// readFrom reads the vector in the frame at p into dst. len(dst) must equal the vector's dimension.
func (r *rowReader) readFrom(f *file, p extent, dst []float32) error {
	if r.file != f {
		r.reset()
		r.file = f
	}
	r.inOrder = p.start >= r.end && p.start-r.end <= int64(p.size)
	r.end = p.end()
	from, cold, start, err := f.rows.Load(), r.bulk || f.cold.Load(), time.Now(), error(nil)
	if m := from.mapped; m != nil && !cold && p.end() <= int64(len(m.bytes)) {
		err = m.decode(dst, p)
	} else {
		if p.start < r.start || p.end() > r.start+int64(len(r.buf)) {
			err = r.fill(from.File, p)
		}
		if err == nil {
			err = decodeRow(dst, r.buf[p.start-r.start:][:p.size])
		}
	}
	if r.fast = time.Since(start) < slowRead; !r.fast && !cold {
		f.cold.Store(true)
	}
	if err != nil {
		return fmt.Errorf("%w: the vector at byte %d of %s: %w", ErrCorrupt, p.start, f.path(), err)
	}
	return nil
}

// fill reads the frame at p into r.buf. It reads ahead if rows are being read sequentially.
func (r *rowReader) fill(from *os.File, p extent) error {
	length := int(p.size)
	if r.inOrder {
		length = max(length, readAhead)
	}
	if cap(r.buf) < length {
		r.buf = make([]byte, length)
	}
	n, err := from.ReadAt(r.buf[:length], p.start)
	r.start, r.buf = p.start, r.buf[:n]
	switch {
	// The frame is complete, even if reading ahead has hit the end of the file.
	case n >= int(p.size):
		return nil
	case errors.Is(err, io.EOF):
		return errors.New("the file ends before it")
	}
	return err
}

// decode calls decodeRow on the mapped frame at p. An I/O error or a read past the end of the file causes a
// memory fault, which decode returns as an error.
func (m *mapped) decode(dst []float32, p extent) (err error) {
	defer runtime.KeepAlive(m)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch fault := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			err = errors.New("the file ends before it, or the disk has failed")
		default:
			panic(fault)
		}
	}()
	return decodeRow(dst, m.bytes[p.start:p.end()])
}

// decodeRow reads the vector of a frame.
func decodeRow(dst []float32, frame []byte) error {
	switch length, sum := binary.LittleEndian.Uint32(frame), binary.LittleEndian.Uint32(frame[4:]); {
	case int(length) != len(frame)-frameHead:
		return errors.New("it has another length")
	case crc32.Checksum(frame[frameHead:], castagnoli) != sum:
		return errors.New("its checksum is wrong")
	}
	record.DecodeVector(dst[:0], frame[len(frame)-4*len(dst):])
	return nil
}

// lazyVector locates a vector that is not in memory.
type lazyVector struct {
	file *file
	from extent
	dim  int
}

// Load reads the vector if it is not in memory. It must be called before Vector is used,
// and without the lock of the store, because it may wait for the disk.
func (p *Point) Load() error {
	if p.lazyVector == nil {
		return nil
	}
	vector := make([]float32, p.lazyVector.dim)
	err := new(rowReader).readFrom(p.lazyVector.file, p.lazyVector.from, vector)
	if err == nil {
		p.Vector, p.lazyVector = vector, nil
	}
	return err
}
