package vector

import (
	"container/list"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/bits"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// vectors.bin consists of a header and one frame for each write or delete, in order:
//
//	header: magic u32, version u32, dimension u32, metric u32, incarnation u64, id u64, crc32c u32
//	frame:  length u32, crc32c u32, then that many bytes: kind byte, offset, id,
//	        and, for a put, the metadata, the expiry time if there is one, and
//	        the values as float32
//
// Fixed-size integers are little endian, offset is a varint, and id and meta are
// length-prefixed byte strings. Frames are not fsynced: whatever a crash loses is written
// again from the Raft log, byte for byte. At startup, the file is truncated to its size in
// the snapshot. The chain is a running hash over the frames; two files with the same chain
// at some position have the same frames up to that position.
const (
	fileMagic   = 0x4345564b // "KVEC"
	fileVersion = 1
	headerBytes = 36
	frameHead   = 8
	// maxFrame is the maximum size of a frame: the largest vector with a long id and
	// metadata.
	maxFrame = 4*record.MaxDim + 128<<20

	frameDelete = 0
	framePut    = 1
	// frameExpiring marks a put with an expiry time. It appears only in the encoding: decodeFrame turns it
	// into framePut.
	frameExpiring = 2

	fileName = "vectors.bin"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrCorrupt is wrapped by all errors about corrupt data.
var ErrCorrupt = errors.New("vector: corrupt")

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

// header is the header of a vectors.bin file.
type header struct {
	dim         int
	metric      record.Metric
	incarnation uint64 // offset of the event that created the collection
	id          uint64 // the file's id, which changes with each vacuum
}

func (h *header) append(dst []byte) []byte {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint32(dst, fileMagic)
	dst = binary.LittleEndian.AppendUint32(dst, fileVersion)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(h.dim))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(h.metric))
	dst = binary.LittleEndian.AppendUint64(dst, h.incarnation)
	dst = binary.LittleEndian.AppendUint64(dst, h.id)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

func readHeader(r io.Reader) (header, error) {
	var b [headerBytes]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return header{}, truncatedError(err)
	}
	if binary.LittleEndian.Uint32(b[:]) != fileMagic {
		return header{}, corrupt("not a vector file")
	}
	if v := binary.LittleEndian.Uint32(b[4:]); v != fileVersion {
		return header{}, corrupt("version %d: a newer version wrote it", v)
	}
	if crc32.Checksum(b[:headerBytes-4], castagnoli) != binary.LittleEndian.Uint32(b[headerBytes-4:]) {
		return header{}, corrupt("header checksum mismatch")
	}
	dim, metric := binary.LittleEndian.Uint32(b[8:]), binary.LittleEndian.Uint32(b[12:])
	if dim == 0 || dim > record.MaxDim || metric > 255 || record.Metric(metric).String() == "" {
		return header{}, corrupt("invalid dimension %d or metric %d", dim, metric)
	}
	return header{
		dim: int(dim), metric: record.Metric(metric),
		incarnation: binary.LittleEndian.Uint64(b[16:]), id: binary.LittleEndian.Uint64(b[24:]),
	}, nil
}

// truncatedError converts an unexpected end of a file to ErrCorrupt.
func truncatedError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return corrupt("unexpected end of file")
	}
	return err
}

// frame is one write or delete of a point, as stored in vectors.bin.
type frame struct {
	kind   byte
	offset uint64 // offset of the event that reported the change
	id     []byte
	meta   []byte
	vector []byte

	expiresAt uint64 // expiry time in Unix milliseconds; zero means never
}

// append appends the encoded frame. It also returns its checksum.
func (f *frame) append(dst []byte) ([]byte, uint32) {
	start := len(dst)
	dst = append(dst, make([]byte, frameHead)...)
	if f.expiresAt == 0 {
		dst = append(dst, f.kind)
	} else {
		dst = append(dst, frameExpiring)
	}
	dst = record.AppendUint(dst, f.offset)
	dst = record.AppendBytes(dst, f.id)
	if f.kind == framePut {
		dst = record.AppendBytes(dst, f.meta)
		if f.expiresAt != 0 {
			dst = record.AppendUint(dst, f.expiresAt)
		}
		dst = append(dst, f.vector...)
	}
	payload := dst[start+frameHead:]
	sum := crc32.Checksum(payload, castagnoli)
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(payload)))
	binary.LittleEndian.PutUint32(dst[start+4:], sum)
	return dst, sum
}

// size returns the encoded size of the frame in bytes.
func (f *frame) size() int64 {
	n := frameHead + 1 + uintLen(f.offset) + bytesLen(f.id)
	if f.kind == framePut {
		n += bytesLen(f.meta) + len(f.vector)
		if f.expiresAt != 0 {
			n += uintLen(f.expiresAt)
		}
	}
	return int64(n)
}

func bytesLen(b []byte) int { return uintLen(uint64(len(b))) + len(b) }
func uintLen(v uint64) int  { return max(1, (bits.Len64(v)+6)/7) }

// decodeFrame parses the payload of a frame. dim is the dimension of the vectors.
func decodeFrame(payload []byte, dim int) (frame, error) {
	tail := 0
	if len(payload) > 0 && payload[0] != frameDelete {
		tail = 4 * dim
	}
	if len(payload) <= tail {
		return frame{}, corrupt("frame of %d bytes is too short", len(payload))
	}
	head := payload[:len(payload)-tail]
	r := record.NewReader(head)
	f := frame{kind: r.Byte("kind"), offset: r.Uint("offset"), id: r.Bytes("id")}
	switch f.kind {
	case framePut:
		f.meta, f.vector = r.Bytes("meta"), payload[len(head):]
	case frameExpiring:
		f.kind, f.meta, f.expiresAt, f.vector = framePut, r.Bytes("meta"), r.Uint("expiry"), payload[len(head):]
		if f.expiresAt == 0 {
			return frame{}, corrupt("expiring frame has no expiry time")
		}
	case frameDelete:
	default:
		return frame{}, corrupt("unknown frame kind %d", f.kind)
	}
	if err := r.Done("frame"); err != nil {
		return frame{}, corrupt("%v", err)
	}
	return f, nil
}

// nextChain folds a frame's checksum into chain, the running hash over all frames of a file.
func nextChain(chain uint64, sum uint32) uint64 {
	const odd = 0x9e3779b97f4a7c15
	return bits.RotateLeft64((chain^uint64(sum))*odd, 29) + uint64(sum)
}

// file represents a vectors.bin file. It is appended to by the writer, or by the maintainer while the
// writer is locked out. Bytes that have been written never change.
type file struct {
	header  header
	size    int64 // file size, including the unflushed bytes in buf
	chain   uint64
	records uint64
	buf     []byte

	allocation durable.Allocation

	directory *directory // nil for an in-memory store
	name      string     // the current file name, guarded by directory.mu
	// residentBytes is the memory budget for this file's vectors. The earliest rows stay in memory until
	// the budget is used up.
	residentBytes atomic.Int64
	// rows is used to read evicted vectors. It is nil until the first eviction.
	rows atomic.Pointer[rowsFile]
	// cold is set if recent reads were slow enough to have missed the page cache.
	cold atomic.Bool

	// files manages the file descriptor. files.mu guards the fields below.
	files   *openFiles
	open    *os.File // nil while the file is closed
	busy    bool
	element *list.Element
}

// newMemoryFile returns the file for an in-memory store. It stores no data, and only tracks its size and its
// number of frames.
func newMemoryFile(h header) *file { return &file{header: h, size: headerBytes} }

// maxBufferKept is the maximum size of a write buffer that is kept for reuse. There is one such buffer,
// shared by all collections.
const maxBufferKept = 4 << 20

// onDisk reports whether vectors can be read from the file.
func (f *file) onDisk() bool { return f != nil && f.directory != nil }

// append adds a frame to the buffer and returns its extent.
func (f *file) append(fr *frame) extent {
	f.records++
	if f.directory == nil {
		f.size += fr.size()
		return extent{}
	}
	if f.buf == nil {
		f.buf = f.files.swapBuffer(nil)
	}
	before := len(f.buf)
	if needed := before + int(fr.size()); needed > cap(f.buf) {
		// Double the buffer. With the smaller steps of append, a large batch would be copied five times.
		f.buf = append(make([]byte, 0, max(needed, 2*before)), f.buf...)
	}
	var sum uint32
	f.buf, sum = fr.append(f.buf)
	f.size += int64(len(f.buf) - before)
	f.chain = nextChain(f.chain, sum)
	size := len(f.buf) - before
	return extent{start: f.size - int64(size), size: uint32(size)}
}

// flush writes the buffer to the file.
func (f *file) flush() error {
	if len(f.buf) == 0 {
		return nil
	}
	opened, err := f.files.acquire(f)
	if err != nil {
		return err
	}
	defer f.files.release(f)
	offset := f.size - int64(len(f.buf))
	f.allocation.Extend(opened, offset, int64(len(f.buf)))
	_, err = opened.WriteAt(f.buf, offset)
	if cap(f.buf) <= maxBufferKept {
		f.files.swapBuffer(f.buf[:0])
	}
	f.buf = nil
	return err
}

// close closes the file. It is called after the last write.
func (f *file) close() error {
	if f.directory == nil {
		return nil
	}
	return f.files.close(f)
}

// createFile creates a file in a directory, or replaces the existing one. The first flush
// writes the header.
func (s *Store) createFile(d *directory, name string, h header) (*file, error) {
	path := filepath.Join(d.path, name)
	// Remove an existing file instead of truncating it, because a snapshot may have a hard link to it.
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	created, err := durable.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	f := s.openFile(d, name, h, headerBytes)
	f.buf = h.append(nil)
	return f, created.Close()
}

// openFile returns a handle for the existing file with the given name and size in d. The file itself is
// opened on first use.
func (s *Store) openFile(d *directory, name string, h header, size int64) *file {
	f := &file{header: h, size: size, directory: d, name: name, files: &s.files}
	f.residentBytes.Store(s.resident.Load())
	return f
}

// readFrames reads size bytes of frames from r, which is positioned after the header. It calls fn with the
// payload and the extent of each frame; the payload is valid only during the call. It returns the running
// hash and the number of frames, or ErrCorrupt if a frame is damaged or incomplete.
func readFrames(r io.Reader, size int64, fn func(payload []byte, from extent) error) (chain, count uint64, err error) {
	b := frameBuffer{r: r, left: size}
	from := extent{start: headerBytes}
	for b.more() {
		head, err := b.take(frameHead)
		if err != nil {
			return 0, 0, err
		}
		length, sum := binary.LittleEndian.Uint32(head), binary.LittleEndian.Uint32(head[4:])
		if int64(length) > b.remaining() || length > maxFrame {
			return 0, 0, corrupt("frame %d has invalid length %d, with %d bytes left", count, length, b.remaining())
		}
		payload, err := b.take(int(length))
		if err != nil {
			return 0, 0, err
		}
		if crc32.Checksum(payload, castagnoli) != sum {
			return 0, 0, corrupt("checksum mismatch in frame %d", count)
		}
		from.size = frameHead + length
		if err := fn(payload, from); err != nil {
			return 0, 0, err
		}
		from.start += int64(from.size)
		chain = nextChain(chain, sum)
		count++
	}
	return chain, count, nil
}

// frameBuffer reads ahead in large steps. It grows only as data arrives, so a corrupt length
// cannot cause a large allocation.
type frameBuffer struct {
	r    io.Reader
	left int64 // bytes not yet read from r
	buf  []byte
	at   int
}

const readStep = 1 << 20

func (b *frameBuffer) remaining() int64 { return b.left + int64(len(b.buf)-b.at) }
func (b *frameBuffer) more() bool       { return b.remaining() > 0 }

// take returns the next n bytes, which are valid until the next call.
func (b *frameBuffer) take(n int) ([]byte, error) {
	for len(b.buf)-b.at < n {
		if b.left == 0 {
			return nil, corrupt("the file ends inside a frame")
		}
		rest := copy(b.buf, b.buf[b.at:])
		step := int(min(int64(max(readStep, rest)), b.left))
		if cap(b.buf) < rest+step {
			b.buf = append(make([]byte, 0, rest+step), b.buf[:rest]...)
		}
		b.at, b.buf = 0, b.buf[:rest+step]
		read, err := io.ReadFull(b.r, b.buf[rest:])
		b.left -= int64(read)
		if err != nil {
			return nil, truncatedError(err)
		}
	}
	taken := b.buf[b.at : b.at+n : b.at+n]
	b.at += n
	return taken, nil
}
