package vector

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The methods in this file are called by the writer, the goroutine that applies log entries. They stage
// changes, add the events to c and return the result. Events and results alias the memory of the record. A
// refused record has no effect and no event. A returned error is a fatal I/O error, after which the staged
// changes must be aborted.
//
// Records treat an expired point as absent, even if it has not been deleted yet. A write to its id first
// deletes the point and emits an expiry event.

// maxNameLen limits the length of a collection's name, which is also a directory name.
const maxNameLen = 200

// maxLive is the maximum number of points in a collection. It is a quarter of the range of the 32-bit row
// numbers. The rest is left for the rows of deleted and replaced points, which a vacuum removes before they
// greatly outnumber the live rows.
const maxLive = 1 << 30

// Create stages a new collection.
func (s *Store) Create(c *record.Change, r *record.VectorCreate) (record.Result, error) {
	s.begin()
	name := string(r.Collection)
	refuse := func(f *fault.Error) (record.Result, error) {
		return record.Result{Kind: record.KindVectorCreate, Offset: c.Offset, Fault: f}, nil
	}
	if !record.CollectionName(name) || len(name) > maxNameLen {
		return refuse(fault.New(fault.InvalidArgument,
			"a collection's name has at most %d of the characters A-Z a-z 0-9 _ . - and no leading dot", maxNameLen))
	}
	if _, exists := s.latest(r.Collection); exists {
		return refuse(fault.New(fault.AlreadyExists, "collection already exists"))
	}
	e := c.Emit(record.VectorCollectionCreated)
	e.Collection, e.Dim, e.Metric = r.Collection, r.Dim, r.Metric
	col := s.newCollection(name, int(r.Dim), r.Metric, c.Offset, c.Time)
	col.stagedStats = stats{newest: c.Offset, updatedMS: c.Time}
	if err := s.createData(col); err != nil {
		return record.Result{}, fmt.Errorf("create collection %s: %w", name, err)
	}
	s.staged[name] = col
	s.touched = append(s.touched, col)
	return record.Result{Kind: record.KindVectorCreate, Offset: c.Offset}, nil
}

// createData creates the empty data of a new collection. It reuses graphs that an earlier run
// of this node built for the same rows.
func (s *Store) createData(col *collection) error {
	h := header{dim: col.dim, metric: col.metric, incarnation: col.incarnation, id: col.incarnation}
	if col.path == "" {
		col.data.Store(newData(col.dim, col.metric, newMemoryFile(h), s.cfg.Cache))
		return nil
	}
	if err := os.MkdirAll(col.path, 0o700); err != nil {
		return err
	}
	f, err := s.createFile(col.directory, fileName, h)
	if err != nil {
		return err
	}
	d := newData(col.dim, col.metric, f, s.cfg.Cache)
	if err := f.flush(); err != nil {
		return err
	}
	s.loadGraphs(col, d)
	if err := s.removeLeftovers(col, d); err != nil {
		return err
	}
	col.data.Store(d)
	return col.writeManifest(col.path, d)
}

// Drop stages the deletion of a collection.
func (s *Store) Drop(c *record.Change, r *record.VectorDrop) (record.Result, error) {
	s.begin()
	col, exists := s.latest(r.Collection)
	if !exists {
		return record.Result{Kind: record.KindVectorDrop, Offset: c.Offset, Fault: collectionNotFound()}, nil
	}
	e := c.Emit(record.VectorCollectionDeleted)
	e.Collection = r.Collection
	if col.path != "" {
		// Move the directory aside, so that a new collection can use the name.
		to := filepath.Join(s.cfg.Dir, droppedName(col))
		if err := col.directory.move(to); err != nil {
			return record.Result{}, fmt.Errorf("drop collection %s: %w", col.name, err)
		}
	}
	s.staged[col.name] = nil
	s.dropped = append(s.dropped, col)
	return record.Result{Kind: record.KindVectorDrop, Offset: c.Offset}, nil
}

// droppedName returns the name of a dropped collection's directory while it awaits removal.
func droppedName(c *collection) string { return fmt.Sprintf("%s%d", droppedPrefix, c.incarnation) }

// Put stages a single point.
func (s *Store) Put(c *record.Change, r *record.VectorPut) record.Result {
	s.begin()
	col, exists := s.latest(r.Collection)
	if !exists {
		return record.Result{Kind: record.KindVectorPut, Offset: c.Offset, Fault: notFound()}
	}
	return s.put(c, col, r)
}

func (s *Store) put(c *record.Change, col *collection, r *record.VectorPut) record.Result {
	d := col.data.Load()
	refuse := func(f *fault.Error) record.Result {
		return record.Result{Kind: record.KindVectorPut, Offset: c.Offset, Fault: f}
	}
	if f := col.checkDim(r.Vector); f != nil {
		return refuse(f)
	}
	row, exists := d.latest(r.ID)
	expired := exists && d.expired(row, uint64(c.Time))
	denied := authorizePut(c, col, d.old(row, exists && !expired), r.ID, r.Meta)
	if denied != nil && exists && !expired && concealed(c, col, r.ID, d.point(row).meta) {
		return refuse(cmp.Or(authorizePut(c, col, record.Old{}, r.ID, r.Meta), denied))
	}
	if denied != nil && (denied.Code == fault.NotFound || !r.Add || !exists || expired) {
		// The condition above exempts an add of an existing point that the client is allowed to see. Such
		// an add fails below with "id already exists" instead of this denial.
		return refuse(denied)
	}
	kind := record.VectorUpserted
	if r.Add {
		if exists && !expired {
			return refuse(fault.New(fault.AlreadyExists, "id already exists"))
		}
		kind = record.VectorAdded
	}
	if !exists && col.stagedStats.live >= maxLive {
		return refuse(fault.New(fault.InsufficientStorage, "collection %s is full: it has %d points",
			col.name, maxLive))
	}
	if expired {
		emitDeleted(c, col, d, row, r.ID, record.TTL)
	}
	e := c.Emit(kind)
	e.Collection, e.ID, e.Meta, e.Vector = col.key, r.ID, r.Meta, r.Vector
	e.ExpiresAt, e.Old = c.Deadline(r.TTL), d.old(row, exists && !expired)
	s.save(col, r.ID)
	d.put(c.Offset, r.ID, r.Meta, r.Vector, e.ExpiresAt)
	if !exists {
		col.stagedStats.live++
	}
	s.countWrite(c, col)
	return record.Result{Kind: record.KindVectorPut, Offset: c.Offset}
}

// Update stages changes to an existing point and keeps its expiry. An empty update has no
// effect and no event.
func (s *Store) Update(c *record.Change, r *record.VectorUpdate) (record.Result, error) {
	return s.update(c, &record.VectorPatch{VectorUpdate: *r}, record.KindVectorUpdate)
}

// Patch is like Update, but also applies a JSON merge patch to the metadata.
func (s *Store) Patch(c *record.Change, r *record.VectorPatch) (record.Result, error) {
	return s.update(c, r, record.KindVectorPatch)
}

// update implements Update and Patch.
func (s *Store) update(c *record.Change, r *record.VectorPatch, kind record.Kind) (record.Result, error) {
	s.begin()
	result := func(refusal *fault.Error) (record.Result, error) {
		return record.Result{Kind: kind, Offset: c.Offset, Fault: refusal}, nil
	}
	col, exists := s.latest(r.Collection)
	if !exists {
		return result(notFound())
	}
	d := col.data.Load()
	row, exists := d.latest(r.ID)
	if !exists || d.expired(row, uint64(c.Time)) {
		return result(idNotFound())
	}
	old := d.point(row).meta
	if f := authorize(c, col, r.ID, record.Update, old); f != nil {
		return result(f)
	}
	vector := r.Vector
	if len(vector) != 0 {
		if f := col.checkDim(vector); f != nil {
			return result(f)
		}
	} else if !r.SetMeta && len(r.Patch) == 0 {
		return result(nil)
	}
	meta, f := updatedMeta(old, r)
	if f == nil {
		f = authorizePut(c, col, d.old(row, true), r.ID, meta)
	}
	if f == nil && kind == record.KindVectorPatch {
		f = c.ChargePatch(len(meta)+4*col.dim, "vectors")
	}
	if f != nil {
		return result(f)
	}
	if len(vector) == 0 {
		values, err := d.values(row)
		if err != nil {
			return record.Result{}, fmt.Errorf("update a vector: %w", err)
		}
		vector = record.AppendVector(nil, values)
	}
	e := c.Emit(record.VectorUpdated)
	e.Collection, e.ID, e.Meta, e.Vector = r.Collection, r.ID, meta, vector
	e.ExpiresAt, e.Old = d.expiresAt(row), d.old(row, true)
	s.save(col, r.ID)
	d.put(c.Offset, r.ID, meta, vector, e.ExpiresAt)
	s.countWrite(c, col)
	return result(nil)
}

// updatedMeta returns the metadata that results from applying r to meta.
func updatedMeta(meta string, r *record.VectorPatch) ([]byte, *fault.Error) {
	if r.SetMeta {
		meta = string(r.Meta)
	}
	if len(r.Patch) == 0 {
		return []byte(meta), nil
	}
	merged := filter.Merge(nil, meta, string(r.Patch))
	if size := uint64(len(merged)); size > r.MaxBytes {
		return nil, fault.New(fault.PayloadTooLarge, "the patched meta would have %d bytes of compact JSON, "+
			"at most %d are allowed (MAX_JSON_BYTES)", size, r.MaxBytes)
	}
	return merged, nil
}

// Delete stages the deletion of a point.
func (s *Store) Delete(c *record.Change, r *record.VectorDelete) record.Result {
	s.begin()
	col, exists := s.latest(r.Collection)
	if !exists {
		return record.Result{Kind: record.KindVectorDelete, Offset: c.Offset, Fault: notFound()}
	}
	return s.remove(c, col, r.ID)
}

func (s *Store) remove(c *record.Change, col *collection, id []byte) record.Result {
	d := col.data.Load()
	row, exists := d.latest(id)
	if !exists || d.expired(row, uint64(c.Time)) {
		return record.Result{Kind: record.KindVectorDelete, Offset: c.Offset, Fault: idNotFound()}
	}
	if f := authorize(c, col, id, record.Delete, d.point(row).meta); f != nil {
		return record.Result{Kind: record.KindVectorDelete, Offset: c.Offset, Fault: f}
	}
	s.removeRow(c, col, row, id, 0)
	return record.Result{Kind: record.KindVectorDelete, Offset: c.Offset, Deleted: true}
}

// removeRow stages the deletion of the point id, which is in row.
func (s *Store) removeRow(c *record.Change, col *collection, row uint32, id []byte, reason record.Reason) {
	d := col.data.Load()
	emitDeleted(c, col, d, row, id, reason)
	s.save(col, id)
	d.remove(c.Offset, row)
	col.stagedStats.live--
	s.touch(c, col)
}

func emitDeleted(c *record.Change, col *collection, d *data, row uint32, id []byte, reason record.Reason) {
	e := c.Emit(record.VectorDeleted)
	e.Collection, e.ID, e.Reason, e.Old = col.key, id, reason, d.old(row, true)
}

// PutBatch stages several points. Each point succeeds or is refused on its own.
func (s *Store) PutBatch(c *record.Change, b *record.VectorPutBatch) record.Result {
	s.begin()
	col, exists := s.latest(b.Collection)
	if !exists {
		return record.Result{Kind: record.KindVectorPutBatch, Offset: c.Offset, Fault: notFound()}
	}
	results := make([]record.Result, len(b.Items))
	for i := range b.Items {
		results[i] = s.put(c, col, &b.Items[i])
	}
	return record.Result{Kind: record.KindVectorPutBatch, Offset: c.Offset, Batch: results}
}

// PutAll stages several points and stops at the first refusal. The enclosing transaction then
// undoes the points that were staged.
func (s *Store) PutAll(c *record.Change, b *record.VectorPutAll) record.Result {
	s.begin()
	col, exists := s.latest(b.Collection)
	if !exists {
		return record.Result{Kind: record.KindVectorPutAll, Offset: c.Offset, Fault: collectionNotFound()}
	}
	c.Grow(len(b.Items))
	for i := range b.Items {
		if refused := s.put(c, col, &b.Items[i]).Fault; refused != nil {
			return record.Result{Kind: record.KindVectorPutAll, Offset: c.Offset, Fault: record.InItem(refused, i)}
		}
	}
	return record.Result{Kind: record.KindVectorPutAll, Offset: c.Offset}
}

// DeleteBatch stages the deletion of several points. Each deletion succeeds or is refused on its own.
func (s *Store) DeleteBatch(c *record.Change, b *record.VectorDeleteBatch) record.Result {
	s.begin()
	col, exists := s.latest(b.Collection)
	if !exists {
		return record.Result{Kind: record.KindVectorDeleteBatch, Offset: c.Offset, Fault: notFound()}
	}
	results := make([]record.Result, len(b.IDs))
	for i, id := range b.IDs {
		results[i] = s.remove(c, col, id)
	}
	return record.Result{Kind: record.KindVectorDeleteBatch, Offset: c.Offset, Batch: results}
}

// RequestVacuum starts a vacuum of the collection in the background. It has no visible
// effect and no event.
func (s *Store) RequestVacuum(c *record.Change, r *record.VectorVacuum) record.Result {
	s.begin()
	col, exists := s.latest(r.Collection)
	if !exists {
		return record.Result{Kind: record.KindVectorVacuum, Offset: c.Offset, Fault: collectionNotFound()}
	}
	s.maintainer.requestVacuum(col)
	return record.Result{Kind: record.KindVectorVacuum, Offset: c.Offset}
}

// save records the state of a point before a change, for the savepoint.
func (s *Store) save(col *collection, id []byte) {
	if s.saved != nil {
		s.saved.save(col, id)
	}
}

// countWrite updates the collection's staged statistics after a point has been written.
func (s *Store) countWrite(c *record.Change, col *collection) {
	col.stagedStats.upserts++
	s.touch(c, col)
}

// touch records that the current log entry has changed col.
func (s *Store) touch(c *record.Change, col *collection) {
	col.stagedStats.newest, col.stagedStats.updatedMS = c.Offset, c.Time
	if n := len(s.touched); n == 0 || s.touched[n-1] != col {
		s.touched = append(s.touched, col)
	}
}

// authorize checks whether the client's access rules allow an operation (verb) on the point with the given
// id. The last arguments are the versions of the point's metadata to check; see record.Authorize.
func authorize(c *record.Change, col *collection, id []byte, verb record.Verbs, versions ...string) *fault.Error {
	if c.Guard == nil {
		return nil
	}
	ref := record.Ref{Model: record.Vectors, Collection: col.name, ID: string(id)}
	return record.Authorize(c.Guard, ref, verb, slices.Clone(versions)...)
}

// authorizePut checks whether the client's access rules allow writing a point with the given metadata. The
// write counts as an update if the point already exists, and as a create otherwise.
func authorizePut(c *record.Change, col *collection, old record.Old, id, meta []byte) *fault.Error {
	switch {
	case c.Guard == nil:
		return nil
	case !old.Found:
		return authorize(c, col, id, record.Create, string(meta))
	}
	return authorize(c, col, id, record.Update, old.JSON, string(meta))
}

// concealed reports whether a write that the rules deny must be answered as if the point did not exist.
func concealed(c *record.Change, col *collection, id []byte, meta string) bool {
	return c.Guard.Conceals(record.Ref{Model: record.Vectors, Collection: col.name, ID: string(id)}, meta)
}

// checkDim returns an error if a vector does not have the dimension of the collection.
func (c *collection) checkDim(vector []byte) *fault.Error {
	if n := len(vector) / 4; n != c.dim {
		return fault.New(fault.DimMismatch, "vector has %d values, collection %s needs %d", n, c.name, c.dim)
	}
	return nil
}

func notFound() *fault.Error           { return fault.New(fault.NotFound, "collection or id not found") }
func collectionNotFound() *fault.Error { return fault.New(fault.NotFound, "collection not found") }
func idNotFound() *fault.Error         { return fault.New(fault.NotFound, "id not found") }
