// Package rawzstd writes zstd frames (RFC 8878) whose blocks are not compressed. The zstd library has no
// compression level that does this.
//
// Backups deduplicate identical chunks, so the layout of a frame must not change.
package rawzstd

import (
	"encoding/binary"
	"io"

	"github.com/cespare/xxhash/v2"
)

// MaxBlock is the size of the largest block that zstd allows.
const MaxBlock = 128 << 10

const (
	magic = "\x28\xb5\x2f\xfd"
	// sizedHeader begins a frame whose content size follows in 4 bytes. The window size equals the content
	// size.
	sizedHeader = magic + "\xa0"
	// streamHeader begins a frame of unknown size that has a window of MaxBlock and ends with a checksum.
	streamHeader = magic + "\x04\x38"
)

func appendBlockHeader(dst []byte, size int, last bool) []byte {
	h := size << 3
	if last {
		h |= 1
	}
	return append(dst, byte(h), byte(h>>8), byte(h>>16))
}

// Append appends a frame that contains data to dst. The frame records the length of data, but has no
// checksum.
func Append(dst, data []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(append(dst, sizedHeader...), uint32(len(data)))
	for ; len(data) > MaxBlock; data = data[MaxBlock:] {
		dst = append(appendBlockHeader(dst, MaxBlock, false), data[:MaxBlock]...)
	}
	return append(appendBlockHeader(dst, len(data), true), data...)
}

// Writer writes a frame of unknown size that ends with a checksum. It does not buffer: each
// Write produces at least one block.
type Writer struct {
	w    io.Writer
	head []byte // the frame header, or empty once it has been written
	sum  *xxhash.Digest
}

// NewWriter returns a Writer that writes one frame to w.
func NewWriter(w io.Writer) *Writer {
	return &Writer{w: w, head: []byte(streamHeader), sum: xxhash.New()}
}

// Write implements io.Writer.
func (z *Writer) Write(data []byte) (n int, err error) {
	for n < len(data) {
		block := data[n:min(n+MaxBlock, len(data))]
		if _, err := z.w.Write(appendBlockHeader(z.head, len(block), false)); err != nil {
			return n, err
		}
		z.head = z.head[:0]
		_, _ = z.sum.Write(block) // Writing to a hash never fails.
		if _, err := z.w.Write(block); err != nil {
			return n, err
		}
		n += len(block)
	}
	return n, nil
}

// Close ends the frame with an empty block. It does not close the underlying writer.
func (z *Writer) Close() error {
	_, err := z.w.Write(binary.LittleEndian.AppendUint32(appendBlockHeader(z.head, 0, true), uint32(z.sum.Sum64())))
	return err
}
