package event

import (
	"encoding/binary"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Each block begins with a label that describes the block, so that a segment can be read from its start even
// if it has no index yet. The label is a zstd skippable frame, which decoders ignore. Its layout is:
//
//	magic u32, length of the rest u32, last offset u64, hash chain after it u64,
//	length of the compressed data u32, uncompressed length u32, 1 if the block ends inside a transaction u32,
//	xxhash64 of the preceding fields and the compressed data u64
const (
	labelMagic = 0x184d2a51
	labelSize  = 44
	blockSize  = 64 << 10 // the uncompressed size at which a block is complete
)

// segmentWriter writes events to a segment, in blocks.
type segmentWriter struct {
	w   io.Writer
	enc compressor
	seg segment // the part of the segment that was written to w

	// last and chain are the offset and the hash chain of the last added event, which may still be
	// buffered.
	last, chain uint64
	inTx        bool   // whether the last event's transaction is incomplete
	buf         []byte // frames that are not written yet
	out         []byte
}

// newSegmentWriter writes a segment header to w and returns a writer for the segment. first is the offset
// of the first event, and chain is the hash chain before that event.
func newSegmentWriter(w io.Writer, enc compressor, first, chain uint64) (*segmentWriter, error) {
	if _, err := w.Write(appendHeader(nil, segmentMagic, first, chain)); err != nil {
		return nil, err
	}
	empty := segment{first: first, chain: chain, last: first - 1, end: chain, size: headerSize}
	return continueSegment(w, enc, empty), nil
}

// continueSegment returns a writer that appends to seg. w must be positioned at the end of the segment's
// file.
func continueSegment(w io.Writer, enc compressor, seg segment) *segmentWriter {
	return &segmentWriter{w: w, enc: enc, seg: seg, last: seg.last, chain: seg.end}
}

// add adds the frame of e, and writes a block when it is complete.
func (s *segmentWriter) add(frame []byte, e *record.Event) error {
	s.buf = append(s.buf, frame...)
	s.last, s.chain, s.inTx = e.Offset, record.Chain(s.chain, frame[frameHeader:]), e.Offset < e.TxLast
	if len(s.buf) < blockSize {
		return nil
	}
	return s.flush()
}

// flush compresses the buffered frames and writes them as one block.
func (s *segmentWriter) flush() error {
	if len(s.buf) == 0 {
		return nil
	}
	s.out = s.enc.append(append(s.out[:0], make([]byte, labelSize)...), s.buf, s.last-s.seg.last)
	label := binary.LittleEndian.AppendUint32(s.out[:0], labelMagic)
	label = binary.LittleEndian.AppendUint32(label, labelSize-8)
	label = binary.LittleEndian.AppendUint64(label, s.last)
	label = binary.LittleEndian.AppendUint64(label, s.chain)
	label = binary.LittleEndian.AppendUint32(label, uint32(len(s.out)-labelSize))
	label = binary.LittleEndian.AppendUint32(label, uint32(len(s.buf)))
	var inTx uint32
	if s.inTx {
		inTx = 1
	}
	label = binary.LittleEndian.AppendUint32(label, inTx)
	binary.LittleEndian.AppendUint64(label, labelSum(s.out))
	if _, err := s.w.Write(s.out); err != nil {
		return err
	}
	s.seg.blocks = append(s.seg.blocks, block{
		first: s.seg.last + 1, pos: s.seg.size,
		size: uint32(len(s.out)), raw: uint32(len(s.buf)), sum: xxhash.Sum64(s.out),
	})
	s.seg.size += int64(len(s.out))
	s.seg.last, s.seg.end = s.last, s.chain
	s.buf = s.buf[:0]
	if cap(s.buf) > 16*blockSize { // Release buffers that a large event has enlarged.
		s.buf, s.out = nil, nil
	}
	return nil
}

// labelSum returns the checksum in the label of a block.
func labelSum(b []byte) uint64 {
	sum := xxhash.New()
	_, _ = sum.Write(b[:labelSize-8]) // Writing to a hash never fails.
	_, _ = sum.Write(b[labelSize:])
	return sum.Sum64()
}

// loadBlocks reads the blocks of an unsealed segment, up to the last complete transaction. clean is true if
// the file ends there, or continues only with a partly written index, as after a crash during sealing.
func loadBlocks(f io.ReaderAt, size int64) (seg *segment, clean bool, err error) {
	header := make([]byte, headerSize)
	if _, err := f.ReadAt(header, 0); err != nil {
		return nil, false, corruptIfEOF(err)
	}
	first, chain, err := parseHeader(header, segmentMagic)
	if err != nil {
		return nil, false, err
	}
	s := segment{first: first, chain: chain, last: first - 1, end: chain, size: headerSize}
	whole, buf := s, make([]byte, 2*blockSize)
	for {
		k, inTx, err := s.nextBlock(f, size, buf)
		if err != nil {
			return nil, false, err
		}
		if k == nil {
			break
		}
		s.blocks = append(s.blocks, *k)
		if !inTx {
			whole = s
		}
	}
	rest := make([]byte, size-whole.size)
	if _, err := f.ReadAt(rest, whole.size); err != nil && len(rest) > 0 {
		return nil, false, err
	}
	return &whole, whole.isIndex(rest), nil
}

// nextBlock reads the block that follows the end of s, and advances the end of s past it. It returns nil if
// no valid block follows. buf is scratch space.
func (s *segment) nextBlock(f io.ReaderAt, size int64, buf []byte) (k *block, inTx bool, err error) {
	label := make([]byte, labelSize)
	if size-s.size < labelSize {
		return nil, false, nil
	}
	if _, err := f.ReadAt(label, s.size); err != nil {
		return nil, false, err
	}
	last, length := binary.LittleEndian.Uint64(label[8:]), int64(binary.LittleEndian.Uint32(label[24:]))
	if binary.LittleEndian.Uint32(label) != labelMagic || last <= s.last || size-s.size-labelSize < length {
		return nil, false, nil
	}
	b := slices.Grow(buf[:0], int(labelSize+length))[:labelSize+length]
	if _, err := f.ReadAt(b, s.size); err != nil {
		return nil, false, err
	}
	raw := binary.LittleEndian.Uint32(b[28:])
	if labelSum(b) != binary.LittleEndian.Uint64(b[labelSize-8:]) || raw > maxBlock {
		return nil, false, nil
	}
	k = &block{first: s.last + 1, pos: s.size, size: uint32(len(b)), raw: raw, sum: xxhash.Sum64(b)}
	s.size += int64(len(b))
	s.last, s.end = last, binary.LittleEndian.Uint64(b[16:])
	return k, binary.LittleEndian.Uint32(b[32:]) != 0, nil
}
