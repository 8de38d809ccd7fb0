package dbfile

import (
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
	"github.com/kissvdb/kissvdb/internal/space"
)

const (
	// ChunkBytes is the size of the chunks in which the database is copied.
	ChunkBytes = 8 << 20
	// ChunkPages is the number of pages in a chunk.
	ChunkPages = ChunkBytes / PageSize

	// bufferBytes is the size of the buffer through which the file of a chunk is read or patched.
	bufferBytes = 256 << 10
)

// Copy is the latest copy of the database, with one file per chunk. The files are only
// appended to, and snapshots hold hard links to them, so a snapshot of a large database writes
// only what has changed. Its methods are safe for concurrent use.
type Copy struct {
	dir     string
	space   *space.Account
	size    atomic.Int64 // approximate size of the database
	largest atomic.Int64 // the size of the largest copy that a retained snapshot may hold
	used    atomic.Int64 // the approximate size of the copy without free pages, including what an update has claimed
	owed    atomic.Int64 // the number of dirty pages for which no update has claimed space
	waste   atomic.Int64 // the bytes that further thorough updates could free

	mu    sync.Mutex // guards the fields below
	files []string   // the file name of each chunk in dir, or "" if it is missing
	// sizes maps a chunk to the size of its file, if that file is known to be up to date except for the
	// dirty pages. The files of other chunks have to be compared with the database.
	sizes      map[int]int64
	dirty      roaring.Bitmap // zero-based indexes of the pages written since they were copied
	generation int            // incremented when the database is replaced
	serial     int
}

// OpenCopy opens the copy that an earlier process has left in dir. The first update compares all of
// its files with the database.
func OpenCopy(dir string, account *space.Account) (*Copy, error) {
	c := &Copy{dir: dir, space: account, sizes: map[int]int64{}}
	entries, err := durable.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return nil, err
	}
	serials := map[int]int{}
	for _, e := range entries {
		var chunk, serial int
		n, _ := fmt.Sscanf(e.Name(), "%06d-%d", &chunk, &serial)
		if n != 2 || strings.HasSuffix(e.Name(), durable.Tmp) || chunk > 1<<20 {
			continue
		}
		c.files = append(c.files, make([]string, max(0, chunk+1-len(c.files)))...)
		// If an update was interrupted, a chunk has two files. Snapshots share the older file.
		if oldest, found := serials[chunk]; !found || serial < oldest {
			c.files[chunk], serials[chunk] = e.Name(), serial
		}
		c.serial = max(c.serial, serial)
	}
	c.measure()
	return c, c.removeStale()
}

// Size returns the approximate size of the database at the last update.
func (c *Copy) Size() int64 { return c.size.Load() }

// Used returns the approximate size of the copy without free pages, including what a running update has claimed.
func (c *Copy) Used() int64 { return c.used.Load() }

// OwedPages returns the number of dirty pages for which no update has claimed space.
func (c *Copy) OwedPages() int64 { return c.owed.Load() }

// Waste returns how many bytes further thorough updates could free.
func (c *Copy) Waste() int64 { return c.waste.Load() }

// SnapshotsTrimmed records that no snapshot holds an earlier copy any longer; see IsOversized.
func (c *Copy) SnapshotsTrimmed() { c.largest.Store(c.size.Load()) }

// measure derives the sizes of the copy from files that no update has written.
func (c *Copy) measure() {
	var used, waste int64
	for chunk := range c.files {
		size, data := c.stat(chunk)
		used += min(data, ChunkBytes)
		waste += max(size-ChunkBytes, 0)
	}
	c.used.Store(used)
	c.waste.Store(waste)
	c.size.Store(int64(len(c.files)) * ChunkBytes)
	c.largest.Store(c.size.Load())
}

func (c *Copy) path(chunk int) string { return filepath.Join(c.dir, c.files[chunk]) }

// stat returns the length of a chunk's file with and without its holes. Both are 0 if the file is missing.
func (c *Copy) stat(chunk int) (size, data int64) {
	info, err := os.Stat(c.path(chunk))
	if c.files[chunk] == "" || err != nil {
		return 0, 0
	}
	return info.Size(), durable.DataBytes(c.path(chunk), info.Size())
}

// resize sets the number of chunks for a database of the given size.
func (c *Copy) resize(size int64) {
	chunks := int((size + ChunkBytes - 1) / ChunkBytes)
	c.files = append(c.files, make([]string, max(0, chunks-len(c.files)))...)[:chunks]
}

// newName returns an unused file name for the given chunk.
func (c *Copy) newName(chunk int) string {
	c.serial++
	return fmt.Sprintf("%06d-%d", chunk, c.serial)
}

// MarkDirty records the pages that were written before the image i was taken. It must be called before i is passed to
// Update, and before the database can be replaced.
func (c *Copy) MarkDirty(i *Image, pages *roaring.Bitmap) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dirty.Or(pages)
	c.owed.Store(int64(c.dirty.GetCardinality()))
	i.generation = c.generation
}

// ChunkFile is the file of a chunk after an update.
type ChunkFile struct {
	Path string
	Size int64
}

// Update brings the copy up to date with the database image i, and returns the chunk files in order. The files exist
// until the next update. An update that does not fit on the disk writes nothing, and an update that fails removes the
// files that it has created.
func (c *Copy) Update(i *Image, policy CopyPolicy) ([]ChunkFile, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return nil, err
	}
	if err := i.index(); err != nil {
		return nil, err
	}
	size := int64(i.pages) * PageSize
	filesBefore, usedBefore := slices.Clone(c.files), c.used.Load()
	c.resize(size)
	files, err := c.updateChunks(i, policy)
	if err != nil {
		clear(c.sizes) // The files can no longer be trusted, because a patch may be incomplete.
		c.files = filesBefore
		c.used.Store(usedBefore)
		c.owed.Store(int64(c.dirty.GetCardinality()))
		return nil, errors.Join(err, c.removeStale())
	}
	c.dirty.Clear()
	c.size.Store(size)
	c.largest.Store(max(c.largest.Load(), size))
	if i.generation != c.generation {
		// The database was replaced after the image was taken, so the next update must compare every chunk
		// again.
		clear(c.sizes)
	}
	return files, c.removeStale()
}

// updateChunks plans an update, claims its space, and writes the files.
func (c *Copy) updateChunks(i *Image, policy CopyPolicy) ([]ChunkFile, error) {
	buf := make([]byte, min(ChunkBytes, int64(i.pages)*PageSize))
	plans, err := c.plan(i, policy, buf)
	if err != nil {
		return nil, err
	}
	var cost, used int64
	for _, p := range plans {
		cost += p.cost()
		used += p.used
	}
	claim, err := c.space.Claim(cost)
	if err != nil {
		return nil, err
	}
	defer claim.Release()
	c.owed.Store(0)
	c.used.Store(used)
	files := make([]ChunkFile, len(plans))
	for chunk, p := range plans {
		if c.sizes[chunk], err = c.updateChunk(i, p, buf[:p.length], claim); err != nil {
			return nil, err
		}
		files[chunk] = ChunkFile{c.path(chunk), c.sizes[chunk]}
	}
	return files, nil
}

// IsOversized reports whether the database has shrunk so much that a retained snapshot might hold a much
// larger copy of it. size is the current size of the database.
func (c *Copy) IsOversized(size int64) bool {
	largest := c.largest.Load()
	return largest-size >= max(ChunkBytes, largest/16)
}

// updateChunk carries out p, and returns the size of the chunk's file. buf has the size of the chunk.
func (c *Copy) updateChunk(i *Image, p *chunkPlan, buf []byte, claim *space.Claim) (size int64, err error) {
	if !p.rewrite && len(p.pages) == 0 {
		return p.size, nil
	}
	if err := claim.Spend(p.cost()); err != nil {
		return 0, err
	}
	if !p.rewrite {
		return p.size + p.cost(), appendPatches(c.path(p.chunk), p.size, i, p.pages)
	}
	if _, err := i.read(buf, p.firstPage()); err != nil {
		return 0, err
	}
	c.files[p.chunk] = c.newName(p.chunk)
	return p.length, durable.WriteSparse(c.path(p.chunk), buf)
}

// Adopt makes the chunk files of a snapshot the copy, so that the next snapshot shares them instead of copying the
// restored database again. read must read the snapshot's chunks from r in order, and call link before each of them.
// A file that cannot be linked leaves the previous file of its chunk in place.
func (c *Copy) Adopt(r io.Reader, size int64, read func(link func(chunk int, size int64) error) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	defer c.measure()
	clear(c.sizes)
	c.dirty.Clear()
	c.owed.Store(0)
	c.resize(min(size, int64(len(c.files))*ChunkBytes))
	if err := c.removeStale(); err != nil {
		return err
	}
	return read(func(chunk int, size int64) error {
		if chunk == len(c.files) {
			c.files = append(c.files, "")
		}
		old, name := c.files[chunk], c.newName(chunk)
		if !durable.Link(r, filepath.Join(c.dir, name), size) {
			return nil
		}
		c.files[chunk] = name
		if old == "" {
			return nil
		}
		if err := os.Remove(filepath.Join(c.dir, old)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
}

// Replaced records that the database was replaced, so that the next update compares every chunk.
func (c *Copy) Replaced() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.generation++
	clear(c.sizes)
}

// removeStale removes files that are no longer part of the copy. Snapshots have their own
// links to them.
func (c *Copy) removeStale() error {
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
