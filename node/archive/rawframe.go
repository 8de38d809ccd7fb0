package archive

import (
	"bufio"
	"encoding/binary"
	"io"

	"github.com/cespare/xxhash/v2"
)

const (
	rawBlock = 128 << 10 // the largest block that zstd allows
	// rawHeader begins a zstd frame: its magic number, then that a checksum follows and the
	// size does not, and a window of 128 KiB.
	rawHeader = "\x28\xb5\x2f\xfd\x04\x38"
)

// rawFrame writes a zstd frame whose blocks are not compressed. The zstd library has no such
// level.
type rawFrame struct {
	*bufio.Writer
	blocks *rawBlocks
}

func newRawFrame(w io.Writer) *rawFrame {
	blocks := newRawBlocks(w)
	return &rawFrame{bufio.NewWriterSize(blocks, rawBlock), blocks}
}

// Close ends the frame, but does not close what it was written to.
func (f *rawFrame) Close() error {
	if err := f.Flush(); err != nil {
		return err
	}
	return f.blocks.end()
}

// writeRaw writes data as one frame.
func writeRaw(w io.Writer, data []byte) error {
	blocks := newRawBlocks(w)
	if _, err := blocks.Write(data); err != nil {
		return err
	}
	return blocks.end()
}

// rawBlocks writes each piece of data as one block or more.
type rawBlocks struct {
	w    io.Writer
	head []byte // what comes before the next block
	sum  *xxhash.Digest
}

func newRawBlocks(w io.Writer) *rawBlocks {
	return &rawBlocks{w: w, head: []byte(rawHeader), sum: xxhash.New()}
}

// end ends the frame.
func (b *rawBlocks) end() error {
	const lastBlock = 1 // it is empty
	end := append(b.head, lastBlock, 0, 0)
	_, err := b.w.Write(binary.LittleEndian.AppendUint32(end, uint32(b.sum.Sum64())))
	return err
}

// Write implements io.Writer.
func (b *rawBlocks) Write(data []byte) (n int, err error) {
	for n < len(data) {
		block := data[n:min(n+rawBlock, len(data))]
		size := len(block) << 3
		if _, err := b.w.Write(append(b.head, byte(size), byte(size>>8), byte(size>>16))); err != nil {
			return n, err
		}
		b.head = b.head[:0]
		_, _ = b.sum.Write(block) // it never fails
		if _, err := b.w.Write(block); err != nil {
			return n, err
		}
		n += len(block)
	}
	return n, nil
}
