package dbfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Image reads the pages of a database file as of one moment, concurrently with writes. The caller must keep a
// read transaction open that began at that moment. That transaction prevents the writer from restarting the
// WAL. It also restricts checkpoints: in the database file, they can overwrite only the pages that the image
// reads from the WAL instead.
type Image struct {
	db, wal    *os.File
	pages      uint32           // number of pages of the database
	frames     uint32           // the number of valid WAL frames, or 0 if all are checkpointed
	salt       [8]byte          // the salt in the headers of the valid WAL frames
	latest     map[uint32]int64 // page number -> offset of its latest version in the WAL
	free       roaring.Bitmap   // the numbers of the free pages that read as zeros; see readFreeList
	generation int              // the value of Copy.generation when the image was taken
}

// OpenImage opens the database at path as it is now. It must be called between two
// commits, just after the caller starts its read transaction.
func OpenImage(path string) (*Image, error) {
	i := &Image{}
	var err error
	if i.db, err = durable.Open(path); err != nil {
		return nil, err
	}
	if i.wal, err = durable.Open(path + "-wal"); err == nil {
		err = i.readIndex(path + "-shm")
	}
	if err != nil {
		return nil, errors.Join(err, i.Close())
	}
	if i.pages > 0 {
		return i, nil
	}
	// The WAL is still empty.
	info, err := i.db.Stat()
	if err != nil {
		return nil, errors.Join(err, i.Close())
	}
	i.pages = uint32(info.Size() / PageSize)
	return i, nil
}

func (i *Image) readIndex(path string) error {
	f, err := durable.Open(path)
	if err != nil {
		return err
	}
	var b [indexBytes]byte
	// SQL that runs in the background may restart the WAL concurrently. A restart resets first the header
	// and then the count of checkpointed frames, so read the two in the opposite order to get a consistent
	// result.
	if _, err = f.ReadAt(b[indexBackfilled:], indexBackfilled); err == nil {
		_, err = f.ReadAt(b[:indexBackfilled], 0)
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	i.frames = binary.NativeEndian.Uint32(b[indexFrames:])
	i.pages = binary.NativeEndian.Uint32(b[indexPages:])
	copy(i.salt[:], b[indexSalt:])
	if binary.NativeEndian.Uint32(b[indexBackfilled:]) >= i.frames {
		// Ignore a fully checkpointed WAL, because the next transaction may restart it. The database file
		// stays valid, because nothing more is checkpointed while the read transaction is open.
		i.frames = 0
	}
	return f.Close()
}

// Size returns the size of the database in bytes.
func (i *Image) Size() int64 { return int64(i.pages) * PageSize }

// Close closes the files of the image.
func (i *Image) Close() error {
	var err error
	for _, f := range []*os.File{i.db, i.wal} {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}

// index finds the latest version of each page in the WAL, and the free pages.
func (i *Image) index() error {
	i.latest = make(map[uint32]int64)
	var head [FrameHeader]byte
	for n := range int64(i.frames) {
		at := walHeader + n*(FrameHeader+PageSize)
		if _, err := i.wal.ReadAt(head[:], at); err != nil {
			return err
		}
		if !bytes.Equal(head[frameSalt:frameSalt+8], i.salt[:]) {
			return fmt.Errorf("frame %d of the WAL has an unexpected salt", n)
		}
		i.latest[binary.BigEndian.Uint32(head[:])] = at + FrameHeader
	}
	return i.readFreeList()
}

// read fills b with whole pages and returns the number of bytes read. The parameter first is the zero-based
// index of the page to start at.
func (i *Image) read(b []byte, first uint32) (int, error) {
	b = b[:min(len(b), int(i.pages-first)*PageSize)]
	n, err := i.db.ReadAt(b, int64(first)*PageSize)
	if err != nil && !errors.Is(err, io.EOF) { // pages past the end of the file are in the WAL
		return 0, err
	}
	for at := 0; at < len(b); at += PageSize {
		if err := i.readPage(b[at:at+PageSize], first+uint32(at/PageSize)+1, at+PageSize <= n); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// readPage updates page, which was read from the database file, to the version that belongs to the image.
// The parameter whole is true if the file contained the complete page.
func (i *Image) readPage(page []byte, number uint32, whole bool) error {
	if number == lockPage {
		return nil // SQLite does not use this page
	}
	if i.free.Contains(number) {
		clear(page)
		return nil
	}
	in, inWAL := i.latest[number]
	if inWAL {
		if _, err := i.wal.ReadAt(page, in); err != nil {
			return err
		}
	} else if !whole || Checksum(page) != binary.LittleEndian.Uint64(page[PageSize-8:]) {
		return fmt.Errorf("page %d of the database: %w", number, sqlite3.IOERR_DATA)
	}
	if number == 1 { // The copy has no WAL, so set its header to rollback journal mode.
		page[headerWrites], page[headerReads] = 1, 1
	}
	if inWAL || number == 1 {
		binary.LittleEndian.PutUint64(page[PageSize-8:], Checksum(page))
	}
	return nil
}
