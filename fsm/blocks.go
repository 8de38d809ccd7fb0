package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/rawzstd"
)

// Snapshots and their files of keys are made of block streams, in which each block is compressed separately:
//
//	magic u32, version u8
//	block: length u32, sum u64, that many bytes of a zstd frame
//	end:   length 0, sum u64
//
// Each sum is the xxhash64 of the previous sum and the compressed bytes. So it verifies all
// blocks so far and their order, and nothing is decompressed before it was verified. All
// integers are little endian. header.go describes the versions.
const (
	snapshotMagic = 0x504e534b // "KSNP"
	blockHeader   = 12
	// maxBlock is the size limit of a block, compressed or not. Items are never split across blocks, but
	// any item fits, because log entries are limited to less than half this size.
	maxBlock = 128 << 20
)

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: snapshot: %s", record.ErrCorrupt, fmt.Sprintf(format, args...))
}

// blockWriter writes blocks to w.
type blockWriter struct {
	w   io.Writer
	enc *zstd.Encoder // nil if blocks are written uncompressed
	sum uint64
	buf []byte

	size    int64 // total bytes written to w
	content int64 // total size of the blocks before compression
}

// ratio returns the compression ratio so far, or fallback if nothing was written.
func (b *blockWriter) ratio(fallback float64) float64 {
	if b.content == 0 {
		return fallback
	}
	return float64(b.size) / float64(b.content)
}

func newBlockWriter(w io.Writer, version byte) (*blockWriter, error) {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithAllLitEntropyCompression(true),
		zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, err
	}
	b := &blockWriter{w: w, enc: enc}
	return b, b.begin(version)
}

// begin writes the magic number and the version.
func (b *blockWriter) begin(version byte) error {
	n, err := b.w.Write(append(binary.LittleEndian.AppendUint32(nil, snapshotMagic), version))
	b.size += int64(n)
	return err
}

// write writes a block, which must not be empty.
func (b *blockWriter) write(block []byte) error {
	b.content += int64(len(block))
	b.buf = append(b.buf[:0], make([]byte, blockHeader)...)
	if b.enc == nil {
		b.buf = rawzstd.Append(b.buf, block)
	} else {
		b.buf = b.enc.EncodeAll(block, b.buf)
	}
	return b.flush()
}

// end writes the end marker.
func (b *blockWriter) end() error {
	b.buf = append(b.buf[:0], make([]byte, blockHeader)...)
	return b.flush()
}

func (b *blockWriter) flush() error {
	packed := b.buf[blockHeader:]
	b.sum = record.Chain(b.sum, packed)
	binary.LittleEndian.PutUint32(b.buf, uint32(len(packed)))
	binary.LittleEndian.PutUint64(b.buf[4:], b.sum)
	n, err := b.w.Write(b.buf)
	b.size += int64(n)
	return err
}

// blockReader reads a block stream, and nothing after its end.
type blockReader struct {
	r       io.Reader
	version byte
	dec     *zstd.Decoder
	sum     uint64
	packed  bytes.Buffer
	block   []byte

	// size and content are the total compressed and uncompressed sizes of the blocks decoded so far.
	size, content atomic.Int64
}

// newBlockReader returns a blockReader. It must be closed.
func newBlockReader(r io.Reader) (*blockReader, error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, corruptIfEOF(err)
	}
	if binary.LittleEndian.Uint32(head[:]) != snapshotMagic {
		return nil, corrupt("unknown file format")
	}
	if head[4] == 0 || head[4] > newestVersion {
		return nil, fmt.Errorf("snapshot of version %d: a newer version wrote it", head[4])
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(decoders), zstd.WithDecoderMaxMemory(maxBlock))
	return &blockReader{r: r, version: head[4], dec: dec}, err
}

func (b *blockReader) close() { b.dec.Close() }

// next returns the next block, which is valid until the next call, or io.EOF after the
// last one.
func (b *blockReader) next() ([]byte, error) {
	if err := b.read(&b.packed); err != nil {
		return nil, err
	}
	block, err := b.decode(&b.packed, b.block)
	if err != nil {
		return nil, err
	}
	b.block = block
	return block, nil
}

// read reads and verifies the next block without decompressing it. It returns io.EOF after
// the last one.
func (b *blockReader) read(packed *bytes.Buffer) error {
	var head [blockHeader]byte
	if _, err := io.ReadFull(b.r, head[:]); err != nil {
		return corruptIfEOF(err)
	}
	size := int64(binary.LittleEndian.Uint32(head[:]))
	if size > maxBlock {
		return corrupt("block of %d bytes", size)
	}
	// The length is not verified yet, so grow the buffer as data arrives instead of allocating it up front.
	packed.Reset()
	if _, err := io.CopyN(packed, b.r, size); err != nil {
		return corruptIfEOF(err)
	}
	b.sum = record.Chain(b.sum, packed.Bytes())
	if b.sum != binary.LittleEndian.Uint64(head[4:]) {
		return corrupt("checksum mismatch")
	}
	if size == 0 {
		return io.EOF
	}
	return nil
}

// decode decompresses a block. The result may use the memory of dst. It is safe for
// concurrent use.
func (b *blockReader) decode(packed *bytes.Buffer, dst []byte) ([]byte, error) {
	block, err := b.dec.DecodeAll(packed.Bytes(), dst[:0])
	if err != nil {
		return nil, corrupt("%v", err)
	}
	b.size.Add(int64(packed.Len()))
	b.content.Add(int64(len(block)))
	return block, nil
}

// decoders is the maximum number of blocks that are decoded concurrently.
const decoders = 4

// decodeJob is a block that is being decoded.
type decodeJob struct {
	packed bytes.Buffer
	block  []byte
	items  []*state.Item
	err    error
	done   chan struct{} // receives a value when decoding has finished
}

// each calls fn for every remaining block in order, passing the key-value items decoded from that block, if
// any. fn must not retain the block. Background goroutines read and decode ahead, and have exited when the
// method returns.
func (b *blockReader) each(fn func(block []byte, items []*state.Item) error) error {
	free, queue := make(chan *decodeJob, decoders+1), make(chan *decodeJob, decoders+1)
	for range cap(free) {
		free <- &decodeJob{done: make(chan struct{}, 1)}
	}
	go func() {
		defer close(queue)
		for d := range free {
			if d.err = b.read(&d.packed); d.err != nil {
				d.done <- struct{}{}
				queue <- d
				return
			}
			go b.finish(d)
			queue <- d
		}
	}()
	var failed error
	for d := range queue {
		<-d.done
		if failed != nil {
			continue
		}
		if failed = d.err; failed == nil {
			failed = fn(d.block, d.items)
		}
		if failed == nil {
			free <- d
		} else {
			close(free)
		}
	}
	if errors.Is(failed, io.EOF) {
		return nil
	}
	return failed
}

// finish decompresses the block in d, decodes its items, and signals d.done.
func (b *blockReader) finish(d *decodeJob) {
	if d.block, d.err = b.decode(&d.packed, d.block); d.err == nil {
		d.items, d.err = state.DecodeItems(d.block)
	}
	d.done <- struct{}{}
}

// corruptIfEOF converts an unexpected end of the stream to ErrCorrupt.
func corruptIfEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return corrupt("the data ends too early")
	}
	return err
}
