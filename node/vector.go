package node

import (
	"context"
	"errors"
	"slices"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Vectors provides the operations on vector collections.
type Vectors struct{ n *Node }

// Create creates a collection. It fails if the name is taken.
func (v *Vectors) Create(ctx context.Context, c record.VectorCreate, w *Write) (record.Result, error) {
	return v.n.write(ctx, &c, w)
}

// Drop removes a collection with all its points.
func (v *Vectors) Drop(ctx context.Context, d record.VectorDrop, w *Write) (record.Result, error) {
	return v.n.write(ctx, &d, w)
}

// Put writes a point, which is a vector together with its id and metadata.
func (v *Vectors) Put(ctx context.Context, p record.VectorPut, w *Write) (record.Result, error) {
	return v.n.write(ctx, &p, w)
}

// Update changes an existing point. An empty update only checks that it exists.
func (v *Vectors) Update(ctx context.Context, u record.VectorUpdate, w *Write) (record.Result, error) {
	return v.n.write(ctx, &u, w)
}

// Patch is like Update, but changes the point's metadata with a merge patch.
func (v *Vectors) Patch(ctx context.Context, p record.VectorPatch, w *Write) (record.Result, error) {
	return v.n.write(ctx, &p, w)
}

// Delete removes a point, which must exist.
func (v *Vectors) Delete(ctx context.Context, d record.VectorDelete, w *Write) (record.Result, error) {
	return v.n.write(ctx, &d, w)
}

// PutBatch writes several points in order, in one record. Result.Batch holds one result for each point.
func (v *Vectors) PutBatch(ctx context.Context, b record.VectorPutBatch, w *Write) (record.Result, error) {
	return v.n.write(ctx, &b, w)
}

// DeleteBatch removes several points in order, in one record. Result.Batch holds one result for each point.
func (v *Vectors) DeleteBatch(ctx context.Context, b record.VectorDeleteBatch, w *Write) (record.Result, error) {
	return v.n.write(ctx, &b, w)
}

// DeleteMatching deletes the points of a collection whose metadata matches a filter. The result holds the number
// of deleted points, and reports whether more points match.
func (v *Vectors) DeleteMatching(ctx context.Context, q *plan.Query, w *Write) (record.Result, error) {
	return v.n.write(ctx, q, w)
}

// Vacuum makes every node free the space of the deleted and replaced vectors in collection. It waits until this
// node has finished, and returns the number of bytes by which this node's vector file has shrunk. If ctx ends
// first, the error is fault.Timeout, and the vacuum continues on all nodes.
func (v *Vectors) Vacuum(
	ctx context.Context, collection string, w *Write,
) (reclaimed int64, res record.Result, err error) {
	vacuum := record.VectorVacuum{Collection: []byte(collection)}
	if res, err = v.n.write(ctx, &vacuum, w); err != nil {
		return 0, res, err
	}
	reclaimed, err = v.n.fsm.Vectors().AwaitVacuum(ctx, collection)
	switch {
	// The request is a retry, and the collection was dropped after the original request.
	case res.Replayed && fault.Is(err, fault.NotFound):
		return 0, res, nil
	case err != nil:
		return 0, res, fault.From(err)
	}
	return reclaimed, res, nil
}

// List describes all collections, sorted by name, and returns the offset at which they were read.
func (v *Vectors) List(ctx context.Context, r Read) ([]vector.Info, uint64, error) {
	turn, clock, err := v.n.beginSearch(ctx, readKind("list vectors", ""), r)
	if err != nil {
		return nil, 0, err
	}
	defer turn.End()
	var (
		readers []*vector.Reader
		offset  uint64
	)
	err = v.n.view(ctx, func(view *fsm.View) {
		offset = view.Offset
		readers = view.Vectors.Readers(offset, clock.now(view))
	})
	return infosOf(readers, r.Scope), offset, err
}

// Infos describes the current state of all collections on this node, without waiting for the node to catch
// up.
func (v *Vectors) Infos() []vector.Info {
	var readers []*vector.Reader
	v.n.fsm.View(func(view *fsm.View) { readers = view.Vectors.Readers(view.Offset, view.Time) })
	return infosOf(readers, nil)
}

func infosOf(readers []*vector.Reader, scope *filter.Scope) []vector.Info {
	infos := make([]vector.Info, len(readers))
	for i, reader := range readers {
		infos[i] = reader.Within(scope).Info()
	}
	return infos
}

// Describe returns a description of a collection, and the offset at which the collection was read.
func (v *Vectors) Describe(ctx context.Context, collection string, r Read) (vector.Info, uint64, error) {
	var info vector.Info
	describe := func(_ context.Context, reader *vector.Reader) error {
		info = reader.Info()
		return nil
	}
	offset, err := v.search(ctx, readKind("describe", collection), collection, r, collectionNotFound, describe)
	return info, offset, err
}

// IDs returns the ids of all points in byte order, and the offset at which they were read.
func (v *Vectors) IDs(ctx context.Context, collection string, r Read) (ids []string, offset uint64, err error) {
	list := func(_ context.Context, reader *vector.Reader) error {
		for id := range reader.Metadata() {
			ids = append(ids, id)
		}
		slices.Sort(ids)
		return nil
	}
	offset, err = v.search(ctx, readKind("list ids", collection), collection, r, collectionNotFound, list)
	return ids, offset, err
}

// Find returns a page of the points that match a filter, and the offset at which they were read.
func (v *Vectors) Find(
	ctx context.Context, collection string, q *vector.FindQuery, r Read,
) (page *vector.Page, offset uint64, err error) {
	find := func(ctx context.Context, reader *vector.Reader) (err error) {
		page, err = reader.Find(ctx, q)
		return err
	}
	offset, err = v.search(ctx, vectorFindKind(collection, q), collection, r, collectionNotFound, find)
	return page, offset, err
}

// search waits for the turn of a read, calls fn with a reader for collection, and returns the offset that the
// reader sees. If the collection does not exist, the error is the result of missing. Reading does not block writes.
func (v *Vectors) search(
	ctx context.Context, kind admission.Kind, collection string, r Read,
	missing func(offset uint64) *fault.Error, fn func(context.Context, *vector.Reader) error,
) (offset uint64, err error) {
	turn, clock, err := v.n.beginSearch(ctx, kind, r)
	if err != nil {
		return 0, err
	}
	defer turn.End()
	var reader *vector.Reader
	err = v.n.view(ctx, func(view *fsm.View) {
		offset = view.Offset
		reader, _ = view.Vectors.Reader(collection, offset, clock.now(view))
	})
	switch {
	case err != nil:
		return 0, err
	case reader == nil:
		return offset, missing(offset)
	}
	if err := fn(turn, reader.Within(r.Scope)); err != nil {
		return offset, v.n.searchFault(err).At(offset)
	}
	return offset, nil
}

// Get returns a point and the offset at which it was read. The point must not be
// changed.
func (v *Vectors) Get(ctx context.Context, collection, id string, r Read) (vector.Point, uint64, error) {
	clock, err := v.n.beginRead(ctx, r)
	if err != nil {
		return vector.Point{}, 0, err
	}
	var (
		point        vector.Point
		known, found bool
		offset       uint64
	)
	err = v.n.view(ctx, func(view *fsm.View) {
		offset = view.Offset
		point, known, found = view.Vectors.Get(collection, id, clock.now(view))
	})
	if err != nil {
		return vector.Point{}, 0, err
	}
	switch {
	case !known:
		return vector.Point{}, offset, collectionOrIDNotFound(offset)
	case !found || !r.Scope.Of(record.Vectors, collection).Match(id, point.Meta):
		return vector.Point{}, offset, fault.New(fault.NotFound, "vector id not found").At(offset)
	}
	if err := point.Load(); err != nil {
		return vector.Point{}, offset, v.n.searchFault(err).At(offset)
	}
	return point, offset, nil
}

// Search returns the points nearest to q.Vector, and the offset at which they were read. Searches and writes do not
// block each other.
func (v *Vectors) Search(
	ctx context.Context, collection string, q *vector.Query, r Read,
) (hits []vector.Hit, offset uint64, err error) {
	search := func(ctx context.Context, reader *vector.Reader) (err error) {
		hits, err = reader.Search(ctx, q)
		return err
	}
	offset, err = v.search(ctx, vectorSearchKind(collection, q), collection, r, collectionOrIDNotFound, search)
	return hits, offset, err
}

// SearchBatch answers several queries at the same offset. If a query fails, the error carries the index of that
// query in queries.
func (v *Vectors) SearchBatch(
	ctx context.Context, collection string, queries []*vector.Query, r Read,
) (found [][]vector.Hit, offset uint64, err error) {
	found = make([][]vector.Hit, len(queries))
	searchAll := func(ctx context.Context, reader *vector.Reader) (err error) {
		for i, q := range queries {
			if found[i], err = reader.Search(ctx, q); err != nil {
				return fault.InOperation(v.n.searchFault(err), i)
			}
		}
		return nil
	}
	kind := vectorSearchKind(collection, queries...)
	if offset, err = v.search(ctx, kind, collection, r, collectionOrIDNotFound, searchAll); err != nil {
		return nil, offset, err
	}
	return found, offset, nil
}

// searchFault converts the error of a vector search to a *fault.Error. A canceled or expired context becomes
// fault.Overloaded rather than fault.Timeout, because fault.Timeout tells the client that a write may have taken
// effect, and a search writes nothing.
func (n *Node) searchFault(err error) *fault.Error {
	var f *fault.Error
	switch {
	case errors.As(err, &f):
		return f
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fault.New(fault.Overloaded, "the search did not finish in time")
	}
	return fault.New(fault.Internal, "search: %v", n.Integrity.ReportDamage(err))
}

func collectionNotFound(offset uint64) *fault.Error {
	return fault.New(fault.NotFound, "collection not found").At(offset)
}

func collectionOrIDNotFound(offset uint64) *fault.Error {
	return fault.New(fault.NotFound, "collection or id not found").At(offset)
}
