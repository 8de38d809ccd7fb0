package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// A segment is sealed by appending an index of its entries, through which they are read from then on. After a power
// failure, raft-wal 0.4.2 drops the entries of an incomplete write, but accepts anything in that write that begins like
// an index. The index is therefore verified before the log is opened.

// frameHeaderBytes is the size of the header that precedes an index. It holds the frame's type and its length.
const frameHeaderBytes = 8

// finishRotation seals the last segment and adds a new segment if the process crashed right after filling
// the last segment. raft-wal 0.4.2 would neither append to the full segment nor create another.
func (c *segmentCatalog) finishRotation(dir string, files types.VFS) error {
	state, err := c.Load(dir)
	n := len(state.Segments)
	if err != nil || n == 0 || !state.Segments[n-1].SealTime.IsZero() {
		return err
	}
	tail := &state.Segments[n-1]
	last, indexStart, err := recoverSeal(dir, files, *tail)
	if err != nil || indexStart == 0 {
		return err
	}
	tail.SealTime, tail.MaxIndex, tail.IndexStart = time.Now(), last, indexStart
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: last + 1, MinIndex: last + 1,
		SizeLimit: c.limit, Codec: tail.Codec, CreateTime: time.Now(),
	})
	state.NextSegmentID++
	return c.CommitState(state)
}

// recoverSeal returns the last entry of the last segment, and the position of its index. That position is 0 unless the
// segment has an intact index. Any other index is erased, so that the segment accepts entries again.
func recoverSeal(dir string, files types.VFS, tail types.SegmentInfo) (last, indexStart uint64, err error) {
	tail.MinIndex = tail.BaseIndex // The index also lists the entries that were compacted.
	for {
		recovered, err := segment.NewFiler(dir, files).RecoverTail(tail)
		if err != nil {
			return 0, 0, nil //nolint:nilerr // The segment does not exist yet, or raft-wal will report the damage.
		}
		sealed, indexStart, sealErr := recovered.Sealed()
		want, indexErr := indexFrame(recovered.(*segment.Writer), tail.BaseIndex)
		if err := errors.Join(sealErr, indexErr, recovered.Close()); err != nil || !sealed {
			return 0, 0, err
		}
		f, err := files.OpenWriter(dir, segment.FileName(tail))
		if err != nil {
			return 0, 0, err
		}
		intact, err := keepOrErase(f, int64(indexStart)-frameHeaderBytes, want)
		if err := errors.Join(err, f.Close()); err != nil || intact {
			return recovered.LastIndex(), indexStart, err
		}
	}
}

// indexFrame returns the index for the entries of a segment, including its header. It returns nil for an empty segment.
func indexFrame(w *segment.Writer, first uint64) ([]byte, error) {
	if w.LastIndex() == 0 {
		return nil, nil
	}
	frame := make([]byte, frameHeaderBytes)
	for index := first; index <= w.LastIndex(); index++ {
		offset, err := w.OffsetForFrame(index)
		if err != nil {
			return nil, err
		}
		frame = binary.LittleEndian.AppendUint32(frame, offset)
	}
	frame[0] = segment.FrameIndex
	binary.LittleEndian.PutUint32(frame[4:], uint32(len(frame)-frameHeaderBytes))
	return frame, nil
}

// keepOrErase reports whether f has the frame want at the given position. If not, it overwrites the header at that
// position with zeros, which mark the end of a segment.
func keepOrErase(f types.WritableFile, at int64, want []byte) (kept bool, err error) {
	got := make([]byte, len(want))
	n, err := f.ReadAt(got, at)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	if want != nil && bytes.Equal(got[:n], want) {
		return true, nil
	}
	if _, err := f.WriteAt(make([]byte, frameHeaderBytes), at); err != nil {
		return false, err
	}
	return false, f.Sync()
}
