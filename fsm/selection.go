package fsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

// A delete by filter would block all writes while it scans a large collection in apply. So the node
// that proposes it scans first, and sends the matches through the log as a record.Selection. Apply
// brings them up to date from the events since, which yields exactly what a scan would. Selections
// are thus a cache: snapshots omit them, and a node that has none scans.

const (
	// maxSelected is how many ids a selection has at most. That is more than a delete takes,
	// because others may delete some of them first.
	maxSelected = 2*record.MaxDocDelete + 1
	// maxSelectionBytes limits the encoded size of the selections that a node keeps.
	maxSelectionBytes = 32 << 20
	// maxSelections limits their number.
	maxSelections = 4 * record.MaxTx
	// maxSelectionLag is after how many events a selection is dropped.
	maxSelectionLag = 1 << 17
	// followTimeout limits how long apply waits for events from disk.
	followTimeout = time.Second
)

// errEventsGone means that the event log no longer has the events after a selection.
var errEventsGone = errors.New("events are no longer retained")

// Select scans the collection of a delete by filter, without blocking apply. It also returns how
// many items it has examined. The error is that of ctx, or of a delete that is not valid.
func (f *FSM) Select(ctx context.Context, del []byte) (s record.Selection, examined int, err error) {
	m, err := newMatches(record.Selection{Delete: del})
	if err != nil {
		return s, 0, err
	}
	m.Offset = f.Offset() // the scan may see later changes, which their events override
	if err := m.scan(ctx, f.items(m)); err != nil {
		return s, 0, err
	}
	// Leave few events to apply. If they are gone, apply scans.
	for range 2 {
		if m.follow(ctx, f.events, f.Offset()) != nil {
			break
		}
	}
	m.merge()
	return m.Selection, m.examined, ctx.Err()
}

// matches is a selection that is being computed or brought up to date.
type matches struct {
	record.Selection
	delete   record.DocDelete
	filter   *filter.Filter
	prefix   []byte          // of the documents' keys; nil = the items are points
	changed  map[string]bool // whether an id matches, if it was written after IDs was computed
	examined int
}

func newMatches(s record.Selection) (m *matches, err error) {
	m = &matches{Selection: s, changed: map[string]bool{}}
	if m.delete, err = record.DecodeDeleteByFilter(s.Delete); err != nil {
		return nil, err
	}
	if record.KindOf(s.Delete) == record.KindDocDelete {
		m.prefix = []byte(record.DocumentKey(string(m.delete.Collection), ""))
	}
	if m.filter, err = filter.ParseOptional(m.delete.Filter); err != nil {
		return nil, fmt.Errorf("filter of a delete: %w", err)
	}
	return m, nil
}

// items returns the ids and the JSON of a collection's items, documents in the order of their ids.
// It reads those page by page, because a copy of the tree would make the delete copy its nodes.
func (f *FSM) items(m *matches) iter.Seq2[string, string] {
	const pageSize = 1024
	return func(yield func(id, value string) bool) {
		if m.prefix == nil {
			var points *vector.Reader
			f.View(func(v *View) { points, _ = v.Vectors.Reader(string(m.delete.Collection), v.Offset, v.Time) })
			if points != nil {
				points.Metadata()(yield)
			}
			return
		}
		var page []*state.Item
		for after := string(m.prefix); ; after = page[pageSize-1].Key() {
			f.View(func(v *View) { page = v.State.List(string(m.prefix), after, pageSize, v.Time, state.AllKeys) })
			for _, item := range page {
				if !yield(item.Key()[len(m.prefix):], item.Value()) {
					return
				}
			}
			if len(page) < pageSize {
				return
			}
		}
	}
}

// covers reports whether the selection decides an id.
func (m *matches) covers(id string) bool { return m.Last == "" || id <= m.Last }

// scan selects the lowest ids among the items that match.
func (m *matches) scan(ctx context.Context, items iter.Seq2[string, string]) error {
	trim := func() {
		slices.Sort(m.IDs)
		if len(m.IDs) >= maxSelected {
			m.IDs, m.Last = m.IDs[:maxSelected], m.IDs[maxSelected-1]
		}
	}
	for id, value := range items {
		if m.examined++; m.examined%256 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if !m.covers(id) || !m.filter.Match(id, value) {
			continue
		}
		m.IDs = append(m.IDs, id)
		if m.prefix != nil && len(m.IDs) == maxSelected {
			break
		}
		if len(m.IDs) == 2*maxSelected {
			trim()
		}
	}
	trim()
	return nil
}

// follow advances the selection to at least offset, which must be published.
func (m *matches) follow(ctx context.Context, log *event.Log, offset uint64) error {
	for cursor := log.Cursor(m.Offset); m.Offset < offset; m.Offset = cursor.Position() {
		batch, err := cursor.Next(ctx, 0)
		if err != nil {
			return err
		}
		if batch.Gap != nil {
			return errEventsGone
		}
		for _, e := range batch.Events {
			m.observe(&e.Event)
		}
	}
	return nil
}

// observe notes the change that an event describes.
func (m *matches) observe(e *record.Event) {
	id, value := e.ID, e.Meta
	if m.prefix != nil {
		var ok bool
		if id, ok = bytes.CutPrefix(e.Key, m.prefix); !ok || len(id) == 0 {
			return
		}
		value = e.Value
	} else if !bytes.Equal(e.Collection, m.delete.Collection) {
		return
	}
	switch e.Type {
	case record.VectorCollectionCreated, record.VectorCollectionDeleted:
		m.IDs, m.Last = nil, ""
		clear(m.changed)
	case record.StateTouched:
	case record.StateDeleted, record.VectorDeleted:
		m.changed[string(id)] = false
	default:
		m.examined++
		m.changed[string(id)] = m.covers(string(id)) && m.filter.Match(string(id), string(value))
	}
}

// merge moves the changes into IDs, which it replaces.
func (m *matches) merge() {
	if len(m.changed) == 0 {
		return
	}
	ids := slices.DeleteFunc(slices.Clone(m.IDs), func(id string) bool { _, ok := m.changed[id]; return ok })
	maps.DeleteFunc(m.changed, func(_ string, matches bool) bool { return !matches })
	m.IDs = slices.AppendSeq(ids, maps.Keys(m.changed))
	slices.Sort(m.IDs)
	clear(m.changed)
}

// selections holds the selections that wait for their deletes, oldest first.
type selections struct {
	kept  []keptSelection
	bytes int
}

type keptSelection struct {
	record.Selection
	bytes int
	used  bool
}

// add stages a record.Selection.
func (s *selections) add(c *record.Change, rec []byte) (record.Result, error) {
	selection, err := record.DecodeSelection(rec)
	selection.Delete = bytes.Clone(selection.Delete)
	s.kept = append(s.kept, keptSelection{Selection: selection, bytes: len(rec)})
	for s.bytes += len(rec); s.bytes > maxSelectionBytes || len(s.kept) > maxSelections; s.kept = slices.Delete(s.kept, 0, 1) {
		s.bytes -= s.kept[0].bytes
	}
	return record.Result{Kind: record.KindSelection, Offset: c.Offset}, err
}

// use returns the newest selection for a delete.
func (s *selections) use(del []byte) (_ record.Selection, ok bool) {
	for i := len(s.kept) - 1; i >= 0; i-- {
		if k := &s.kept[i]; bytes.Equal(k.Delete, del) {
			k.used = true
			return k.Selection, true
		}
	}
	return record.Selection{}, false
}

// prune drops the selections that lag behind offset, and the used ones unless keepUsed is set.
func (s *selections) prune(offset uint64, keepUsed bool) {
	s.kept = slices.DeleteFunc(s.kept, func(k keptSelection) bool {
		drop := k.used && !keepUsed || k.Offset+maxSelectionLag < offset
		if drop {
			s.bytes -= k.bytes
		}
		return drop
	})
}

// deleteMatching stages a delete by filter: from its selection if that decides it, otherwise by a
// scan.
func (f *FSM) deleteMatching(rec []byte) (record.Result, error) {
	c, keys, vectors := &f.change, f.view.State, f.view.Vectors
	documents := record.KindOf(rec) == record.KindDocDelete
	if m := f.selected(rec); m != nil {
		deleteSelected := vectors.DeleteSelected
		if documents {
			deleteSelected = keys.DeleteSelected
		}
		if res, ok := deleteSelected(c, &m.delete, m.IDs, m.Last == ""); ok {
			return res, nil
		}
	}
	if documents {
		return tryStage(keys, c, rec, record.DecodeDocDelete, (*state.Store).DeleteMatching)
	}
	return tryStage(vectors, c, rec, record.DecodeVectorDeleteMatching, (*vector.Store).DeleteMatching)
}

// selected returns the selection for a delete, including changes by earlier records of the entry;
// nil = there is none.
func (f *FSM) selected(del []byte) *matches {
	s, ok := f.selections.use(del)
	if !ok || f.change.Format < record.FormatWords || s.Offset > f.view.Offset {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), followTimeout)
	defer cancel()
	m, err := newMatches(s)
	if err != nil || m.follow(ctx, f.events, f.view.Offset) != nil {
		return nil
	}
	for i := range f.change.Events {
		m.observe(&f.change.Events[i])
	}
	m.merge()
	f.change.Examined += uint64(m.examined)
	return m
}
