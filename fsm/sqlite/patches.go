package sqlite

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"os"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// A few thousand writes to random rows change every chunk of a large database. So the file of a
// full chunk may grow by patches instead of being written again:
//
//	patch: place of a page in the chunk u32, little endian; the page
//
// Later ones replace earlier ones. Older snapshots know where the file ends for them.
const (
	patchBytes = 4 + pageSize
	// maxPatches is how many a file has at most. With as many as it has pages, a page that
	// changes is written twice on average.
	maxPatches = chunkPages
)

// patchesIn returns the number of patches in a file of this size.
func patchesIn(size int64) int { return int(max(0, size-chunkBytes) / patchBytes) }

// appendPatches appends the pages at these places of the database to the file of their chunk.
func appendPatches(path string, i *image, places []uint32) error {
	f, err := durable.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, min(len(places)*patchBytes, blockBytes))
	var patch [patchBytes]byte
	for _, place := range places {
		binary.LittleEndian.PutUint32(patch[:], place%chunkPages)
		if _, err := i.read(patch[4:], place); err != nil {
			return errors.Join(err, f.Close())
		}
		_, _ = w.Write(patch[:]) // Flush returns the error
	}
	return errors.Join(w.Flush(), f.Sync(), f.Close())
}

// readPatched reads the file of a chunk with so many patches.
func readPatched(r io.Reader, chunk []byte, patches int) error {
	if _, err := io.ReadFull(r, chunk); err != nil {
		return cutShort(err)
	}
	var patch [patchBytes]byte
	for range patches {
		if _, err := io.ReadFull(r, patch[:]); err != nil {
			return cutShort(err)
		}
		at := int64(binary.LittleEndian.Uint32(patch[:])) * pageSize
		if at+pageSize > int64(len(chunk)) {
			return corrupt("a page outside of its part of the SQL database")
		}
		copy(chunk[at:], patch[4:])
	}
	return nil
}
