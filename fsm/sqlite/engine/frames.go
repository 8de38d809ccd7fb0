package engine

import (
	"encoding/binary"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// SQLite writes each frame of the WAL with two system calls, one for its header and one for its page. JoinFrames
// collects consecutive frames, and writes them with one call.
//
// That is safe because a frame has no effect without a later commit frame. The collected frames are written before the
// header of that frame, so an error still fails the commit, and the file gets the same bytes in the same order.

// joinedBytes is the size of the buffer for frames.
const joinedBytes = 32 * (dbfile.FrameHeader + dbfile.PageSize)

// A transferFunc is the method xRead or xWrite of a file.
type transferFunc = func(file, data, n int32, offset int64) int32

// A frameBuffer holds the frames that have not been written yet.
type frameBuffer struct {
	write transferFunc // xWrite, without any hook
	wal   int32        // the address of the WAL's sqlite3_file while frames are joined, and otherwise 0

	data, length int32 // the address of the buffer, and the number of bytes in it
	offset       int64 // the position of these bytes in the file
}

// JoinFrames calls commit, which commits a transaction, and reduces its writes to the WAL.
func (h *Host) JoinFrames(commit func() error) error {
	if h.WithoutWAL {
		return commit()
	}
	b := &h.frames
	if b.data = h.env.Xsqlite3_malloc(joinedBytes); b.data == 0 {
		return commit()
	}
	b.wal = int32(h.pointer(h.db, fcntlJournalPointer))
	err := commit()
	b.wal, b.length = 0, 0 // Frames are left only if the commit has failed before its commit frame.
	h.env.Xsqlite3_free(b.data)
	return err
}

// writeJoined is xWrite, but may keep a part of a frame in the buffer.
func (h *Host) writeJoined(file, data, n int32, offset int64) (rc int32) {
	b := &h.frames
	if file != b.wal {
		return b.write(file, data, n, offset)
	}
	isHeader := n == dbfile.FrameHeader
	// The second word of a header is the size of the database in a commit frame, and otherwise 0.
	commits := isHeader && binary.BigEndian.Uint32(h.env.Buf[uint32(data)+4:]) != 0
	continues := b.length > 0 && offset == b.offset+int64(b.length) && b.length+n <= joinedBytes
	if commits || !continues {
		if rc := h.flushFrames(file); rc != 0 {
			return rc
		}
		b.offset = offset
	}
	if commits {
		b.wal = 0 // Nothing may stay in the buffer once the commit can succeed.
	}
	if commits || !continues && !isHeader {
		return b.write(file, data, n, offset)
	}
	copy(h.env.Buf[uint32(b.data+b.length):], h.env.Buf[uint32(data):][:n])
	b.length += n
	return 0
}

// flushFrames writes the buffer if file is the WAL. It must precede every other use of that file.
func (h *Host) flushFrames(file int32) (rc int32) {
	b := &h.frames
	if file != b.wal || b.length == 0 {
		return 0
	}
	length := b.length
	b.length = 0
	return b.write(file, b.data, length, b.offset)
}
