package node

import (
	"context"
	"iter"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

// pageItems is how many items of a snapshot are collected at a time.
const pageItems = 4096

// LiveSnapshot is everything that the filter of a stream selects, at one offset. The
// events after Offset continue from there.
type LiveSnapshot struct {
	Offset uint64

	n       *Node
	filter  *event.Filter
	reader  LiveReader
	now     int64
	items   *state.Store // nil if the filter selects a collection
	docs    *doc.Reader  // of that collection
	vectors []*vector.Reader
}

// LiveReader holds the permissions of the client that reads a snapshot.
type LiveReader struct {
	Keys []state.Span               // the keys it may read, in order and without overlap
	Sees func(e *record.Event) bool // reports whether it may read the subject of an event
}

// LiveSnapshot returns the store as the filter selects it for a reader. Reading it does
// not block writes.
func (n *Node) LiveSnapshot(f *event.Filter, reader LiveReader) *LiveSnapshot {
	s := &LiveSnapshot{n: n, filter: f, reader: reader}
	n.fsm.View(func(v *fsm.View) {
		s.Offset, s.now = v.Offset, v.Time
		collection := f.Collection()
		if collection == "" {
			s.items, s.vectors = v.State.Copy(), v.Vectors.Readers(v.Offset, v.Time)
			return
		}
		s.docs = v.Docs.Reader(collection, v.Offset, v.Time).Within(f.Scope())
		if r, ok := v.Vectors.Reader(collection, v.Offset, v.Time); ok {
			s.vectors = []*vector.Reader{r.Within(f.Scope())}
		}
	})
	return s
}

// Events returns an event for each selected item: keys in byte order, then vector
// collections with their points. An event is valid until the next one. An error is that
// of ctx, or of damaged data.
func (s *LiveSnapshot) Events(ctx context.Context) iter.Seq2[*event.Event, error] {
	return func(yield func(*event.Event, error) bool) {
		if err := s.each(ctx, func(e *event.Event) bool { return yield(e, nil) }); err != nil {
			yield(nil, err)
		}
	}
}

// each calls yield for each selected item until it returns false.
func (s *LiveSnapshot) each(ctx context.Context, yield func(*event.Event) bool) error {
	var e event.Event
	emit := func(item record.Event) bool {
		item.Offset, item.Time, item.Old = s.Offset, s.now, record.Old{Known: true}
		e.Event = item
		return s.filter.Select(&e) == nil || !s.reader.Sees(&e.Event) || yield(&e)
	}
	if !s.filter.HasItems() {
		return nil
	}
	prefix, onlyKeys := s.filter.KeyPrefix()
	for after, more := "", true; more; {
		if err := ctx.Err(); err != nil {
			return err
		}
		var page []*state.Item
		var err error
		if page, more, err = s.page(ctx, prefix, after); err != nil {
			return err
		}
		for _, item := range page {
			after = item.Key()
			if !emit(record.Event{Type: record.StateUpdated, Key: []byte(after), Value: []byte(item.Value()), Revision: item.Revision, ExpiresAt: item.ExpiresAt}) {
				return nil
			}
		}
	}
	for _, r := range s.vectors {
		if onlyKeys {
			continue
		}
		if more, err := s.eachPoint(r, emit); !more {
			return err
		}
	}
	return nil
}

// page returns the next items after a key, and whether there may be more.
func (s *LiveSnapshot) page(ctx context.Context, prefix, after string) ([]*state.Item, bool, error) {
	if s.docs != nil {
		_, id, _ := record.SplitDocumentKey(after)
		return s.docs.Find(ctx, &doc.Query{Filter: s.filter.Content(), After: id, Limit: pageItems})
	}
	page := s.items.List(prefix, after, pageItems, s.now, s.reader.Keys)
	return page, len(page) == pageItems, nil
}

// eachPoint calls emit for a vector collection and its points until it returns false, or a
// point cannot be read.
func (s *LiveSnapshot) eachPoint(r *vector.Reader, emit func(record.Event) bool) (more bool, err error) {
	name := []byte(r.Name())
	created := record.Event{Type: record.VectorCollectionCreated, Collection: name, Dim: uint64(r.Dim()), Metric: r.Metric()}
	if !s.reader.Sees(&created) {
		return true, nil
	}
	if !emit(created) {
		return false, nil
	}
	written := record.VectorUpserted
	for _, t := range []record.EventType{record.VectorUpdated, record.VectorAdded} {
		if !s.filter.HasType(written) {
			written = t
		}
	}
	if !s.filter.HasType(written) {
		return true, nil
	}
	for p := range r.Points(s.filter.Content()) {
		if err := p.Load(); err != nil {
			return false, s.n.Integrity.reportDamage(err)
		}
		e := record.Event{Type: written, Collection: name, ID: []byte(p.ID), Meta: []byte(p.Meta), Vector: record.AppendVector(nil, p.Vector), ExpiresAt: p.ExpiresAt}
		if !emit(e) {
			return false, nil
		}
	}
	return true, nil
}
