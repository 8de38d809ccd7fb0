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

// Restore reads the collections of a snapshot without changing the store. The caller passes each block to
// Add and then, unless Local returns true, passes the attached files to Read. Commit installs the
// collections, and Discard drops them. Only the writer may use a Restore, and it must not apply log entries
// meanwhile.
type Restore struct {
	s           *Store
	collections []*restored
	closed      bool
	resident    int64 // remaining memory budget for vectors, in bytes
}

// lazyBytes is the minimum size of a collection's file for its vectors to be loaded lazily; see Restore.setFile.
const lazyBytes = 32 << 20

// restored is a collection that is being restored from a snapshot.
type restored struct {
	c        *collection
	attached bool

	header  header
	size    int64
	chain   uint64
	records uint64
	covered uint32
	graphs  []int64 // sizes of the attached graph files

	data    *data  // nil until the collection is read
	local   bool   // whether data was loaded from the store's own files
	tempDir string // the collection's directory until Commit

	// deferred is set if the points have not been loaded from the file. See Config.Deferred.
	deferred bool
	// earliest is a lower bound on the expiry times of a deferred collection's points, or zero if no point
	// expires.
	earliest uint64
}

// NewRestore starts a restore. The restore keeps at most Config.Resident bytes of vectors in memory,
// because the size of the node's other data is not known yet.
func (s *Store) NewRestore() *Restore {
	return &Restore{s: s, resident: min(s.resident.Load(), s.cfg.Resident)}
}

// Done reports whether the last block was added.
func (x *Restore) Done() bool { return x.closed }

// Add reads the next block, which it does not retain.
func (x *Restore) Add(block []byte) error {
	if x.closed {
		return corrupt("unexpected block after the end block")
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
			return corrupt("found %d collections, expected %d", len(x.collections), n)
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
	f := stats{
		live:      r.Uint("points"),
		upserts:   r.Uint("points written"),
		newest:    r.Uint("offset"),
		updatedMS: r.Time("updated at"),
	}
	if r.Failed() || !record.CollectionName(name) || len(name) > maxNameLen ||
		dim == 0 || dim > record.MaxDim || metric.String() == "" {
		return corrupt("invalid collection block in the snapshot")
	}
	if n := len(x.collections); n > 0 && name <= x.collections[n-1].c.name {
		return corrupt("collections out of order")
	}
	c := x.s.newCollection(name, int(dim), metric, incarnation, createdMS)
	c.stats, c.stagedStats = f, f
	rc := &restored{c: c, tempDir: filepath.Join(x.s.dirOf(restoreDir), name)}
	x.collections = append(x.collections, rc)
	rc.header = header{dim: c.dim, metric: metric, incarnation: incarnation, id: incarnation}
	switch r.Byte("source") {
	case sourceFrames:
		if err := r.Done("collection"); err != nil {
			return err
		}
		return x.open(rc)
	case sourceAttached:
		rc.attached = true
		return rc.parseSource(r)
	}
	return corrupt("unknown source of a collection")
}

func (rc *restored) parseSource(r *record.Reader) error {
	rc.header.id = r.Uint("file id")
	rc.size = int64(min(r.Uint("size"), 1<<62))
	for i := range 8 {
		rc.chain |= uint64(r.Byte("chain")) << (8 * i)
	}
	rc.records = r.Uint("frames")
	rc.covered = uint32(min(r.Uint("covered"), uint64(hnsw.None)))
	for range r.Count("graphs") {
		rc.graphs = append(rc.graphs, int64(min(r.Uint("size of a graph"), 1<<62)))
	}
	if err := r.Done("source of a collection"); err != nil {
		return err
	}
	if rc.size < headerBytes || uint64(rc.covered) > rc.records {
		return corrupt("invalid file size %d or frame count %d", rc.size, rc.records)
	}
	return nil
}

// open creates empty data for rc, with a new file in its temporary directory if the store is on disk.
func (x *Restore) open(rc *restored) error {
	f := newMemoryFile(rc.header)
	if rc.c.directory != nil {
		if err := x.makeTempDir(rc); err != nil {
			return err
		}
		var err error
		if f, err = x.s.createFile(rc.c.directory, fileName, rc.header); err != nil {
			return err
		}
	}
	x.setFile(rc, f)
	return nil
}

func (x *Restore) makeTempDir(rc *restored) error {
	rc.c.directory.path = rc.tempDir
	return os.MkdirAll(rc.tempDir, 0o700)
}

// setFile initializes rc.data as an empty table that is backed by f, and decides how many of the collection's
// vectors the restore keeps in memory. A small collection gets whatever remains of the memory budget. The
// vectors of a large collection stay on disk until the maintainer loads them. Loading them now would cause page
// faults that take a third of the startup time.
func (x *Restore) setFile(rc *restored, f *file) {
	f.residentBytes.Store(0)
	if rc.size < lazyBytes || rc.records < 2*minTrain {
		f.residentBytes.Store(x.resident)
		x.resident = max(0, x.resident-rc.size)
	}
	rc.data = newData(rc.c.dim, rc.c.metric, f, rc.c.cfg.Cache)
}

// addFrames reads a block of points, which belong to the most recently added collection.
func (x *Restore) addFrames(r *record.Reader) error {
	if len(x.collections) == 0 {
		return corrupt("block of points precedes the first collection")
	}
	rc := x.collections[len(x.collections)-1]
	if rc.attached {
		return corrupt("collection has both a block of points and an attached file")
	}
	for r.Len() > 0 {
		payload := r.Bytes("point")
		if r.Failed() {
			break
		}
		f, err := decodeFrame(payload, rc.c.dim)
		if err != nil {
			return err
		}
		if err := rc.data.applyFrame(&f, rc.data.file.append(&f)); err != nil {
			return err
		}
	}
	if err := errors.Join(r.Done("points"), rc.data.file.flush()); err != nil {
		return err
	}
	return rc.data.evictFull()
}

// applyFrame applies the put or delete in frame f to d, which must not be in use yet. The last argument is the
// frame's location in the file.
func (d *data) applyFrame(f *frame, from extent) error {
	old, existed := d.ids[string(f.id)]
	switch {
	case f.kind == framePut:
		p := newPoint(f.id, f.meta)
		row, norm := d.add(p, f.vector, f.expiresAt, from)
		if !(norm < math.Inf(1)) { // The negated comparison also catches NaN.
			return corrupt("vector has a non-finite value")
		}
		if existed {
			d.markDead(old, max(f.offset, 1))
		}
		d.ids[p.id] = row
	case existed:
		d.markDead(old, max(f.offset, 1))
		delete(d.ids, string(f.id))
	default:
		return corrupt("frame deletes a point that does not exist")
	}
	return nil
}

// checkFrames verifies and publishes the collections whose points came in snapshot blocks instead of
// attached files.
func (x *Restore) checkFrames() error {
	for _, rc := range x.collections {
		if !rc.attached {
			if err := rc.finish(); err != nil {
				return err
			}
		}
	}
	return nil
}

// finish publishes the data that was read.
func (rc *restored) finish() error {
	d := rc.data
	if uint64(len(d.ids)) != rc.c.stats.live {
		return corrupt("collection %s has %d points, expected %d", rc.c.name, len(d.ids), rc.c.stats.live)
	}
	if d.expiring {
		for id, row := range d.ids {
			rc.c.addDeadline(d.expiresAt(row), id)
		}
	}
	d.publish()
	return nil
}

// Local tries to load the collections from the store's own files, as after a restart. It returns true if
// all collections were loaded, in which case the attached files are not needed. Each file is truncated to
// its size in the snapshot; replaying the log writes the rest again.
func (x *Restore) Local() (all bool) {
	all = true
	for _, rc := range x.collections {
		if !rc.attached {
			continue
		}
		err := errors.New("the store is in memory or already has collections")
		if rc.c.path != "" && x.s.collections.Len() == 0 {
			err = x.loadLocal(rc)
		}
		if err != nil {
			x.s.log.Info("restoring a collection from the snapshot", "collection", rc.c.name, "reason", err)
			all = false
		}
	}
	return all
}

func (x *Restore) loadLocal(rc *restored) error {
	file := x.s.openFile(rc.c.directory, fileName, rc.header, rc.size)
	f, err := x.s.files.acquire(file)
	if err != nil {
		return err
	}
	defer x.s.files.release(file)
	x.setFile(rc, file)
	// Bound the allocation by the file size, because the number of points in the snapshot may be corrupt.
	maxPoints := rc.size / int64(frameHead+4*rc.c.dim)
	rc.data.ids = make(map[string]uint32, min(rc.c.stats.live, uint64(maxPoints)))
	graphs := make(chan struct{})
	// Load the graphs concurrently with the points.
	go func() {
		defer close(graphs)
		x.s.loadGraphs(rc.c, rc.data)
	}()
	err = rc.read(f)
	<-graphs
	if err == nil {
		err = f.Truncate(rc.size)
	}
	if err == nil {
		err = x.s.removeLeftovers(rc.c, rc.data)
	}
	if err != nil {
		rc.data = nil
		return errors.Join(err, file.close())
	}
	rc.local = true
	return nil
}

// read reads the points of vectors.bin from r.
func (rc *restored) read(r io.Reader) error {
	d := rc.data
	err := rc.scan(r, func(f *frame, from extent) error {
		if err := d.applyFrame(f, from); err != nil {
			return err
		}
		return d.evictFull()
	})
	if err != nil {
		return err
	}
	d.file.chain, d.file.records, d.file.size = rc.chain, rc.records, rc.size
	return rc.finish()
}

// scan reads a vectors.bin from r and calls visit for each frame. It returns an error if the file's header,
// hash or number of frames differs from what the snapshot recorded.
func (rc *restored) scan(r io.Reader, visit func(*frame, extent) error) error {
	h, err := readHeader(r)
	if err != nil {
		return err
	}
	if h != rc.header {
		return fmt.Errorf("the header of %s does not match the snapshot", fileName)
	}
	var f frame
	chain, records, err := readFrames(r, rc.size-headerBytes, func(payload []byte, from extent) (err error) {
		if f, err = decodeFrame(payload, rc.c.dim); err != nil {
			return err
		}
		return visit(&f, from)
	})
	if err == nil && (chain != rc.chain || records != rc.records) {
		return corrupt("the contents of %s do not match the snapshot", fileName)
	}
	return err
}

// Read reads all attached files in order.
func (x *Restore) Read(r io.Reader) error {
	for _, rc := range x.collections {
		if !rc.attached {
			continue
		}
		var err error
		switch {
		case rc.data != nil:
			err = skip(r, append([]int64{rc.size}, rc.graphs...)...)
		case x.s.cfg.Deferred:
			err = x.readDeferred(rc, r)
		default:
			err = x.readAttached(rc, r)
		}
		if err != nil {
			return fmt.Errorf("collection %s: %w", rc.c.name, err)
		}
	}
	return nil
}

// skip discards attached files of the given sizes from r.
func skip(r io.Reader, sizes ...int64) error {
	for _, size := range sizes {
		if _, err := io.CopyN(io.Discard, r, size); err != nil {
			return truncatedError(err)
		}
	}
	return nil
}

// readFile passes the contents of a collection's vectors.bin to the callback read, and links or copies the
// file into rc.tempDir.
func (x *Restore) readFile(rc *restored, r io.Reader, read func(io.Reader) error) error {
	if rc.c.directory != nil {
		if err := x.makeTempDir(rc); err != nil {
			return err
		}
		if durable.Link(r, filepath.Join(rc.tempDir, fileName), rc.size) {
			x.setFile(rc, x.s.openFile(rc.c.directory, fileName, rc.header, rc.size))
			return read(io.LimitReader(r, rc.size))
		}
	}
	if err := x.open(rc); err != nil {
		return err
	}
	if f := rc.data.file; f.directory != nil {
		opened, err := f.files.acquire(f)
		if err != nil {
			return err
		}
		defer f.files.release(f)
		// Drop the buffered header, because the data copied from r includes it.
		f.buf = nil
		r = io.TeeReader(r, durable.Steady(opened))
	}
	return read(io.LimitReader(r, rc.size))
}

// readAttached reads a collection's vectors.bin and graphs from r, and stores them in rc.tempDir.
func (x *Restore) readAttached(rc *restored, r io.Reader) error {
	if err := x.readFile(rc, r, rc.read); err != nil {
		return err
	}
	var graphs []*hnsw.Graph
	var files []graphFile
	for i, size := range rc.graphs {
		file := graphFile{Name: fmt.Sprintf("%s%06d%s", graphPrefix, i+1, graphSuffix), Bytes: size}
		g, err := x.readGraph(rc, file, r)
		if err != nil {
			return err
		}
		if g != nil {
			graphs, files = append(graphs, g), append(files, file)
		}
	}
	if len(graphs) == len(rc.graphs) {
		rc.data.useGraphs(graphs, files, rc.covered)
	}
	if rc.c.directory == nil {
		return nil
	}
	return rc.c.writeManifest(rc.tempDir, rc.data)
}

// readGraph reads a graph and stores its file. For a corrupt graph it returns nil without an error, so that
// the snapshot remains usable; the graph is rebuilt later.
func (x *Restore) readGraph(rc *restored, file graphFile, r io.Reader) (*hnsw.Graph, error) {
	var g *hnsw.Graph
	read := func(r io.Reader) error {
		g = x.decodeGraph(rc, file, r)
		_, err := io.Copy(io.Discard, r)
		return err
	}
	if rc.data.file.directory == nil {
		err := read(io.LimitReader(r, file.Bytes))
		return g, err
	}
	err := durable.Receive(filepath.Join(rc.tempDir, file.Name), r, file.Bytes, read)
	return g, err
}

// decodeGraph decodes a graph of the snapshot. If the graph is corrupt, it logs a warning and returns nil.
func (x *Restore) decodeGraph(rc *restored, file graphFile, r io.Reader) *hnsw.Graph {
	g, err := decodeGraph(r, file.Bytes, rc.c.dim, rc.covered)
	if err != nil {
		x.s.log.Warn("rebuilding a graph of the snapshot", "collection", rc.c.name, "error", err)
		return nil
	}
	return g
}
