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

// Vectors for which there is no room in memory are read from vectors.bin when they are
// needed. Those of the newest rows, which have no codes yet, are always in memory. Each
// read checks the checksum of the frame.
//
// Single rows are read from a mapping of the file, which is fast as long as the system has
// the file in its cache. If it must wait for the disk, a thread that reads from memory
// blocks a processor of the Go runtime, and so perhaps the whole node. Then rows are read
// by system calls, after all that are needed were requested at once.

// place is where the frame of a row is in the file.
type place struct {
	start int64
	size  uint32
}

func (p place) end() int64 { return p.start + int64(p.size) }

// rowsFile is a vectors.bin from which rows are read. It stays open as long as something
// refers to it, also when the file was replaced or removed. There are few, because their
// collections are large.
type rowsFile struct {
	*os.File
	mapped *mapped // nil = not supported
}

// openRows opens the file for rows that are not in memory, or maps more of it.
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
		if opened.File, err = durable.Await(func() (*os.File, error) { return f.folder.open(f.name) }); err != nil {
			return err
		}
	}
	opened.mapped = mapFile(opened.File, max(2*f.size, minMapped))
	f.rows.Store(opened)
	return nil
}

// minMapped is the minimum size of a mapping. It only takes addresses.
const minMapped = 1 << 30

// drop drops the vectors of a full chunk from memory. They must be in the file.
func (c *chunk) drop(f *file) error {
	if err := f.openRows(); err != nil {
		return err
	}
	c.vectors.Store(nil)
	return nil
}

// dropFull drops the vectors of full chunks in data that is not in use yet. All frames must
// have been written. The next chunk gets their memory.
func (d *data) dropFull() error {
	for ; d.checked < len(d.chunks) && d.chunks[d.checked].full(d.rows); d.checked++ {
		c := d.chunks[d.checked]
		if c.places == nil || d.keeps(c) {
			continue
		}
		d.spare = unsafe.Slice(c.vectors.Load(), len(c.points)*d.stride)
		if err := c.drop(d.file); err != nil {
			return err
		}
	}
	return nil
}

const (
	// slowRead is how long reading a row takes at least if it comes from the disk.
	slowRead = 30 * time.Microsecond
	// maxExpected is the maximum number of rows that are requested at once. More are read
	// in their order, which the system expects by itself.
	maxExpected = 128
	// readAhead is how much is read at once if rows are read in their order.
	readAhead = 256 << 10
)

// expect requests rows that will be read, if they will probably come from the disk.
func (t *table) expect(rows []uint32) {
	if t.file == nil || !t.file.cold.Load() || len(rows) > maxExpected {
		return
	}
	for _, row := range rows {
		if t.inMemory(row) == nil {
			prefetch(t.file.rows.Load().File, t.place(row))
		}
	}
}

// place returns where the file has a row that is not in memory.
func (t *table) place(row uint32) place {
	number, at := chunkOf(row)
	return t.chunks[number].places[at]
}

// rowReader reads rows for one goroutine. The zero value is ready.
type rowReader struct {
	file   *file
	start  int64  // of buf in the file
	end    int64  // of the frame that was read last
	buf    []byte // a part of the file
	vector []float32

	bulk    bool // it reads many rows once, which are not worth mapping
	inOrder bool // the last row followed the one before it
	fast    bool // reading it did not wait for the disk
}

// reset ends the use of a file. Only its frames that were visible at the time are valid
// in the buffer.
func (r *rowReader) reset() {
	r.file, r.start, r.end, r.buf = nil, 0, 0, r.buf[:0]
	if cap(r.buf) > 2*readAhead {
		r.buf = nil
	}
}

// row returns the first value of a row, which is valid until the next call.
func (r *rowReader) row(t *table, row uint32) (*float32, error) {
	if first := t.inMemory(row); first != nil {
		return first, nil
	}
	if len(r.vector) != t.stride {
		r.vector = make([]float32, t.stride)
	}
	return &r.vector[0], r.read(t, row, r.vector)
}

// read reads a row that is not in memory to the start of dst.
func (r *rowReader) read(t *table, row uint32, dst []float32) error {
	return r.readFrom(t.file, t.place(row), dst[:t.dim])
}

// readFrom reads the vector of a frame, whose dimension is the length of dst.
func (r *rowReader) readFrom(f *file, p place, dst []float32) error {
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

// fill reads a frame, and what follows it if that will probably be needed.
func (r *rowReader) fill(from *os.File, p place) error {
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
	case n >= int(p.size): // the file may end behind it
		return nil
	case errors.Is(err, io.EOF):
		return errors.New("the file ends before it")
	}
	return err
}

// decode is decodeRow for a place in the mapping. An error of the disk and the end of the
// file are faults there.
func (m *mapped) decode(dst []float32, p place) (err error) {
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

// unread is a vector that is not in memory.
type unread struct {
	file *file
	from place
	dim  int
}

// Load reads the vector if it is not in memory. It must be called before Vector is used,
// and without the lock of the store, because it may wait for the disk.
func (p *Point) Load() error {
	if p.unread == nil {
		return nil
	}
	vector := make([]float32, p.unread.dim)
	err := new(rowReader).readFrom(p.unread.file, p.unread.from, vector)
	if err == nil {
		p.Vector, p.unread = vector, nil
	}
	return err
}
