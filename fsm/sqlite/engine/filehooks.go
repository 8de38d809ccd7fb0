package engine

import (
	"cmp"
	"encoding/binary"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// hookFiles wraps the VFS methods with which the engine opens, reads and writes files, so that their first
// error is recorded in h.IOErr. It returns false if a method has an unexpected type. All files of a
// connection share these methods.
//
// The wrappers of xRead and xWrite also report the pages that are read and written.
//
// xUnfetch becomes a no-op. No file is memory-mapped, but the driver's implementation fails on files with
// page checksums when a connection moves pages that another connection has written.
func (h *Host) hookFiles(vfs uint32) bool {
	file := h.pointer(h.db, fcntlFilePointer)
	if file == 0 || h.get32(file) == 0 {
		return true // SQLite's own in-memory database has no methods
	}
	type (
		openFunc     = func(vfs, name, file, flags, out int32) int32
		truncateFunc = func(file int32, size int64) int32
		plainFunc    = func(file, arg int32) int32
		unfetchFunc  = func(file int32, offset int64, page int32) int32
		shmMapFunc   = func(file, region, size, extend, out int32) int32
	)
	plain := func(call plainFunc) plainFunc {
		return func(file, arg int32) int32 { return h.afterFrames(file, func() int32 { return call(file, arg) }) }
	}
	h.mainFile = file
	methods := h.get32(file)
	ok := wrap(h, vfs+vfsOpen, func(call openFunc) openFunc {
		return func(vfs, name, file, flags, out int32) int32 { return h.saveError(call(vfs, name, file, flags, out)) }
	}) && wrap(h, methods+methodRead, func(call transferFunc) transferFunc {
		return func(file, data, n int32, offset int64) int32 {
			if h.MayAccess != nil && !h.MayAccess(int(n), false) {
				return resultInterrupt
			}
			h.noteRead(file, offset)
			return h.afterFrames(file, func() int32 { return call(file, data, n, offset) })
		}
	}) && wrap(h, methods+methodWrite, func(call transferFunc) transferFunc {
		h.frames.write = call
		return func(file, data, n int32, offset int64) int32 {
			if h.MayAccess != nil && !h.MayAccess(int(n), true) {
				return resultInterrupt
			}
			h.noteWrite(file, data, n, offset)
			return h.saveError(h.writeJoined(file, data, n, offset))
		}
	}) && wrap(h, methods+methodTruncate, func(call truncateFunc) truncateFunc {
		return func(file int32, size int64) int32 {
			return h.afterFrames(file, func() int32 { return call(file, size) })
		}
	}) && wrap(h, methods+methodSync, plain) && wrap(h, methods+methodFileSize, plain)
	if !ok || h.get32(methods) < 3 { // The remaining hooks need version 3 of sqlite3_io_methods.
		return ok
	}
	return wrap(h, methods+methodUnfetch, func(unfetchFunc) unfetchFunc {
		return func(int32, int64, int32) int32 { return 0 }
	}) && wrap(h, methods+methodShmMap, func(call shmMapFunc) shmMapFunc {
		return func(file, region, size, extend, out int32) int32 {
			defer h.withoutMemoryLimit()() // SQLite would report a lack of memory for the WAL index as an I/O error.
			return h.saveError(call(file, region, size, extend, out))
		}
	})
}

// afterFrames calls a method of a file once no frames of that file are left in the buffer, and saves its error.
func (h *Host) afterFrames(file int32, method func() int32) int32 {
	if rc := h.flushFrames(file); rc != 0 {
		return h.saveError(rc)
	}
	return h.saveError(method())
}

// noteWrite is called before n bytes at data are written to a file at the given offset.
func (h *Host) noteWrite(file, data, n int32, offset int64) {
	switch {
	case h.Written == nil:
	case h.WithoutWAL && uint32(file) == h.mainFile:
		h.Written(pageAt(offset))
	case !h.WithoutWAL && n == dbfile.FrameHeader: // The header of a WAL frame begins with the number of its page.
		h.Written(binary.BigEndian.Uint32(h.env.Memory.Buf[uint32(data):]))
	}
	if h.BeforeWrite != nil {
		h.BeforeWrite(int(n))
	}
}

// saveError records rc, the result code of a file method, in h.IOErr if it is the first I/O error. It
// returns rc unchanged.
func (h *Host) saveError(rc int32) int32 {
	switch code := sqlite3.ExtendedErrorCode(rc); code {
	case 0, sqlite3.IOERR_SHORT_READ, sqlite3.BUSY.ExtendedCode(): // SQLite handles these codes itself.
	case sqlite3.NOLFS.ExtendedCode(): // This code reports a limit, not an I/O error; see scratch.reserve.
	default:
		if h.IsHalted() {
			break // The system call has failed on the engine's memory, and the file is intact.
		}
		h.IOErr = cmp.Or(h.IOErr, h.env.SysError, error(code))
	}
	return rc
}
