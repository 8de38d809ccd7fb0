package disk

import (
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"unique"
)

// blockBytes is the unit in which images share the content of files.
const blockBytes = 64 << 10

// Step is an operation that changes a name or makes something durable.
type Step struct {
	Op   string // create, link, rename, remove or sync
	Path string // relative to the mount point; the new name in the case of a link, and the old name for a rename
}

// String implements fmt.Stringer.
func (s Step) String() string { return s.Op + " " + s.Path }

// Observe makes the disk call before ahead of each Step. No file changes during the call, which must not use the disk
// except through capture.
func (d *Disk) Observe(before func(next Step, capture func() (*Image, error))) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.observer = before
}

// announce calls the observer. path is in the backing directory. The caller holds d.mu.
func (d *Disk) announce(op, path string) {
	if d.observer != nil {
		relative, _ := filepath.Rel(d.backing(), path) // The path starts with the backing directory.
		d.observer(Step{op, relative}, d.capture)
	}
}

// Image is an immutable copy of a disk at one instant, which knows what was not durable yet. Images are kept in memory
// and share equal blocks. They lack the changes to memory-mapped files that the kernel has not written back.
type Image struct {
	root     uint64
	names    map[place]uint64    // the inode of each directory entry, including those in the trash
	contents map[uint64]*content // by inode; directories have no content
	unsynced map[uint64]unsynced // by inode, without open files
	undo     [][]move            // the moves that roll back each operation of the journal
}

// place is a name in the directory with the given inode.
type place struct {
	dir  uint64
	name string
}

func (p entry) place() place { return place{p.ino, p.name} }

// move renames an entry. No directory contains the zero place, so a move to it is a removal.
type move struct{ from, to place }

// undoMoves describes what undo would do.
func (op *dirOp) undoMoves() (moves []move) {
	last := op.entries[len(op.entries)-1].place()
	switch {
	case len(op.entries) == 2:
		moves = append(moves, move{last, op.entries[0].place()})
	case op.trash.directory == nil:
		moves = append(moves, move{from: last})
	}
	if op.trash.directory != nil {
		moves = append(moves, move{op.trash.place(), last})
	}
	return moves
}

// capture returns the present state of the disk. The caller holds d.mu.
func (d *Disk) capture() (_ *Image, err error) {
	m := &Image{names: map[place]uint64{}, contents: map[uint64]*content{}, unsynced: map[uint64]unsynced{}}
	if m.root, err = m.add(d.backing(), d.captured); err != nil {
		return nil, err
	}
	if _, err := m.add(d.journal.trash, d.captured); err != nil {
		return nil, err
	}
	for ino, u := range d.files {
		m.unsynced[ino] = u.cloneFor(nil)
	}
	for _, op := range d.journal.ops {
		m.undo = append(m.undo, op.undoMoves())
	}
	return m, nil
}

// add copies the file or directory at path into m, and returns its inode. It reads only the files that cache lacks.
func (m *Image) add(path string, cache map[uint64]*content) (ino uint64, err error) {
	info, err := os.Lstat(path)
	if err != nil {
		return 0, err
	}
	ino = info.Sys().(*syscall.Stat_t).Ino
	if !info.IsDir() {
		if cache[ino] == nil {
			cache[ino], err = readContent(path)
		}
		m.contents[ino] = cache[ino]
		return ino, err
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return 0, err
	}
	for _, e := range entries {
		if m.names[place{ino, e.Name()}], err = m.add(filepath.Join(path, e.Name()), cache); err != nil {
			return 0, err
		}
	}
	return ino, nil
}

// WriteAll writes to dir what remains after the processes are killed, which is everything.
func (m *Image) WriteAll(dir string) error {
	return m.write(dir, len(m.undo), func(*unsynced) error { return nil })
}

// WriteCut writes to dir what remains after a power cut. As in Disk.Cut, r chooses the changes that are lost.
func (m *Image) WriteCut(dir string, r *rand.Rand) error {
	return m.write(dir, survivingOps(r, len(m.undo)), func(u *unsynced) error { return u.cut(r) })
}

// WriteSynced writes to dir what remains after a power cut that loses all unsynced changes.
func (m *Image) WriteSynced(dir string) error { return m.write(dir, 0, (*unsynced).revert) }

// write writes the files as they were named after the first keptOps operations of the journal. It calls lose for each
// file that has unsynced changes.
func (m *Image) write(dir string, keptOps int, lose func(*unsynced) error) error {
	names := maps.Clone(m.names)
	for _, moves := range slices.Backward(m.undo[keptOps:]) {
		for _, mv := range moves {
			names[mv.to] = names[mv.from]
			delete(names, mv.from)
		}
	}
	// The order is fixed, so that the same random numbers give the same outcome.
	places := slices.SortedFunc(maps.Keys(names), func(a, b place) int { return strings.Compare(a.name, b.name) })
	written := map[uint64]string{}
	var write func(path string, ino uint64) error
	write = func(path string, ino uint64) error {
		if first, linked := written[ino]; linked {
			return os.Link(first, path)
		}
		if m.contents[ino] != nil {
			written[ino] = path
			return m.writeFile(path, ino, lose)
		}
		err := os.MkdirAll(path, 0o700)
		for _, p := range places {
			if err == nil && p.dir == ino {
				err = write(filepath.Join(path, p.name), names[p])
			}
		}
		return err
	}
	return write(dir, m.root)
}

func (m *Image) writeFile(path string, ino uint64, lose func(*unsynced) error) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = m.contents[ino].writeTo(f)
	if u, dirty := m.unsynced[ino]; dirty && err == nil {
		err = lose(new(u.cloneFor(f)))
	}
	return errors.Join(err, f.Close())
}

// content is the immutable content of a file.
type content struct {
	size   int64
	blocks map[int64]unique.Handle[[blockBytes]byte] // by offset, without the blocks of zeros
}

func readContent(path string) (*content, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	c := &content{blocks: map[int64]unique.Handle[[blockBytes]byte]{}}
	var block, zeros [blockBytes]byte
	for {
		n, err := f.ReadAt(block[:], c.size)
		if clear(block[n:]); block != zeros {
			c.blocks[c.size] = unique.Make(block)
		}
		c.size += int64(n)
		if errors.Is(err, io.EOF) {
			return c, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func (c *content) writeTo(f *os.File) error {
	var block [blockBytes]byte
	for offset, handle := range c.blocks {
		block = handle.Value()
		if _, err := f.WriteAt(block[:min(blockBytes, c.size-offset)], offset); err != nil {
			return err
		}
	}
	return f.Truncate(c.size)
}
