package event

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"
)

// A sealed segment ends with an index and a trailer. The index lets a reader start at the block that
// contains a given offset, and the trailer shows that the file is complete.
//
//	index:   per block: first offset u64, position u64, length u32, raw length u32, xxhash64 of its bytes u64
//	trailer: last offset u64, chain after it u64, number of blocks u32, magic u32,
//	         crc32c u32 of header, index and trailer
const (
	segmentMagic = 0x5a56454b // "KEVZ"
	indexEntry   = 32
	trailerSize  = 28
)

// block is one entry of the index.
type block struct {
	first uint64
	pos   int64
	size  uint32
	raw   uint32
	sum   uint64
}

// index returns the index and the trailer that seal the segment.
func (s *segment) index() []byte {
	b := make([]byte, 0, len(s.blocks)*indexEntry+trailerSize)
	for _, k := range s.blocks {
		b = binary.LittleEndian.AppendUint64(b, k.first)
		b = binary.LittleEndian.AppendUint64(b, uint64(k.pos))
		b = binary.LittleEndian.AppendUint32(b, k.size)
		b = binary.LittleEndian.AppendUint32(b, k.raw)
		b = binary.LittleEndian.AppendUint64(b, k.sum)
	}
	b = binary.LittleEndian.AppendUint64(b, s.last)
	b = binary.LittleEndian.AppendUint64(b, s.end)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(s.blocks)))
	b = binary.LittleEndian.AppendUint32(b, segmentMagic)
	header := appendHeader(nil, segmentMagic, s.first, s.chain)
	return binary.LittleEndian.AppendUint32(b, crc32.Update(crc32.Checksum(header, castagnoli), castagnoli, b))
}

// sectorSize is the smallest unit in which a power failure loses a write.
const sectorSize = 512

// isIndex reports whether b, which follows the blocks of the segment, is what a crash can leave of its index and
// trailer: either a prefix, or the whole with some sectors unwritten.
func (s *segment) isIndex(b []byte) bool {
	index := s.index()
	if len(b) != len(index) {
		return bytes.HasPrefix(index, b)
	}
	var zeros [sectorSize]byte
	for n := sectorSize - int(s.size%sectorSize); len(b) > 0; n = sectorSize {
		n = min(n, len(b))
		if !bytes.Equal(b[:n], index[:n]) && !bytes.Equal(b[:n], zeros[:n]) {
			return false
		}
		b, index = b[n:], index[n:]
	}
	return true
}

// errUnsealed reports that a file does not end with a trailer.
var errUnsealed = corruptf("the segment is not sealed")

// loadSealed reads the header and the index of a sealed segment of size bytes. Blocks
// are verified when they are read.
func loadSealed(f io.ReaderAt, size int64) (*segment, error) {
	if size < headerSize+trailerSize {
		return nil, errUnsealed
	}
	header, trailer := make([]byte, headerSize), make([]byte, trailerSize)
	if _, err := f.ReadAt(header, 0); err != nil {
		return nil, err
	}
	if _, err := f.ReadAt(trailer, size-trailerSize); err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(trailer[20:]) != segmentMagic {
		return nil, errUnsealed
	}
	first, chain, err := parseHeader(header, segmentMagic)
	if err != nil {
		return nil, err
	}
	count := int64(binary.LittleEndian.Uint32(trailer[16:]))
	indexPos := size - trailerSize - count*indexEntry
	if indexPos < headerSize {
		return nil, corruptf("sealed segment trailer")
	}
	index := make([]byte, count*indexEntry)
	if _, err := f.ReadAt(index, indexPos); err != nil {
		return nil, err
	}
	sum := crc32.Update(crc32.Checksum(header, castagnoli), castagnoli, index)
	if crc32.Update(sum, castagnoli, trailer[:24]) != binary.LittleEndian.Uint32(trailer[24:]) {
		return nil, corruptf("sealed segment index checksum")
	}
	s := &segment{
		first: first, chain: chain, size: size, sealed: true,
		last: binary.LittleEndian.Uint64(trailer), end: binary.LittleEndian.Uint64(trailer[8:]),
	}
	s.blocks, err = parseBlocks(index, s, indexPos)
	return s, err
}

// parseBlocks checks that the blocks of the index cover the file and the segment
// without gaps, so that readers can rely on their sizes.
func parseBlocks(index []byte, s *segment, end int64) ([]block, error) {
	blocks := make([]block, 0, len(index)/indexEntry)
	offset, pos := s.first, int64(headerSize)
	for b := index; len(b) > 0; b = b[indexEntry:] {
		k := block{
			first: binary.LittleEndian.Uint64(b), pos: int64(binary.LittleEndian.Uint64(b[8:])),
			size: binary.LittleEndian.Uint32(b[16:]), raw: binary.LittleEndian.Uint32(b[20:]),
			sum: binary.LittleEndian.Uint64(b[24:]),
		}
		inOrder := k.first == offset || len(blocks) > 0 && k.first > blocks[len(blocks)-1].first
		if !inOrder || k.pos != pos || k.size == 0 || k.raw == 0 || k.raw > maxBlock || k.first > s.last {
			return nil, corruptf("sealed segment index, block %d", len(blocks))
		}
		pos += int64(k.size)
		blocks = append(blocks, k)
	}
	if pos != end || len(blocks) == 0 && s.last != s.first-1 {
		return nil, corruptf("sealed segment index does not fill the file")
	}
	return blocks, nil
}

// maxBlock is the maximum size of a decoded block, which ends with the record that
// fills it.
const maxBlock = blockSize + frameHeader + maxRecord

// readPacked reads a compressed block, into buf if it fits, and verifies its checksum.
func readPacked(f io.ReaderAt, k block, buf []byte) ([]byte, error) {
	packed := slices.Grow(buf[:0], int(k.size))[:k.size]
	if _, err := f.ReadAt(packed, k.pos); err != nil {
		return nil, err
	}
	if xxhash.Sum64(packed) != k.sum {
		return nil, corruptf("block checksum at position %d", k.pos)
	}
	return packed, nil
}

// readBlock reads, verifies and decodes a block, into dst if it fits.
func readBlock(f io.ReaderAt, dec *zstd.Decoder, k block, dst []byte) ([]byte, error) {
	packed, err := readPacked(f, k, nil)
	if err != nil {
		return nil, err
	}
	raw, err := dec.DecodeAll(packed, dst[:0])
	if err != nil {
		return nil, corruptf("block at position %d: %v", k.pos, err)
	}
	if len(raw) != int(k.raw) {
		return nil, corruptf("block at position %d has %d bytes, not %d", k.pos, len(raw), k.raw)
	}
	return raw, nil
}
