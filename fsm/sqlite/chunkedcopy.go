package sqlite

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// chunkBytes is the size of the chunks in which the database is copied, and
	// chunkPages their number of pages.
	chunkBytes = 8 << 20
	chunkPages = chunkBytes / pageSize
	// deleteRoom is the disk space that must stay free while the database is copied for a snapshot, so that
	// the node still accepts deletes afterwards. It comes on top of the space that every snapshot must
	// leave free.
	deleteRoom = 80 << 20
)

// chunkedCopy is the latest copy of the database, with one file per chunk. The files are only
// appended to, and snapshots hold hard links to them, so a snapshot of a large database writes
// only what has changed.
type chunkedCopy struct {
	dir        string
	checkSpace func(bytes int64, frees bool) error // nil disables the check
	size       atomic.Int64                        // approximate size of the database
	largest    atomic.Int64                        // the size of the largest copy that a retained snapshot may hold

	mu    sync.Mutex // guards the fields below
	files []string   // the file name of each chunk in dir, or "" if it is missing
	// sizes maps a chunk to the size of its file, if that file is known to be up to date except for the
	// dirty pages. The files of other chunks have to be compared with the database.
	sizes      map[int]int64
	dirty      roaring.Bitmap // zero-based indexes of the pages written since they were copied
	generation int            // incremented when the database is replaced
	serial     int
	used       int64 // the approximate size of the copy without free pages
}

// openChunkedCopy opens the copy that an earlier process has left in dir. The first update compares all of
// its files with the database.
func openChunkedCopy(dir string, checkSpace func(bytes int64, frees bool) error) (*chunkedCopy, error) {
	c := &chunkedCopy{dir: dir, checkSpace: checkSpace, sizes: map[int]int64{}}
	entries, err := durable.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		var chunk, serial int
		n, _ := fmt.Sscanf(e.Name(), "%06d-%d", &chunk, &serial)
		if n != 2 || strings.HasSuffix(e.Name(), durable.Tmp) || chunk > 1<<20 {
			continue
		}
		c.files = append(c.files, make([]string, max(0, chunk+1-len(c.files)))...)
		c.files[chunk] = e.Name()
		c.serial = max(c.serial, serial)
		if info, err := e.Info(); err == nil {
			allocated, _ := durable.Allocated(info)
			c.used += min(allocated, chunkBytes)
		}
	}
	c.size.Store(int64(len(c.files)) * chunkBytes)
	c.largest.Store(c.size.Load())
	return c, nil
}

// markDirty records pages that were written and returns the generation of the database.
func (c *chunkedCopy) markDirty(pages *roaring.Bitmap) (generation int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dirty.Or(pages)
	return c.generation
}

// chunkFile is the file of a chunk after an update.
type chunkFile struct {
	path string
	size int64
}

// update brings the copy up to date with the database image i, and returns the chunk files in order. The
// files exist until the next update, and contain patches only if patch is true. If update fails, it removes
// the files that it has created.
func (c *chunkedCopy) update(i *image, patch bool) ([]chunkFile, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return nil, err
	}
	if err := i.index(); err != nil {
		return nil, err
	}
	size := int64(i.pages) * pageSize
	used := size - int64(i.free.GetCardinality())*pageSize
	growth := used - c.used
	grows := growth > chunkBytes && c.checkSpace != nil
	if grows {
		if err := c.checkSpace(growth+roomBesideCopy(i), true); err != nil {
			return nil, err
		}
	}
	before := slices.Clone(c.files)
	// After the database has shrunk, rewrite the chunks, because patched files would still contain the
	// deleted rows.
	patch = patch && !c.isOversized(size)
	// Use patches only if the disk has room for twice the database: once for the patches, and once for
	// rewriting all chunk files later.
	patch = patch && (c.checkSpace == nil || c.checkSpace(2*size, false) == nil)
	files := make([]chunkFile, (size+chunkBytes-1)/chunkBytes)
	c.files = append(c.files, make([]string, max(0, len(files)-len(c.files)))...)[:len(files)]
	buf := make([]byte, min(chunkBytes, size))
	for chunk := range files {
		bytes, err := c.updateChunk(i, chunk, buf[:min(chunkBytes, size-int64(chunk)*chunkBytes)], patch)
		if err == nil && grows { // Check again, because concurrent statements also use disk space.
			err = c.checkSpace(roomBesideCopy(i), true)
		}
		if err != nil {
			clear(c.sizes) // The files can no longer be trusted, because a patch may be incomplete.
			c.files = before
			return nil, errors.Join(err, c.removeStale())
		}
		files[chunk], c.sizes[chunk] = chunkFile{filepath.Join(c.dir, c.files[chunk]), bytes}, bytes
	}
	c.dirty.Clear()
	c.used = used
	c.size.Store(size)
	c.largest.Store(max(c.largest.Load(), size))
	if i.generation != c.generation {
		// The database was replaced after the image was taken, so the next update must compare every chunk
		// again.
		clear(c.sizes)
	}
	return files, c.removeStale()
}

// isOversized reports whether the database has shrunk so much that a retained snapshot might hold a much
// larger copy of it. size is the current size of the database.
func (c *chunkedCopy) isOversized(size int64) bool {
	largest := c.largest.Load()
	return largest-size >= max(chunkBytes, largest/16)
}

// roomBesideCopy returns the disk space that must stay free while the snapshot copy grows. It consists of
// deleteRoom, plus the bytes by which a checkpoint will extend the database file to reach the size of the
// image i.
func roomBesideCopy(i *image) int64 {
	return deleteRoom + max(int64(i.pages)*pageSize-sizeOnDisk(i.db.Name()), 0)
}

// updateChunk updates the file of a chunk and returns its size. buf has the size of the chunk.
func (c *chunkedCopy) updateChunk(i *image, chunk int, buf []byte, patch bool) (size int64, err error) {
	old, first := c.files[chunk], uint32(chunk*chunkPages)
	if info, err := os.Stat(filepath.Join(c.dir, old)); old != "" && err == nil {
		size = info.Size()
	} else {
		old = "" // The file may have been removed.
	}
	var pages []uint32
	next := c.dirty.Iterator()
	for next.AdvanceIfNeeded(first); next.HasNext() && next.PeekNext() < first+chunkPages; {
		pages = append(pages, next.Next())
	}
	known := size == c.sizes[chunk]
	patch = patch && size >= chunkBytes && len(buf) == chunkBytes && patchesIn(size)+len(pages) < maxPatches
	switch {
	case known && len(pages) == 0 && (patch || size == int64(len(buf))):
		return size, nil
	case known && patch:
		return size + int64(len(pages))*patchBytes, appendPatches(filepath.Join(c.dir, old), i, pages)
	}
	if _, err := i.read(buf, first); err != nil {
		return 0, err
	}
	c.files[chunk], err = c.write(chunk, old, buf)
	if err == nil && i.free.IntersectsWithInterval(uint64(first)+1, uint64(first)+1+chunkPages) {
		punchZeroPages(filepath.Join(c.dir, c.files[chunk]), 0, buf)
	}
	return int64(len(buf)), err
}

// replaced records that the database was replaced, so that the next update compares every chunk.
func (c *chunkedCopy) replaced() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.generation++
	clear(c.sizes)
}

// write stores b in a new file for the given chunk, and returns the file's name. The parameter old names
// the chunk's existing file, if any. If that file already contains b, its name is returned and nothing is
// written.
func (c *chunkedCopy) write(chunk int, old string, b []byte) (name string, err error) {
	if old != "" {
		if same, err := equalFile(filepath.Join(c.dir, old), b); same || err != nil {
			return old, err
		}
	}
	if c.checkSpace != nil {
		if err := c.checkSpace(int64(len(b)), true); err != nil {
			return "", err
		}
	}
	c.serial++
	name = fmt.Sprintf("%06d-%d", chunk, c.serial)
	return name, durable.Write(filepath.Join(c.dir, name), func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	})
}

func equalFile(path string, b []byte) (bool, error) {
	info, err := os.Stat(path)
	if err != nil || info.Size() != int64(len(b)) {
		return false, err
	}
	f, err := durable.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	old := make([]byte, 64<<10)
	for part := range slices.Chunk(b, len(old)) {
		if _, err := io.ReadFull(f, old[:len(part)]); err != nil || !bytes.Equal(old[:len(part)], part) {
			return false, err
		}
	}
	return true, nil
}

// removeStale removes files that are no longer part of the copy. Snapshots have their own
// links to them.
func (c *chunkedCopy) removeStale() error {
	entries, err := durable.ReadDir(c.dir)
	if err != nil {
		return err
	}
	current := make(map[string]bool, len(c.files))
	for _, name := range c.files {
		current[name] = true
	}
	for _, e := range entries {
		if !current[e.Name()] {
			if err := os.Remove(filepath.Join(c.dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}
