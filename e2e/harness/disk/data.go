package disk

import (
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
)

const (
	pageBytes   = 4096 // the unit of writeback from the page cache
	sectorBytes = 512  // the unit that a disk writes atomically
	// maxDirtyPages limits the dirty pages of one file. Above it, they are written back
	// without a sync.
	maxDirtyPages = 1 << 14
)

// unsynced is the undo log of a file: what is needed to roll it back to its last sync.
type unsynced struct {
	file    *os.File
	size    int64
	minSize int64 // the minimum size since the sync
	// old holds the synced content of each dirty page. A nil value stands for a page of zeros, or a page
	// past the end of the file.
	old map[int64][]byte
	// lost holds the last synced content of the pages whose writeback failed and that were not modified
	// again. As on Linux, these pages count as clean, so no later sync writes them, and a power cut reverts
	// them.
	lost map[int64][]byte
}

func newUnsynced(f *os.File) (*unsynced, error) {
	size, err := sizeOf(f)
	return &unsynced{file: f, size: size, minSize: size, old: map[int64][]byte{}, lost: map[int64][]byte{}}, err
}

func sizeOf(f *os.File) (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// save records the synced content of the pages that cover the bytes [from, to), before they
// are modified.
func (u *unsynced) save(from, to int64) error {
	for p := from / pageBytes; p*pageBytes < to; p++ {
		if _, saved := u.old[p]; saved {
			continue
		}
		if content, lost := u.lost[p]; lost {
			u.old[p] = content
			delete(u.lost, p)
			continue
		}
		var content []byte
		if p*pageBytes < u.size {
			content = make([]byte, pageBytes)
			n, err := u.file.ReadAt(content, p*pageBytes)
			if err != nil && !errors.Is(err, io.EOF) {
				return err
			}
			content = content[:n]
		}
		u.old[p] = content
	}
	return nil
}

// truncate saves the pages that a truncation to size discards.
func (u *unsynced) truncate(size int64) error {
	current, err := sizeOf(u.file)
	if err == nil && size < current {
		err = u.save(size, current)
		u.minSize = min(u.minSize, size)
	}
	return err
}

// synced records a successful sync. The file's current content becomes durable, except for the pages in
// u.lost, which an earlier sync failed to write.
func (u *unsynced) synced() (err error) {
	clear(u.old)
	u.size, err = sizeOf(u.file)
	u.minSize = u.size
	return err
}

// failed records a failed sync. It moves all dirty pages to u.lost, so that later syncs do not make them
// durable.
func (u *unsynced) failed() {
	u.commitTruncation()
	maps.Copy(u.lost, u.old)
	clear(u.old)
}

// commitTruncation makes a pending truncation durable.
func (u *unsynced) commitTruncation() {
	if u.minSize >= u.size {
		return
	}
	for _, pages := range []map[int64][]byte{u.old, u.lost} {
		for p, content := range pages {
			pages[p] = content[:max(0, min(int64(len(content)), u.minSize-p*pageBytes))]
		}
	}
	u.size = u.minSize
}

// cloneFor returns a copy of the undo log for f, which is a copy of the file.
func (u *unsynced) cloneFor(f *os.File) unsynced {
	return unsynced{file: f, size: u.size, minSize: u.minSize, old: maps.Clone(u.old), lost: maps.Clone(u.lost)}
}

// revert rolls the file back to its last sync.
func (u *unsynced) revert() error {
	for _, pages := range []map[int64][]byte{u.old, u.lost} {
		for p, content := range pages {
			if err := u.restore(p, content, 0); err != nil {
				return err
			}
		}
	}
	return u.file.Truncate(u.size)
}

// cut rewrites the file to a random state that a power cut can leave.
func (u *unsynced) cut(r *rand.Rand) error {
	current, err := sizeOf(u.file)
	if err != nil {
		return err
	}
	keep := survivors(r, len(u.old))
	if u.minSize < u.size && r.IntN(2) == 0 {
		// The truncation is lost, and so are the writes after it.
		keep, current = func(int) int64 { return 0 }, u.size
	} else {
		u.commitTruncation()
	}
	end := u.size
	for i, p := range slices.Sorted(maps.Keys(u.old)) {
		kept := keep(i)
		if kept > 0 {
			end = max(end, min(current, p*pageBytes+kept))
		}
		if err := u.restore(p, u.old[p], kept); err != nil {
			return err
		}
	}
	for p, content := range u.lost {
		if err := u.restore(p, content, 0); err != nil {
			return err
		}
	}
	if r.IntN(2) == 0 {
		end = current // the size is durable; unwritten pages read as zeros
	}
	return u.file.Truncate(end)
}

// restore overwrites page p with content, but leaves the beginning of the page unchanged. The argument kept
// is the length of that beginning in bytes.
func (u *unsynced) restore(p int64, content []byte, kept int64) error {
	page := make([]byte, pageBytes)
	copy(page, content)
	if _, err := u.file.ReadAt(page[:kept], p*pageBytes); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	_, err := u.file.WriteAt(page, p*pageBytes)
	return err
}

// survivors decides how much of n dirty pages survives a power cut. The returned function tells how many
// bytes of page i reached the disk. There are four patterns: no page survives; all pages survive; the first
// pages survive and the next page is torn; or each page has a random outcome.
func survivors(r *rand.Rand, n int) func(i int) int64 {
	torn := func() int64 { return sectorBytes * r.Int64N(pageBytes/sectorBytes) }
	switch kind := r.IntN(4); {
	case kind == 0 || n == 0:
		return func(int) int64 { return 0 }
	case kind == 1:
		return func(int) int64 { return pageBytes }
	case kind == 2:
		last := r.IntN(n)
		return func(i int) int64 {
			switch {
			case i < last:
				return pageBytes
			case i == last:
				return torn()
			}
			return 0
		}
	}
	return func(int) int64 { return []int64{0, torn(), pageBytes}[r.IntN(3)] }
}
