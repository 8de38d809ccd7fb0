package node

import (
	"context"
	"errors"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Docs is the document model. A document is an item of the key-value state, under the
// key that record.DocumentKey returns. It has the item's revision and expiry.
type Docs struct{ n *Node }

// Get returns a document and the offset at which it was read. If it does not exist or
// has expired, the error is fault.NotFound.
func (d *Docs) Get(ctx context.Context, collection, id string, r Read) (*state.Item, uint64, error) {
	item, offset, err := d.n.State.Get(ctx, record.DocumentKey(collection, id), r)
	if fault.Is(err, fault.NotFound) {
		return nil, offset, fault.New(fault.NotFound, "document not found").At(offset)
	}
	return item, offset, err
}

// Patch changes a document by a JSON merge patch. The result has the new document.
func (d *Docs) Patch(ctx context.Context, p record.DocPatch, w *Write) (record.Result, error) {
	return d.n.write(ctx, &p, w)
}

// Insert writes a document under a generated id, which is the Value of the result.
func (d *Docs) Insert(ctx context.Context, i record.DocInsert, w *Write) (record.Result, error) {
	return d.n.write(ctx, &i, w)
}

// WriteMatching updates or deletes the documents that match a filter. The result of an update contains the
// documents. The result of a delete contains their number, and whether more documents match.
func (d *Docs) WriteMatching(ctx context.Context, q *plan.Query, w *Write) (record.Result, error) {
	return d.n.write(ctx, q, w)
}

// Drop deletes all documents of a collection, using as many log records as necessary. It returns the result
// of the last record, with Count set to the total number of deleted documents. If w has an idempotency key,
// a separate key is derived for each record, so a retried request resumes where it was interrupted.
func (d *Docs) Drop(ctx context.Context, collection string, w *Write) (record.Result, error) {
	step := record.DocDelete{Collection: []byte(collection), Step: d.dropsInSteps(ctx, collection)}
	var deleted uint64
	for n := 0; ; n++ {
		res, err := d.n.write(ctx, &step, w.part(n))
		if fault.Is(err, fault.IdempotencyMismatch) {
			// This may be a retried request, which must send the same record as the first attempt with its
			// idempotency key. Step depends on the collection's size, which may have changed since that attempt,
			// so try the opposite value.
			step.Step = !step.Step
			res, err = d.n.write(ctx, &step, w.part(n))
		}
		if err != nil && deleted > 0 {
			return res, fault.New(fault.Timeout, "%d documents were deleted, but then: %v", deleted, err)
		}
		deleted += res.Count
		if err != nil || !res.More {
			res.Count = deleted
			return res, err
		}
	}
}

// dropsInSteps reports whether to drop a collection in small steps, which delay other writes less than large
// steps do. It returns true if the collection is too large to be dropped atomically.
func (d *Docs) dropsInSteps(ctx context.Context, collection string) bool {
	var reader *doc.Reader
	d.n.fsm.View(func(v *fsm.View) { reader = v.Docs.Reader(collection, v.Offset, v.Time) })
	count, err := reader.Count(ctx, nil)
	return err == nil && count > record.MaxDocDelete
}

// DocCollection describes a collection of documents.
type DocCollection struct {
	Name  string
	Count int // number of documents
}

// List returns all collections with documents in byte order of their names.
func (d *Docs) List(ctx context.Context, r Read) ([]DocCollection, uint64, error) {
	turn, clock, err := d.n.beginSearch(ctx, readKind("list documents", ""), r)
	if err != nil {
		return nil, 0, err
	}
	defer turn.End()
	var (
		readers []*doc.Reader
		offset  uint64
	)
	err = d.n.view(ctx, func(v *fsm.View) { offset, readers = v.Offset, v.Docs.Readers(v.Offset, clock.now(v)) })
	if err != nil {
		return nil, 0, err
	}
	var all []DocCollection
	for _, reader := range readers {
		count, err := reader.Within(r.Scope).Count(turn, nil)
		if err != nil {
			return nil, offset, scanFault(err).At(offset)
		}
		if count > 0 {
			all = append(all, DocCollection{Name: reader.Name(), Count: count})
		}
	}
	return all, offset, nil
}

// Found is a page of documents.
type Found struct {
	Items  []*state.Item
	More   bool // more documents follow
	Count  int  // the total number of matching documents, if requested
	Offset uint64
}

// Find returns the first page of documents in collection that match q. If count is true, it also counts all
// matches. It does not block writes.
func (d *Docs) Find(ctx context.Context, collection string, q *doc.Query, count bool, r Read) (Found, error) {
	kind := findKind(collection, q, count)
	turn, clock, err := d.n.beginSearch(ctx, kind, r)
	if err != nil {
		return Found{}, err
	}
	defer turn.End()
	reader, offset, built, err := d.orderedReader(turn, collection, q, r, clock)
	if err == nil && built != nil {
		// Wait for the index that is being built, because scanning now would only delay the build.
		if turn, err = d.n.awaitBuild(ctx, turn, built, r.scoped(kind), r.Meter); err != nil {
			return Found{}, err
		}
		defer turn.End()
		reader, offset, _, err = d.orderedReader(turn, collection, q, r, clock)
	}
	if err != nil {
		return Found{}, err
	}
	found := Found{Offset: offset}
	if found.Items, found.More, err = reader.Find(turn, q); err == nil && count {
		found.Count, err = reader.Count(turn, q.Filter)
	}
	if err != nil {
		return Found{}, scanFault(explainEnd(turn, err)).At(offset)
	}
	return found, nil
}

// orderedReader returns a reader within the scope of r, which uses an ordered index for q if there is any. built, if not nil,
// is closed when such an index is complete.
func (d *Docs) orderedReader(
	turn scanTurn, collection string, q *doc.Query, r Read, clock readClock,
) (reader *doc.Reader, offset uint64, built <-chan struct{}, err error) {
	// The index is chosen within the view, and depends on the scope. A gate gives the scope only after the view, so an
	// earlier run predicts it. That run also keeps refused readers from having indexes built.
	predicted := r.Scope
	if r.Gate != nil {
		if predicted, err = d.n.scopedView(turn, r, func(*fsm.View) {}); err != nil {
			return nil, 0, nil, err
		}
	}
	scope, err := d.n.scopedView(turn, r, func(v *fsm.View) {
		reader, offset = v.Docs.Reader(collection, v.Offset, clock.now(v)).Within(predicted), v.Offset
		built = v.Docs.Prepare(reader, q.Filter, q.Sort)
	})
	if err == nil && r.Gate != nil && scope.ID != predicted.ID {
		return reader.Within(scope), offset, nil, nil
	}
	return reader, offset, built, err
}

// Search ranks the documents of a collection, and returns the offset at which it read them. It
// does not block writes.
func (d *Docs) Search(ctx context.Context, collection string, q *doc.Search, r Read) (*doc.Results, uint64, error) {
	turn, clock, err := d.n.beginSearch(ctx, textSearchKind(collection, q), r)
	if err != nil {
		return nil, 0, err
	}
	defer turn.End()
	var (
		reader *doc.Reader
		offset uint64
	)
	scope, err := d.n.scopedView(turn, r, func(v *fsm.View) {
		reader, offset = v.Docs.Reader(collection, v.Offset, clock.now(v)), v.Offset
	})
	if err != nil {
		return nil, 0, err
	}
	results, err := reader.Within(scope).Search(turn, q)
	if err != nil {
		return nil, offset, scanFault(explainEnd(turn, err)).At(offset)
	}
	return results, offset, nil
}

// Stats returns the number of documents on this node and the approximate size of their
// index.
func (d *Docs) Stats() (documents int, indexBytes int64) {
	var size func() int64
	d.n.fsm.View(func(v *fsm.View) { documents, size = v.Docs.Len(), v.Docs.Size() })
	return documents, size()
}

// scanFault converts the error of a document scan to a *fault.Error. A canceled or expired context becomes
// fault.Overloaded rather than fault.Timeout, because fault.Timeout tells the client that a write may have taken
// effect, and a scan writes nothing.
func scanFault(err error) *fault.Error {
	if refused, ok := errors.AsType[*fault.Error](err); ok {
		return refused
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fault.New(fault.Overloaded, "the scan of the documents did not finish in time")
	}
	return fault.New(fault.Internal, "scan documents: %v", err)
}
