package node

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

// pageItems is how many items of a snapshot are collected at a time.
const pageItems = 4096

// StreamSnapshot holds all items that an event stream's filter selects at a single offset. It is unrelated to Raft
// snapshots. The stream sends these items first, and then continues with the events after Offset.
type StreamSnapshot struct {
	Offset uint64

	n       *Node
	filter  *event.Filter
	sort    *filter.Sort
	reader  StreamReader
	now     int64
	items   *state.Store // nil if the filter selects a collection
	docs    *doc.Reader  // the documents of the selected collection, if any
	vectors []*vector.Reader
	// released is the value of state.Size.Released at Offset.
	released int64
}

// StreamReader holds the permissions of the client that reads a snapshot.
type StreamReader struct {
	// Keys lists the key ranges that the client may read, sorted and without overlap.
	Keys []state.Span
	// Sees reports whether the client may read the item that e is about.
	Sees func(e *record.Event) bool
	// Pacer throttles the CPU time spent on evaluating filters and querying documents. The consumer of a
	// snapshot's events must call Pacer.Rest before it blocks, so that the wait is not counted as work.
	Pacer event.Pacer
}

// StreamSnapshot returns a snapshot of the items that match f and that the given reader may see. Reading the
// snapshot does not block writes. The sort order is used by StreamSnapshot.Window. If the order is nil, documents
// are ordered by id, as in StreamSnapshot.Events.
func (n *Node) StreamSnapshot(
	ctx context.Context, f *event.Filter, by *filter.Sort, reader StreamReader,
) (*StreamSnapshot, error) {
	s := &StreamSnapshot{n: n, filter: f, sort: by, reader: reader}
	err := n.view(ctx, func(v *fsm.View) {
		s.Offset, s.now, s.released = v.Offset, v.Time, v.State.Size().Released()
		collection := f.Collection()
		if collection == "" {
			s.items = v.State.Copy()
			if selectsVectors(f) {
				s.vectors = v.Vectors.Readers(v.Offset, v.Time)
			}
			return
		}
		s.docs = v.Docs.Reader(collection, v.Offset, v.Time).Within(f.Scope())
		v.Docs.Prepare(s.docs, f.Content(), by)
		if r, ok := v.Vectors.Reader(collection, v.Offset, v.Time); ok {
			s.vectors = []*vector.Reader{r.Within(f.Scope())}
		}
	})
	return s, err
}

// selectsVectors reports whether a snapshot for f can contain vector collections or points.
func selectsVectors(f *event.Filter) bool {
	if _, onlyKeys := f.KeyPrefix(); onlyKeys || !f.HasItems() {
		return false
	}
	return slices.ContainsFunc([]record.EventType{
		record.VectorCollectionCreated, record.VectorUpserted, record.VectorUpdated, record.VectorAdded,
	}, f.HasType)
}

// CheckWork returns an error if evaluating the filter on some document exceeds the work limit, which would
// make reading the snapshot fail.
func (s *StreamSnapshot) CheckWork(ctx context.Context) error {
	if s.docs == nil {
		return nil
	}
	if err := s.docs.CheckWork(ctx, s.filter.Content()); err != nil {
		return scanFault(err).At(s.Offset)
	}
	return nil
}

// Events yields an event for each selected item: keys in byte order, then vector collections with their
// points. An event is valid only until the next iteration. The iteration fails if ctx ends, the filter
// exceeds its work limit (see CheckWork), or data is damaged.
func (s *StreamSnapshot) Events(ctx context.Context) iter.Seq2[*event.Event, error] {
	return func(yield func(*event.Event, error) bool) {
		defer s.reader.Pacer.Rest()
		if err := s.emitAll(ctx, s.emitter(ctx, yield)); err != nil && !errors.Is(err, errStopped) {
			yield(nil, err)
		}
	}
}

// emitter delivers an item of a snapshot to the consumer if the filter selects it. An error ends the
// iteration.
type emitter func(item record.Event) error

// errStopped reports that the receiver of a snapshot wants no more items.
var errStopped = errors.New("node: the consumer stopped reading the snapshot")

// emitter returns the emitter that calls yield.
func (s *StreamSnapshot) emitter(ctx context.Context, yield func(*event.Event, error) bool) emitter {
	var e event.Event
	return func(item record.Event) error {
		item.Offset, item.Time, item.Old = s.Offset, s.now, record.Old{Known: true}
		e.Event = item
		shown, err := s.filter.SelectPaced(ctx, &e, s.reader.Pacer)
		if shown != nil && s.reader.Sees(&e.Event) && !yield(&e, nil) {
			return errStopped
		}
		return err
	}
}

// emitAll emits the keys, and then the vectors.
func (s *StreamSnapshot) emitAll(ctx context.Context, emit emitter) error {
	if !s.filter.HasItems() {
		return nil
	}
	prefix, onlyKeys := s.filter.KeyPrefix()
	if err := s.emitKeys(ctx, prefix, emit); err != nil || onlyKeys {
		return err
	}
	for _, r := range s.vectors {
		if err := s.emitPoints(ctx, r, emit); err != nil {
			return err
		}
	}
	return nil
}

// emitKeys emits the keys that start with prefix or, if the filter selects a collection, its documents.
func (s *StreamSnapshot) emitKeys(ctx context.Context, prefix string, emit emitter) error {
	for after := ""; ; {
		page, more, err := s.page(ctx, prefix, after)
		if err != nil {
			return err
		}
		for _, item := range page {
			after = item.Key()
			err := emit(record.Event{
				Type: record.StateUpdated, Key: []byte(after), Value: []byte(item.Value()),
				Revision: item.Revision, ExpiresAt: item.ExpiresAt,
			})
			if err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
	}
}

// page returns the next page of items with key > after, and reports whether more items may follow.
func (s *StreamSnapshot) page(ctx context.Context, prefix, after string) ([]*state.Item, bool, error) {
	if err := errors.Join(ctx.Err(), s.reader.Pacer.Work(ctx, event.UnknownWork)); err != nil {
		return nil, false, err
	}
	if s.docs != nil {
		_, id, _ := record.SplitDocumentKey(after)
		return s.find(ctx, &doc.Query{Filter: s.filter.Content(), After: id, Limit: pageItems})
	}
	page := s.items.List(prefix, after, pageItems, s.now, s.reader.Keys)
	return page, len(page) == pageItems, nil
}

// find runs q on the documents of the snapshot, once it is its turn. It is never refused, because the stream has
// already started.
func (s *StreamSnapshot) find(ctx context.Context, q *doc.Query) ([]*state.Item, bool, error) {
	turn, err := s.n.gates.reads.Await(ctx, findKind(s.docs.Name(), q, false))
	if err != nil {
		return nil, false, err
	}
	defer turn.End()
	return s.docs.Find(turn, q)
}

// emitPoints emits a vector collection and its points.
func (s *StreamSnapshot) emitPoints(ctx context.Context, r *vector.Reader, emit emitter) error {
	name := []byte(r.Name())
	created := record.Event{
		Type:       record.VectorCollectionCreated,
		Collection: name, Dim: uint64(r.Dim()), Metric: r.Metric(),
	}
	if !s.reader.Sees(&created) {
		return nil
	}
	if err := emit(created); err != nil {
		return err
	}
	written := record.VectorUpserted
	for _, t := range []record.EventType{record.VectorUpdated, record.VectorAdded} {
		if !s.filter.HasType(written) {
			written = t
		}
	}
	if !s.filter.HasType(written) {
		return nil
	}
	if err := s.reader.Pacer.Work(ctx, event.UnknownWork); err != nil {
		return err
	}
	for p := range r.Points(s.filter.Content()) {
		if err := p.Load(); err != nil {
			return s.n.Integrity.ReportDamage(err)
		}
		err := emit(record.Event{
			Type: written, Collection: name, ID: []byte(p.ID), Meta: []byte(p.Meta),
			Vector: record.AppendVector(nil, p.Vector), ExpiresAt: p.ExpiresAt,
		})
		if err != nil {
			return err
		}
	}
	return nil
}
