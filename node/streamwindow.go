package node

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// Window keeps the result of a sorted query with a limit up to date: it holds the first limit documents that
// match a stream's filter. It is updated from events. It queries the store again only if a document has left the
// result and another document may take its place, or if a document may have expired. It must not be used
// concurrently.
type Window struct {
	n      *Node
	filter *event.Filter
	reader StreamReader
	sort   *filter.Sort // nil means sorted by id
	limit  int

	offset uint64
	// txEnd is the last offset of the transaction that caused the latest event.
	txEnd uint64
	now   int64
	// rows holds the documents in the window, in sort order.
	rows []*windowRow
	// bound marks how far rows is known to be complete: every matching document that sorts at or before bound is
	// in rows. It is nil if rows contains all matching documents.
	bound *windowRow
	// shown is a copy of rows as of the last Group that was returned.
	shown []*windowRow

	// changed is true if rows may differ from shown.
	changed bool
	// reasons maps the key of each row that has left since the last Group to the reason why it left.
	reasons map[string]record.Reason
	// findTime is how long the last query of the store took. It is passed to the Pacer as the estimate for the
	// next query.
	findTime time.Duration
}

// windowRow is a version of a document.
type windowRow struct {
	key                 string
	place               filter.Place
	revision, expiresAt uint64
	// value is the document. It is cleared once a Group has reported the row.
	value string
}

func (r *windowRow) expired(now int64) bool { return r.expiresAt != 0 && r.expiresAt <= uint64(now) }

// Group holds the changes that lead from one state of a Window to the next.
type Group struct {
	// Offset is the store's offset that the Window reflects after these changes. Running the query at that
	// offset would return exactly the documents in the Window.
	Offset  uint64
	Deleted []*event.Event
	Updated []PlacedEvent // sorted by Position
}

// PlacedEvent is the event for an updated document, together with that document's position in the Window.
type PlacedEvent struct {
	*event.Event
	Position int
}

// Window returns a Window over the first limit documents of the snapshot, and a Group that lists these
// documents. The snapshot's filter must select a collection.
func (s *StreamSnapshot) Window(ctx context.Context, limit int) (*Window, *Group, error) {
	w := &Window{n: s.n, filter: s.filter, reader: s.reader, sort: s.sort, limit: limit, findTime: event.UnknownWork}
	defer w.reader.Pacer.Rest()
	if err := w.find(ctx, s); err != nil {
		return nil, nil, err
	}
	return w, w.group(), nil
}

// Advance applies the next batch of the stream's events to the Window, and returns the resulting changes. It
// returns nil if nothing has changed or if the batch ends in the middle of a transaction. The returned Group may
// have a later offset than the batch, for example if Advance had to query the store. Later calls then ignore the
// events up to that offset.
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
		w.reader.Pacer.Rest() // StreamSnapshot waits while the node installs a Raft snapshot.
		s, err := w.n.StreamSnapshot(ctx, w.filter, w.sort, w.reader)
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

// applyWork estimates how long w.apply takes for e.
func (w *Window) applyWork(e *event.Event) time.Duration {
	const perRow = 5 * time.Nanosecond
	return time.Duration(w.sort.Work(len(e.Value))) + time.Duration(len(w.rows))*perRow
}

// apply updates w.rows for the document event e.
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

// needsFind reports whether the store must be queried again, because other documents may move up into the window
// or a row may have expired. A row that looks expired cannot simply be removed, because only the store knows
// whether State.Touch has extended its expiry.
func (w *Window) needsFind() bool {
	isShort := w.bound != nil && len(w.rows) < w.limit
	return isShort || slices.ContainsFunc(w.rows, func(r *windowRow) bool { return r.expired(w.now) })
}

// Offset returns the offset up to which the Window already reflects all events.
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

// insert adds r to the rows unless it sorts after w.bound, and reports whether it did.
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

// minFindTime is the lower bound of Window.findTime, the estimated duration of the next query. Even after a very
// fast query, the next query may be slower.
const minFindTime = 10 * time.Millisecond

// find replaces w.rows with the first matching documents in s.
func (w *Window) find(ctx context.Context, s *StreamSnapshot) error {
	if err := w.reader.Pacer.Work(ctx, w.findTime); err != nil {
		return err
	}
	q := &doc.Query{Filter: w.filter.Content(), Sort: w.sort, Limit: w.limit}
	if w.findTime == event.UnknownWork {
		// The Pacer limits later queries, whose cost it knows. The first query waits like a request.
		turn, err := w.n.gates.reads.Await(ctx, findKind(s.docs.Name(), q, false))
		if err != nil {
			return err
		}
		defer turn.End()
		ctx = turn
	}
	start := time.Now()
	items, more, err := s.docs.Find(ctx, q)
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

// group returns the changes from w.shown to w.rows, and marks the current rows as shown.
func (w *Window) group() *Group {
	g := &Group{Offset: w.offset}
	gone := make(map[string]*windowRow, len(w.shown))
	for _, r := range w.shown {
		gone[r.key] = r
	}
	for i, r := range w.rows {
		if old := gone[r.key]; old == nil || old.revision != r.revision {
			e := w.event(record.StateUpdated, r)
			// The event shares the document, usually with the store, so that a slow client holds no copy of it.
			e.Value = unsafe.Slice(unsafe.StringData(r.value), len(r.value))
			e.Revision, e.ExpiresAt = r.revision, r.expiresAt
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

// dropValue removes all references from r to its document, so that an idle Window keeps no documents in
// memory.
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

// reason determines why r has left the window although no event removed it. That happens if other rows pushed it
// out, or if Window.find read a change from the store before the event for that change arrived.
func (w *Window) reason(r *windowRow) record.Reason {
	var exists bool
	w.n.fsm.View(func(v *fsm.View) {
		_, exists = v.State.Get(r.key, v.Time)
		// v.Dropped is set while a snapshot is being installed. The state is empty during that time, so a missing
		// key does not mean that the document was deleted.
		exists = exists || v.Dropped != nil
	})
	switch {
	case exists:
		return record.Unmatched
	case r.expired(w.now):
		return record.TTL
	}
	return record.Explicit
}

// HasOnlyVectors reports whether the snapshot's collection has no documents, but has vectors that the reader is
// allowed to see.
func (s *StreamSnapshot) HasOnlyVectors(ctx context.Context) bool {
	for _, r := range s.vectors {
		for range r.Points(nil) {
			documents, err := s.docs.Count(ctx, nil)
			created := record.Event{Type: record.VectorCollectionCreated, Collection: []byte(r.Name())}
			return err == nil && documents == 0 && s.reader.Sees(&created)
		}
	}
	return false
}
