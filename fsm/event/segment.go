package event

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// A segment is a file with a header and blocks of record frames. All fixed-size integers in
// the files of this package are little endian.
//
//	header: magic u32, version u32, first offset u64, chain before it u64, crc32c u32
//	frame:  length u32, crc32c u32 (of length and event), the encoded event
//
// A full segment is sealed: once its blocks are durable, it gets an index and a trailer.
const (
	formatVersion = 1
	headerSize    = 28
	frameHeader   = 8

	// maxRecord is the largest valid length of a frame. Every event fits: the Raft log and the limit on
	// patches both cap a value at 64 MiB, and the extra MiB leaves room for the key.
	maxRecord = 65 << 20
)

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	segmentName = regexp.MustCompile(`^events-(\d{6,18})\.log(\.zst)?$`)
)

// errShort reports that a buffer ends inside a frame.
var errShort = errors.New("event: incomplete frame")

func corruptf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

// segment describes a segment file. It is immutable: when the file grows, a new segment value replaces it.
type segment struct {
	number uint64
	path   string
	first  uint64 // offset of the first event
	chain  uint64 // hash chain before the first event
	last   uint64 // offset of the last event, or first-1 if the segment is empty
	end    uint64 // hash chain after the last event
	size   int64  // size of the file in bytes
	blocks []block
	sealed bool // whether the file has its index, is durable and will never change
	cuts   int  // how many times the file was truncated
}

// extends reports whether s describes the same file as older, and the file was not truncated in between.
func (s *segment) extends(older *segment) bool {
	return older != nil && s.path == older.path && s.cuts == older.cuts
}

// content returns the size of the file without compression.
func (s *segment) content() int64 {
	size := int64(headerSize)
	for _, k := range s.blocks {
		size += int64(k.raw)
	}
	return size
}

func segmentPath(dir string, number uint64) string { return rawPath(dir, number) + ".zst" }

// parseName returns the number in a segment's file name.
func parseName(name string) (number uint64, ok bool) {
	m := segmentName.FindStringSubmatch(name)
	if m == nil {
		return 0, false
	}
	number, err := strconv.ParseUint(m[1], 10, 64)
	return number, err == nil
}

// appendHeader appends the header of a segment.
func appendHeader(dst []byte, magic uint32, first, chain uint64) []byte {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint32(dst, magic)
	dst = binary.LittleEndian.AppendUint32(dst, formatVersion)
	dst = binary.LittleEndian.AppendUint64(dst, first)
	dst = binary.LittleEndian.AppendUint64(dst, chain)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

func parseHeader(b []byte, magic uint32) (first, chain uint64, err error) {
	if len(b) < headerSize {
		return 0, 0, corruptf("segment header is short")
	}
	crc := binary.LittleEndian.Uint32(b[24:])
	if crc32.Checksum(b[:24], castagnoli) != crc || binary.LittleEndian.Uint32(b) != magic {
		return 0, 0, corruptf("invalid segment header")
	}
	if v := binary.LittleEndian.Uint32(b[4:]); v != formatVersion {
		return 0, 0, corruptf("segment version %d", v)
	}
	first = binary.LittleEndian.Uint64(b[8:])
	if first == 0 {
		return 0, 0, corruptf("segment starts at offset 0")
	}
	return first, binary.LittleEndian.Uint64(b[16:]), nil
}

// appendFrame appends e as a frame.
func appendFrame(dst []byte, e *record.Event) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, frameHeader)...)
	dst = e.Append(dst)
	frame := dst[start:]
	binary.LittleEndian.PutUint32(frame, uint32(len(frame)-frameHeader))
	binary.LittleEndian.PutUint32(frame[4:], frameSum(frame))
	return dst
}

func frameSum(frame []byte) uint32 {
	sum := crc32.Update(0, castagnoli, frame[:4])
	return crc32.Update(sum, castagnoli, frame[frameHeader:])
}

// parseFrame returns the first frame of b. If b is too short, the error is errShort,
// and need is the required length.
func parseFrame(b []byte) (frame []byte, need int, err error) {
	if len(b) < frameHeader {
		return nil, frameHeader, errShort
	}
	n := binary.LittleEndian.Uint32(b)
	if n == 0 || n > maxRecord {
		return nil, 0, corruptf("record length %d", n)
	}
	need = frameHeader + int(n)
	if len(b) < need {
		return nil, need, errShort
	}
	frame = b[:need:need]
	if frameSum(frame) != binary.LittleEndian.Uint32(frame[4:]) {
		return nil, 0, corruptf("record checksum")
	}
	return frame, need, nil
}

// decodeFrame returns the event in a frame that parseFrame returned. Its byte slices
// refer to frame.
func decodeFrame(frame []byte, offset uint64) (record.Event, error) {
	e, err := record.DecodeEvent(frame[frameHeader:])
	if err != nil {
		return record.Event{}, corruptf("offset %d: %v", offset, err)
	}
	if e.Offset != offset {
		return record.Event{}, corruptf("found offset %d, expected %d", e.Offset, offset)
	}
	return e, nil
}
