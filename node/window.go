package node

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// Window is the first documents, in an order, that the filter of a stream selects. Events
// keep it current. It needs a find only if a document has left and others may move up, or if
// one may have expired. It must not be used concurrently.
type Window struct {
	n      *Node
	filter *event.Filter
	reader LiveReader
	sort   *filter.Sort // nil = by id
	limit  int

	offset uint64
	txEnd  uint64 // of the transaction of the last event
	now    int64
	rows   []*windowRow // in order
	bound  *windowRow   // rows has every match up to this one; nil = every match
	shown  []*windowRow // the rows of the last Group

	changed  bool                     // rows may differ from shown
	reasons  map[string]record.Reason // why rows have left since then, by key
	findTime time.Duration            // of the last find
}

// windowRow is a version of a document.
type windowRow struct {
	key                 string
	place               filter.Place
	revision, expiresAt uint64
	value               string // until it is in a Group
}

func (r *windowRow) expired(now int64) bool { return r.expiresAt != 0 && r.expiresAt <= uint64(now) }

// Group is the changes that lead from one state of a Window to the next.
type Group struct {
	Offset  uint64 // at which the Window equals a find
	Deleted []*event.Event
	Updated []PlacedEvent // by position
}

// PlacedEvent is an update with the index of its document in the Window.
type PlacedEvent struct {
	*event.Event
	Position int
}

// Window returns the first documents of the snapshot, which must select a collection, and
// the Group that lists them.
func (s *LiveSnapshot) Window(ctx context.Context, limit int) (*Window, *Group, error) {
	w := &Window{n: s.n, filter: s.filter, reader: s.reader, sort: s.sort, limit: limit, findTime: event.UnknownWork}
	defer w.reader.Pacer.Rest()
	if err := w.find(ctx, s); err != nil {
		return nil, nil, err
	}
	return w, w.group(), nil
}

// Advance applies the next batch of selected events, and returns what has changed; nil = nothing, or
// the batch is partial. The Group may be at a later offset than the batch. Events up to it are then
// ignored.
func (w *Window) Advance(ctx context.Context, batch event.Batch) (*Group, error) {
	defer w.reader.Pacer.Rest()
	for _, e := range batch.Events {
		isDocument := e.Type == record.StateUpdated || e.Type == record.StateDeleted
		if e.Offset <= w.offset || !isDocument || !w.reader.Sees(&e.Event) {
			continue
		}
		if err := w.reader.Pacer.Work(ctx, w.applyWork(e)); err != nil {
			return nil, err
		}
		w.apply(e)
	}
	if batch.Partial {
		return nil, nil
	}
	w.offset = max(w.offset, w.txEnd)
	if w.needsFind() {
		s, err := w.n.LiveSnapshot(ctx, w.filter, w.sort, w.reader)
		if err != nil {
			return nil, err
		}
		if err := w.find(ctx, s); err != nil {
			return nil, err
		}
	} else if !w.changed {
		return nil, nil
	}
	if g := w.group(); len(g.Deleted)+len(g.Updated) > 0 {
		return g, nil
	}
	return nil, nil
}

// applyWork estimates how long apply takes.
func (w *Window) applyWork(e *event.Event) time.Duration {
	const perRow = 5 * time.Nanosecond
	return time.Duration(w.sort.Work(len(e.Value))) + time.Duration(len(w.rows))*perRow
}

// apply changes the rows by an event of a document.
func (w *Window) apply(e *event.Event) {
	w.offset, w.txEnd, w.now = e.Offset, e.TxLast, e.Time
	if i := slices.IndexFunc(w.rows, func(r *windowRow) bool { return r.key == string(e.Key) }); i >= 0 {
		if w.reasons == nil {
			w.reasons = map[string]record.Reason{}
		}
		w.reasons[w.rows[i].key] = cmp.Or(e.Reason, record.Unmatched)
		w.changed = true
		w.rows = slices.Delete(w.rows, i, i+1)
	}
	if e.Type == record.StateUpdated && w.insert(w.newRow(string(e.Key), string(e.Value), e.Revision, e.ExpiresAt)) {
		w.changed = true
	}
}

// needsFind reports whether other documents may move up, or a row may have expired. A row has no later
// expiry that a touch has set, so a find decides.
func (w *Window) needsFind() bool {
	isShort := w.bound != nil && len(w.rows) < w.limit
	return isShort || slices.ContainsFunc(w.rows, func(r *windowRow) bool { return r.expired(w.now) })
}

// Offset returns the offset up to which the Window needs no events.
func (w *Window) Offset() uint64 { return w.offset }

func (w *Window) newRow(key, value string, revision, expiresAt uint64) *windowRow {
	_, id, _ := record.SplitDocumentKey(key)
	return &windowRow{
		key: key, place: w.sort.AppendPlace(nil, id, value),
		revision: revision, expiresAt: expiresAt, value: value,
	}
}

func (w *Window) compare(a, b *windowRow) int {
	return cmp.Or(w.sort.Compare(a.place, b.place), strings.Compare(a.key, b.key))
}

// insert adds a row, unless it is beyond the bound.
func (w *Window) insert(r *windowRow) bool {
	if w.bound != nil && w.compare(r, w.bound) > 0 {
		return false
	}
	i, _ := slices.BinarySearchFunc(w.rows, r, w.compare)
	if w.rows = slices.Insert(w.rows, i, r); len(w.rows) > w.limit {
		w.rows = slices.Delete(w.rows, w.limit, len(w.rows))
		w.bound = w.rows[w.limit-1]
	}
	return true
}

// minFindTime is the least estimate of a find, which may always turn out slower than the last one.
const minFindTime = 10 * time.Millisecond

// find replaces the rows by those of a snapshot.
func (w *Window) find(ctx context.Context, s *LiveSnapshot) error {
	if err := w.reader.Pacer.Work(ctx, w.findTime); err != nil {
		return err
	}
	start := time.Now()
	items, more, err := s.docs.Find(ctx, &doc.Query{Filter: w.filter.Content(), Sort: w.sort, Limit: w.limit})
	if err != nil {
		return err
	}
	w.findTime = max(time.Since(start), minFindTime)
	w.offset, w.now, w.rows, w.bound = s.Offset, s.now, make([]*windowRow, len(items)), nil
	for i, item := range items {
		w.rows[i] = w.newRow(item.Key(), item.Value(), item.Revision, item.ExpiresAt)
	}
	if more {
		w.bound = w.rows[len(items)-1]
	}
	return nil
}

// group returns the difference between the rows and those shown.
func (w *Window) group() *Group {
	g := &Group{Offset: w.offset}
	gone := make(map[string]*windowRow, len(w.shown))
	for _, r := range w.shown {
		gone[r.key] = r
	}
	for i, r := range w.rows {
		if old := gone[r.key]; old == nil || old.revision != r.revision {
			e := w.event(record.StateUpdated, r)
			e.Value, e.Revision, e.ExpiresAt = []byte(r.value), r.revision, r.expiresAt
			g.Updated = append(g.Updated, PlacedEvent{e, i})
		}
		delete(gone, r.key)
		w.dropValue(r)
	}
	for _, r := range w.shown {
		if gone[r.key] != nil {
			e := w.event(record.StateDeleted, r)
			if e.Reason = w.reasons[r.key]; e.Reason == 0 {
				e.Reason = w.reason(r)
			}
			g.Deleted = append(g.Deleted, e)
		}
	}
	w.shown = slices.Clone(w.rows)
	w.changed, w.reasons = false, nil
	return g
}

func (w *Window) event(t record.EventType, r *windowRow) *event.Event {
	return &event.Event{Event: record.Event{Type: t, Offset: w.offset, Time: w.now, Key: []byte(r.key)}}
}

// dropValue makes a row independent of its document, so that an idle Window holds none.
func (w *Window) dropValue(r *windowRow) {
	if r.value == "" {
		return
	}
	r.key = strings.Clone(r.key)
	if _, id, _ := record.SplitDocumentKey(r.key); w.sort != nil {
		r.place = w.sort.PlaceOf(id, string(w.sort.AppendKey(nil, id, r.value)))
	}
	r.value = ""
}

// reason returns why a row has left without an event: it was pushed out, or a find was ahead
// of the events.
func (w *Window) reason(r *windowRow) record.Reason {
	var exists bool
	w.n.fsm.View(func(v *fsm.View) {
		_, exists = v.State.Get(r.key, v.Time)
		exists = exists || v.Dropped != nil // no deletion is known
	})
	switch {
	case exists:
		return record.Unmatched
	case r.expired(w.now):
		return record.TTL
	}
	return record.Explicit
}

// HasOnlyVectors reports whether the collection of the snapshot has points that the reader
// may see, and no documents.
func (s *LiveSnapshot) HasOnlyVectors(ctx context.Context) bool {
	for _, r := range s.vectors {
		for range r.Points(nil) {
			documents, err := s.docs.Count(ctx, nil)
			created := record.Event{Type: record.VectorCollectionCreated, Collection: []byte(r.Name())}
			return err == nil && documents == 0 && s.reader.Sees(&created)
		}
	}
	return false
}
