package storage

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// A power failure can leave parts of an unacknowledged write at the end of the log. raft-wal 0.4.2 drops the entries
// of such a torn write. But the write that fills a segment also contains the positions of all entries in the segment,
// and raft-wal trusts those positions even if they are incomplete. The library also leaves the torn bytes in the file,
// and can mistake them for entries once a shorter write has overwritten their beginning.
//
// These bytes are therefore hidden from raft-wal, and erased before the next write. They are not erased at once,
// because a damaged log looks the same, and must stay as it is if the node refuses to start.

// A segment consists of a header and of frames, which are padded to a multiple of frameHeaderBytes. Each write ends with
// a commit frame, which has the checksum of that write.
const (
	segmentHeaderBytes = 32
	frameHeaderBytes   = 8
	scanBytes          = 64 << 10
)

// tornWrite is the part of a segment that follows its last intact write, up to the last byte that is not zero.
type tornWrite struct {
	path     string
	from, to int64
	erased   atomic.Bool
}

// findTornWrite examines the last segment of the log in dir. It returns nil if that segment ends with an intact write.
func (c *segmentCatalog) findTornWrite(dir string) (*tornWrite, error) {
	state, err := c.Load(dir)
	n := len(state.Segments)
	if err != nil || n == 0 || !state.Segments[n-1].SealTime.IsZero() {
		return nil, err
	}
	torn := &tornWrite{path: filepath.Join(dir, segment.FileName(state.Segments[n-1]))}
	f, err := durable.Open(torn.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if torn.from, err = endOfWrites(bufio.NewReaderSize(f, scanBytes)); err != nil {
		return nil, err
	}
	if torn.to, err = endOfData(f, torn.from); err != nil || torn.to == torn.from {
		return nil, err
	}
	return torn, nil
}

// endOfWrites returns the end of the last write in a segment whose checksum is right. Earlier writes may be damaged,
// which the checksums of their entries reveal.
func endOfWrites(r io.Reader) (end int64, err error) {
	sum, buffer := crc32.New(crc32c), make([]byte, scanBytes)
	header := make([]byte, frameHeaderBytes)
	at, empty := int64(0), true
	for body := int64(segmentHeaderBytes); ; {
		if _, err := io.CopyBuffer(sum, io.LimitReader(r, body), buffer); err != nil {
			return 0, err
		}
		if _, err := io.ReadFull(r, header); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return end, nil
		} else if err != nil {
			return 0, err
		}
		at += body + frameHeaderBytes
		switch value := binary.LittleEndian.Uint32(header[4:]); header[0] {
		case segment.FrameEntry, segment.FrameIndex:
			sum.Write(header)
			body, empty = (int64(value)+frameHeaderBytes-1)/frameHeaderBytes*frameHeaderBytes, false
		case segment.FrameCommit:
			if !empty && value == sum.Sum32() {
				end = at
			}
			sum.Reset()
			body, empty = 0, true
		default:
			return end, nil
		}
	}
}

// endOfData returns the lowest position, not before from, at which only zeros follow.
func endOfData(f io.ReaderAt, from int64) (int64, error) {
	buffer, zeros := make([]byte, scanBytes), make([]byte, scanBytes)
	for at, end := from, from; ; at += scanBytes {
		n, err := f.ReadAt(buffer, at)
		if !bytes.Equal(buffer[:n], zeros[:n]) {
			end = at + int64(len(bytes.TrimRight(buffer[:n], "\x00")))
		}
		if errors.Is(err, io.EOF) {
			return end, nil
		}
		if err != nil {
			return 0, err
		}
	}
}

// tornFile is a segment that was opened with a torn write.
type tornFile struct {
	types.WritableFile
	torn *tornWrite
}

// ReadAt implements io.ReaderAt.
func (f *tornFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.WritableFile.ReadAt(b, at)
	if intact := max(f.torn.from-at, 0); intact < int64(n) && !f.torn.erased.Load() {
		clear(b[intact:n])
	}
	return n, err
}

// WriteAt implements io.WriterAt. The zeros are synced first, so that a second power failure cannot mix two writes.
func (f *tornFile) WriteAt(b []byte, at int64) (int, error) {
	if !f.torn.erased.Load() {
		if _, err := f.WritableFile.WriteAt(make([]byte, f.torn.to-f.torn.from), f.torn.from); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
		f.torn.erased.Store(true)
	}
	return f.WritableFile.WriteAt(b, at)
}
