package vector

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// A snapshot describes the collections in blocks of the following kinds. The first byte of
// each block is its kind.
//
//	collection: name, dimension, metric byte, incarnation, created at, points,
//	            points written, offset, updated at, source byte,
//	            and if files are attached: file id, size, chain, frames,
//	            covered, number of graphs, size of each
//	frames:     points of the preceding collection, each as a byte string that
//	            holds the payload of a frame of vectors.bin
//	end:        number of collections
//
// For a store with files, the first size bytes of vectors.bin and the graphs are
// attached, in the order of the blocks. For a store in memory, the points are in
// frames.
const (
	BlockCollection = 32
	BlockFrames     = 33
	BlockEnd        = 34

	sourceFrames   = 0
	sourceAttached = 1

	// blockBytes is the size at which a block of frames is complete.
	blockBytes = 256 << 10
)

// Frozen is an immutable view of all collections at one offset.
type Frozen struct {
	s           *Store
	collections []*frozenCollection // the collections, sorted by name
}

type frozenCollection struct {
	*Reader

	// file is the collection's vectors.bin, whose directory is pinned. It is nil if the view has no files.
	file    *file
	chain   uint64
	covered uint32 // the number of rows that graphs cover
	graphs  []graphFile
}

// Freeze returns an immutable view of the collections without doing any I/O. offset must be the store's
// current offset, and all staged changes must have been committed. If files is set, the view supports
// Encode and Attach and must be released; otherwise it supports only Digest.
func (s *Store) Freeze(offset uint64, files bool) *Frozen {
	s.mu.Lock()
	defer s.mu.Unlock()
	z := &Frozen{s: s}
	for _, c := range s.collections.Scan {
		d := c.data.Load()
		f := &frozenCollection{Reader: c.reader(offset, 0), chain: d.file.chain}
		if files && c.directory != nil {
			c.directory.pin()
			f.file = d.file
		}
		z.collections = append(z.collections, f)
	}
	return z
}

// Release releases the files. It must be called once.
func (z *Frozen) Release() error {
	var errs []error
	for _, c := range z.collections {
		if c.file != nil {
			errs = append(errs, c.file.directory.unpin())
		}
	}
	// Directories of dropped collections may now be removable.
	z.s.maintainer.wake()
	return errors.Join(errs...)
}

// Digest passes a description of all replicated data to emit. It is the same for stores
// with the same data, however their rows are arranged.
func (z *Frozen) Digest(ctx context.Context, emit func([]byte) error) error {
	for _, c := range z.collections {
		sum, err := c.sum(ctx)
		if err != nil {
			return err
		}
		if err := emit(record.AppendUint(c.appendMeta(nil), sum)); err != nil {
			return err
		}
	}
	return nil
}

// appendMeta appends the properties of a collection that are the same on every node.
func (r *Reader) appendMeta(dst []byte) []byte {
	dst = record.AppendBytes(dst, r.name)
	dst = record.AppendUint(dst, uint64(r.dim))
	dst = append(dst, byte(r.metric))
	dst = record.AppendUint(dst, r.collection.incarnation)
	dst = record.AppendUint(dst, uint64(r.collection.createdMS))
	dst = record.AppendUint(dst, r.live)
	dst = record.AppendUint(dst, r.upserts)
	dst = record.AppendUint(dst, r.newest)
	return record.AppendUint(dst, uint64(r.updatedMS))
}

// sum returns the sum of the hashes of all points, which does not depend on their order.
func (r *Reader) sum(ctx context.Context) (sum uint64, err error) {
	var buf []byte
	vector := r.Rows()
	for row := range r.rows {
		if row%4096 == 0 && ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if !r.alive(row) {
			continue
		}
		p := r.point(row)
		buf = record.AppendBytes(buf[:0], p.id)
		buf = record.AppendBytes(buf, p.meta)
		first, err := vector(row)
		if err != nil {
			return 0, err
		}
		buf = record.AppendVector(buf, unsafe.Slice(first, r.dim))
		if at := r.expiresAt(row); at != 0 {
			buf = record.AppendUint(buf, at)
		}
		sum += xxhash.Sum64(buf)
	}
	return sum, nil
}

// Encode passes the collections to emit in blocks, which emit must not retain. If the store
// has files, Attach must follow.
func (z *Frozen) Encode(emit func(block []byte) error) error {
	for _, c := range z.collections {
		block := c.appendMeta([]byte{BlockCollection})
		if c.file == nil {
			block = append(block, sourceFrames)
		} else {
			c.findGraphs()
			block = c.appendSource(append(block, sourceAttached))
		}
		if err := emit(block); err != nil {
			return err
		}
		if c.file != nil {
			continue
		}
		if err := c.encodeFrames(emit); err != nil {
			return err
		}
	}
	return emit(record.AppendUint([]byte{BlockEnd}, uint64(len(z.collections))))
}

// findGraphs selects the graph files to include in the snapshot: all graphs of the manifest, or none.
// Including them saves the restoring node from building its own.
func (c *frozenCollection) findGraphs() {
	if len(c.index.graphs) == 0 {
		return // Most collections are small, so their manifests are not worth reading.
	}
	m, err := c.file.directory.manifest(c.file.header)
	if err != nil || m.Covered > c.rows {
		// The manifest is unreadable, or describes data newer than the snapshot.
		return
	}
	for i := range m.Graphs {
		g := &m.Graphs[i]
		g.Name = filepath.Base(g.Name)
		if g.Bytes, err = c.file.directory.size(g.Name); err != nil {
			return
		}
	}
	c.covered, c.graphs = m.Covered, m.Graphs
}

func (c *frozenCollection) appendSource(dst []byte) []byte {
	dst = record.AppendUint(dst, c.file.header.id)
	dst = record.AppendUint(dst, uint64(c.bytes))
	dst = binary.LittleEndian.AppendUint64(dst, c.chain)
	dst = record.AppendUint(dst, c.records)
	dst = record.AppendUint(dst, uint64(c.covered))
	dst = record.AppendUint(dst, uint64(len(c.graphs)))
	for _, g := range c.graphs {
		dst = record.AppendUint(dst, uint64(g.Bytes))
	}
	return dst
}

// encodeFrames passes all live points to emit.
func (r *Reader) encodeFrames(emit func(block []byte) error) error {
	block := []byte{BlockFrames}
	var encoded []byte
	for row := range r.rows {
		if !r.alive(row) {
			continue
		}
		p := r.point(row)
		f := frame{
			kind: framePut, offset: r.offset, id: []byte(p.id), meta: []byte(p.meta), expiresAt: r.expiresAt(row),
		}
		// A store without files has all rows in memory.
		f.vector = record.AppendVector(nil, unsafe.Slice(r.inMemory(row), r.dim))
		encoded, _ = f.append(encoded[:0])
		block = record.AppendBytes(block, encoded[frameHead:])
		if len(block) < blockBytes {
			continue
		}
		if err := emit(block); err != nil {
			return err
		}
		block = block[:1]
	}
	if len(block) == 1 {
		return nil
	}
	return emit(block)
}

// Attach calls attach for each file of the snapshot, in the order in which Encode listed them. Only one
// file is open at a time.
func (z *Frozen) Attach(attach func(f *os.File, size int64) error) error {
	for _, c := range z.collections {
		if c.file == nil {
			continue
		}
		if err := attachFile(c.file.reopen, c.bytes, attach); err != nil {
			return err
		}
		for _, g := range c.graphs {
			open := func() (*os.File, error) { return c.file.directory.open(g.Name) }
			if err := attachFile(open, g.Bytes, attach); err != nil {
				return err
			}
		}
	}
	return nil
}

func attachFile(open func() (*os.File, error), size int64, attach func(f *os.File, size int64) error) error {
	f, err := durable.Await(open)
	if err != nil {
		return err
	}
	return errors.Join(attach(f, size), f.Close())
}
