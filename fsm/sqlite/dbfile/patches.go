package dbfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// Snapshots store the database in chunks, one file per chunk. A few thousand writes to random rows change
// every chunk of a large database. To avoid rewriting the file of a full chunk, a snapshot may append each
// changed page to that file as a patch:
//
//	patch: index of the page in the chunk (u32, little endian), content of the page
//
// A later patch replaces earlier patches of the same page. Each snapshot records the length of the file, so
// appending does not affect older snapshots.
const (
	// PatchBytes is the size of one patch.
	PatchBytes = 4 + PageSize
	// maxPatches limits the number of patches in a chunk file, after which the file is rewritten. With this
	// value, each changed page causes two page writes on average: its patch, and its share of the eventual
	// rewrite.
	maxPatches = ChunkPages
)

// PatchesIn returns the number of patches in a file of this size.
func PatchesIn(size int64) int { return int(max(0, size-ChunkBytes) / PatchBytes) }

// appendPatches appends the pages with the given indexes to the file of their chunk. size is the length of the file
// without the incomplete patch that a crash may have left.
func appendPatches(path string, size int64, i *Image, pages []uint32) error {
	f, err := durable.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	durable.Allocate(f, size, int64(len(pages))*PatchBytes)
	w := bufio.NewWriterSize(io.NewOffsetWriter(f, size), min(len(pages)*PatchBytes, bufferBytes))
	var patch [PatchBytes]byte
	for _, page := range pages {
		binary.LittleEndian.PutUint32(patch[:], page%ChunkPages)
		if _, err := i.read(patch[4:], page); err != nil {
			return errors.Join(err, f.Close())
		}
		_, _ = w.Write(patch[:]) // Flush returns the error
	}
	return errors.Join(w.Flush(), f.Sync(), f.Close())
}

// ReadPatched reads the file of a chunk and applies the given number of patches.
func ReadPatched(r io.Reader, chunk []byte, patches int) error {
	if _, err := io.ReadFull(r, chunk); err != nil {
		return truncatedError(err)
	}
	var patch [PatchBytes]byte
	for range patches {
		if _, err := io.ReadFull(r, patch[:]); err != nil {
			return truncatedError(err)
		}
		at := int64(binary.LittleEndian.Uint32(patch[:])) * PageSize
		if at+PageSize > int64(len(chunk)) {
			return corrupt("a patched page lies outside its chunk of the SQL database")
		}
		copy(chunk[at:], patch[4:])
	}
	return nil
}

func truncatedError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return corrupt("the SQL database ends too early")
	}
	return err
}

func corrupt(what string) error { return fmt.Errorf("%w: %s", record.ErrCorrupt, what) }
