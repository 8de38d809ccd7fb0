package vector

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// Restore reads the collections of a snapshot without changing the store: first its
// blocks, then, unless Local returns true, the attached files. Commit installs them,
// Discard drops them. The writer uses it, and applies nothing meanwhile.
type Restore struct {
	s           *Store
	collections []*restored
	closed      bool
	resident    int64 // bytes of vectors that may still stay in memory
}

// lazyBytes is the size of a file from which on its collection counts as large.
const lazyBytes = 32 << 20

// restored is a collection of a snapshot.
type restored struct {
	c        *collection
	attached bool

	header  header
	size    int64
	chain   uint64
	records uint64
	covered uint32
	graphs  []int64 // sizes

	data   *data  // nil = not read yet
	local  bool   // from the store's own files
	folder string // of the restore
}

// NewRestore starts a restore.
func (s *Store) NewRestore() *Restore { return &Restore{s: s, resident: s.resident.Load()} }

// Done reports whether the last block was added.
func (x *Restore) Done() bool { return x.closed }

// Add reads the next block. It does not keep the block.
func (x *Restore) Add(block []byte) error {
	if x.closed {
		return corrupt("a block after the end")
	}
	r := record.NewReader(block)
	switch r.Byte("kind of block") {
	case BlockCollection:
		return x.addCollection(r, block)
	case BlockFrames:
		return x.addFrames(r)
	case BlockEnd:
		n := r.Uint("collections")
		if err := r.Done("end of the collections"); err != nil {
			return err
		}
		if n != uint64(len(x.collections)) {
			return corrupt("%d collections where there are %d", len(x.collections), n)
		}
		x.closed = true
		return x.checkFrames()
	}
	return corrupt("unknown kind of block")
}

func (x *Restore) addCollection(r *record.Reader, block []byte) error {
	name := string(r.Bytes("collection name"))
	dim, metric := r.Uint("dimension"), record.Metric(r.Byte("metric"))
	incarnation, createdMS := r.Uint("incarnation"), r.Time("created at")
	f := stats{live: r.Uint("points"), upserts: r.Uint("points written"), newest: r.Uint("offset"), updatedMS: r.Time("updated at")}
	if r.Failed() || !record.CollectionName(name) || len(name) > maxNameLen || dim == 0 || dim > record.MaxDim || metric.String() == "" {
		return corrupt("a collection of a snapshot")
	}
	if n := len(x.collections); n > 0 && name <= x.collections[n-1].c.name {
		return corrupt("collections out of order")
	}
	c := x.s.newCollection(name, int(dim), metric, incarnation, createdMS)
	c.stats, c.stagedStats = f, f
	one := &restored{c: c, folder: filepath.Join(x.s.dirOf(restoreDir), name)}
	x.collections = append(x.collections, one)
	one.header = header{dim: c.dim, metric: metric, incarnation: incarnation, id: incarnation}
	switch r.Byte("source") {
	case sourceFrames:
		if err := r.Done("collection"); err != nil {
			return err
		}
		return x.open(one)
	case sourceAttached:
		one.attached = true
		return one.parseSource(r)
	}
	return corrupt("unknown source of a collection")
}

func (one *restored) parseSource(r *record.Reader) error {
	one.header.id = r.Uint("file id")
	one.size = int64(min(r.Uint("size"), 1<<62))
	for i := range 8 {
		one.chain |= uint64(r.Byte("chain")) << (8 * i)
	}
	one.records = r.Uint("frames")
	one.covered = uint32(min(r.Uint("covered"), uint64(hnsw.None)))
	for range r.Count("graphs") {
		one.graphs = append(one.graphs, int64(min(r.Uint("size of a graph"), 1<<62)))
	}
	if err := r.Done("source of a collection"); err != nil {
		return err
	}
	if one.size < headerBytes || uint64(one.covered) > one.records {
		return corrupt("a file of %d bytes, %d frames", one.size, one.records)
	}
	return nil
}

// open gives a collection empty data in the folder of the restore.
func (x *Restore) open(one *restored) error {
	f := newMemoryFile(one.header)
	if one.c.folder != nil {
		if err := x.makeFolder(one); err != nil {
			return err
		}
		var err error
		if f, err = x.s.createFile(one.c.folder, fileName, one.header); err != nil {
			return err
		}
	}
	x.setFile(one, f)
	return nil
}

func (x *Restore) makeFolder(one *restored) error {
	one.c.folder.path = one.folder
	return os.MkdirAll(one.folder, 0o700)
}

// setFile gives a collection empty data. Its vectors may have the memory that the collections
// before it have left. Those of a large one are read into it later, by the maintenance: getting
// that memory from the system would take a third of a start.
func (x *Restore) setFile(one *restored, f *file) {
	if f.kept.Store(0); one.size < lazyBytes || one.records < 2*minTrain {
		f.kept.Store(x.resident)
		x.resident = max(0, x.resident-one.size)
	}
	one.data = newData(one.c.dim, one.c.metric, f, one.c.cfg.Cache)
}

// addFrames reads points of the last collection.
func (x *Restore) addFrames(r *record.Reader) error {
	if len(x.collections) == 0 {
		return corrupt("points of no collection")
	}
	one := x.collections[len(x.collections)-1]
	if one.attached {
		return corrupt("points in a block, and attached")
	}
	for r.Len() > 0 {
		payload := r.Bytes("point")
		if r.Failed() {
			break
		}
		f, err := decodeFrame(payload, one.c.dim)
		if err != nil {
			return err
		}
		if err := one.data.take(&f, one.data.file.append(&f)); err != nil {
			return err
		}
	}
	if err := errors.Join(r.Done("points"), one.data.file.flush()); err != nil {
		return err
	}
	return one.data.dropFull()
}

// take applies a frame to data that is not in use yet. from is its place in the file.
func (d *data) take(f *frame, from place) error {
	old, existed := d.ids[string(f.id)]
	switch {
	case f.kind == framePut:
		p := newPoint(f.id, f.meta)
		row, norm := d.add(p, f.vector, f.expiresAt, from)
		if !(norm < math.Inf(1)) { // or it is no number
			return corrupt("a vector that is not finite")
		}
		if existed {
			d.markDead(old, max(f.offset, 1))
		}
		d.ids[p.id] = row
	case existed:
		d.markDead(old, max(f.offset, 1))
		delete(d.ids, string(f.id))
	default:
		return corrupt("the end of a point that is not there")
	}
	return nil
}

// checkFrames checks the collections whose points were in blocks.
func (x *Restore) checkFrames() error {
	for _, one := range x.collections {
		if !one.attached {
			if err := one.finish(); err != nil {
				return err
			}
		}
	}
	return nil
}

// finish publishes the data that was read.
func (one *restored) finish() error {
	d := one.data
	if uint64(len(d.ids)) != one.c.stats.live {
		return corrupt("collection %s has %d points where there are %d", one.c.name, len(d.ids), one.c.stats.live)
	}
	if d.expiring {
		for id, row := range d.ids {
			one.c.addDeadline(d.expiresAt(row), id)
		}
	}
	d.publish()
	return nil
}

// Local loads the collections from the store's own files, as after a restart. It
// returns whether nothing must be read from the attached files. A file is truncated to
// its size in the snapshot; replaying the log writes the rest again.
func (x *Restore) Local() (all bool) {
	all = true
	for _, one := range x.collections {
		if !one.attached {
			continue
		}
		err := errors.New("it is memory only")
		if one.c.dir != "" && len(x.s.collections) == 0 {
			err = x.loadLocal(one)
		}
		if err != nil {
			x.s.log.Info("restoring a collection from the snapshot", "collection", one.c.name, "reason", err)
			all = false
		}
	}
	return all
}

func (x *Restore) loadLocal(one *restored) error {
	file := x.s.openFile(one.c.folder, fileName, one.header, one.size)
	f, err := x.s.files.acquire(file)
	if err != nil {
		return err
	}
	defer x.s.files.release(file)
	x.setFile(one, file)
	most := one.size / int64(frameHead+4*one.c.dim) // the number in the snapshot may be wrong
	one.data.ids = make(map[string]uint32, min(one.c.stats.live, uint64(most)))
	graphs := make(chan struct{})
	go func() { // concurrently with the points
		defer close(graphs)
		x.s.loadGraphs(one.c, one.data)
	}()
	err = one.read(f)
	<-graphs
	if err == nil {
		err = f.Truncate(one.size)
	}
	if err == nil {
		err = x.s.removeLeftovers(one.c, one.data)
	}
	if err != nil {
		one.data = nil
		return errors.Join(err, file.close())
	}
	one.local = true
	return nil
}

// read reads vectors.bin from r and compares it with the snapshot.
func (one *restored) read(r io.Reader) error {
	h, err := readHeader(r)
	if err != nil {
		return err
	}
	if h != one.header {
		return fmt.Errorf("%s is another file", fileName)
	}
	d := one.data
	chain, records, err := frames(r, one.size-headerBytes, func(payload []byte, from place) error {
		f, err := decodeFrame(payload, one.c.dim)
		if err == nil {
			err = d.take(&f, from)
		}
		if err == nil {
			err = d.dropFull()
		}
		return err
	})
	if err != nil {
		return err
	}
	if chain != one.chain || records != one.records {
		return corrupt("%s is not what the snapshot was made of", fileName)
	}
	d.file.chain, d.file.records, d.file.size = chain, records, one.size
	return one.finish()
}

// Read reads all attached files in order.
func (x *Restore) Read(r io.Reader) error {
	for _, one := range x.collections {
		if !one.attached {
			continue
		}
		if one.data == nil {
			if err := x.readAttached(one, r); err != nil {
				return fmt.Errorf("collection %s: %w", one.c.name, err)
			}
			continue
		}
		size := one.size
		for _, graph := range one.graphs {
			size += graph
		}
		if _, err := io.CopyN(io.Discard, r, size); err != nil {
			return cutShort(err)
		}
	}
	return nil
}

// readFile reads the file of a collection, and links or copies it to the folder of the restore.
func (x *Restore) readFile(one *restored, r io.Reader) error {
	if one.c.folder != nil {
		if err := x.makeFolder(one); err != nil {
			return err
		}
		if durable.Link(r, filepath.Join(one.folder, fileName), one.size) {
			x.setFile(one, x.s.openFile(one.c.folder, fileName, one.header, one.size))
			return one.read(io.LimitReader(r, one.size))
		}
	}
	if err := x.open(one); err != nil {
		return err
	}
	if f := one.data.file; f.folder != nil {
		opened, err := f.files.acquire(f)
		if err != nil {
			return err
		}
		defer f.files.release(f)
		f.buf = nil // r contains the header, too
		r = io.TeeReader(r, durable.Steady(opened))
	}
	return one.read(io.LimitReader(r, one.size))
}

// readAttached reads the file and the graphs of a collection, and puts them into the folder of
// the restore.
func (x *Restore) readAttached(one *restored, r io.Reader) error {
	if err := x.readFile(one, r); err != nil {
		return err
	}
	var graphs []*hnsw.Graph
	var files []graphFile
	for i, size := range one.graphs {
		file := graphFile{Name: fmt.Sprintf("%s%06d%s", graphPrefix, i+1, graphSuffix), Bytes: size}
		g, err := x.readGraph(one, file, r)
		if err != nil {
			return err
		}
		if g != nil {
			graphs, files = append(graphs, g), append(files, file)
		}
	}
	if len(graphs) == len(one.graphs) {
		one.data.useGraphs(graphs, files, one.covered)
	}
	if one.c.folder == nil {
		return nil
	}
	return one.c.writeManifest(one.folder, one.data)
}

// readGraph reads and copies a graph. A damaged one is rebuilt later, so that the
// snapshot can be used anyway.
func (x *Restore) readGraph(one *restored, file graphFile, r io.Reader) (*hnsw.Graph, error) {
	var g *hnsw.Graph
	read := func(r io.Reader) error {
		g = x.decodeGraph(one, file, r)
		_, err := io.Copy(io.Discard, r)
		return err
	}
	if one.data.file.folder == nil {
		err := read(io.LimitReader(r, file.Bytes))
		return g, err
	}
	return g, durable.Receive(filepath.Join(one.folder, file.Name), r, file.Bytes, read)
}

// decodeGraph returns nil for a damaged graph.
func (x *Restore) decodeGraph(one *restored, file graphFile, r io.Reader) *hnsw.Graph {
	g, err := decodeGraph(r, file.Bytes, one.c.dim, one.covered)
	if err != nil {
		x.s.log.Warn("rebuilding a graph of the snapshot", "collection", one.c.name, "error", err)
		return nil
	}
	return g
}
