package dbfile

import "encoding/binary"

const (
	// PageSize is the size of a page of the database, including its checksum.
	PageSize = 4096
	// FrameHeader is the number of bytes that precede each page in the WAL.
	FrameHeader = 24
)

// The parts of SQLite's file formats that this package needs. The WAL index is in native byte order.
const (
	lockPage = 1<<30/PageSize + 1

	indexFrames     = 16 // the offset of the frame count in the -shm file
	indexPages      = 20
	indexSalt       = 32
	indexBackfilled = 96 // the offset of the count of checkpointed frames
	indexBytes      = 100

	walHeader = 32
	frameSalt = 8

	headerWrites = 18 // the offset of the write version in page 1, which is 2 in WAL mode and otherwise 1
	headerReads  = 19
	pageCount    = 28 // the offset of the number of pages in page 1
	freeCount    = 36 // the offset of the number of free pages in page 1
)

// Checksum returns the checksum that the engine stores in the last bytes of a page in the
// file, and verifies when it reads the page. Pages in the WAL have none.
func Checksum(page []byte) uint64 {
	var s1, s2 uint32
	for at := 0; at < PageSize-8; at += 8 {
		s1 += binary.LittleEndian.Uint32(page[at:]) + s2
		s2 += binary.LittleEndian.Uint32(page[at+4:]) + s1
	}
	return uint64(s2)<<32 | uint64(s1)
}

// WALBytes returns the size of a WAL that holds the given number of pages.
func WALBytes(pages int) int64 { return walHeader + int64(pages)*(FrameHeader+PageSize) }

// UsedPages returns how many pages are in use in the database that has the given first page.
func UsedPages(first []byte) int64 {
	all, free := binary.BigEndian.Uint32(first[pageCount:]), binary.BigEndian.Uint32(first[freeCount:])
	if all >= lockPage {
		all-- // SQLite never uses the lock page.
	}
	return int64(all) - int64(free)
}

// IsPointerMap reports whether the given page of an auto-vacuum file is a pointer map, which lists the parents of the
// pages that follow it.
func IsPointerMap(page uint32) bool {
	const first, distance = 2, (PageSize-8)/5 + 1
	return page%distance == first
}
