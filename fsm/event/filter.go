package event

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Filter selects events of a stream. The zero Filter selects all of them. It is
// immutable.
type Filter struct {
	byType     bool
	types      [4]uint64 // a bit per record.EventType
	byKey      bool
	prefix     []byte
	collection []byte         // the selected collection, or nil for all collections
	document   []byte         // the key prefix of the collection's documents, "doc:{collection}:"
	content    *filter.Filter // the filter on the collection's documents and vectors; nil matches all
	scope      *filter.Scope  // the items that the reader is allowed to see
	tables     []string       // the selected SQL tables in lower case, or nil if none were specified
}

// Params are the query parameters that select the events of a stream. Each []string field holds the values
// of one parameter, and is nil if the parameter is absent.
type Params struct {
	Types      []string // comma-separated event types, of which this version must know at least one
	KeyPrefix  []string
	Collection []string
	Tables     []string      // comma-separated names
	Live       bool          // whether the stream is a live view, which omits StateTouched events
	Scope      *filter.Scope // the items that the reader is allowed to see
	// Content is a filter on documents and vector metadata. It must be a valid JSON object, and requires
	// Collection.
	Content []byte
}

// ParseFilter returns the filter for the parameters of a stream. Unknown types are
// allowed, because they may exist in newer versions. The error is a *fault.Error.
func ParseFilter(p Params) (Filter, error) {
	f := Filter{scope: p.Scope}
	if len(p.Types) > 0 {
		if err := f.setTypes(p.Types); err != nil {
			return Filter{}, err
		}
	}
	if p.Live {
		if !f.byType {
			_ = f.setTypes(record.EventTypes()) // This cannot fail, because all these types are known.
		}
		f.types[0] &^= 1 << record.StateTouched
	}
	if len(p.KeyPrefix) > 0 {
		prefix, err := single("key_prefix", p.KeyPrefix)
		if err != nil {
			return Filter{}, err
		}
		f.byKey, f.prefix = true, []byte(prefix)
	}
	if len(p.Collection) > 0 {
		name, err := single("collection", p.Collection)
		if err != nil {
			return Filter{}, err
		}
		if !record.CollectionName(name) {
			return Filter{}, fault.New(fault.InvalidArgument,
				"collection must be made of A-Z a-z 0-9 _ . - and not start with a dot")
		}
		f.collection, f.document = []byte(name), []byte("doc:"+name+":")
	}
	if len(p.Content) > 0 {
		if f.collection == nil {
			return Filter{}, fault.New(fault.InvalidArgument,
				"filter applies to the documents or vectors of one collection: add the collection parameter")
		}
		var err error
		if f.content, err = filter.Parse(p.Content); err != nil {
			return Filter{}, err
		}
	}
	for _, list := range p.Tables {
		for name := range strings.SplitSeq(list, ",") {
			if name = strings.TrimSpace(name); name != "" {
				f.tables = append(f.tables, strings.ToLower(name))
			}
		}
	}
	if len(p.Tables) > 0 && f.tables == nil {
		return Filter{}, fault.New(fault.InvalidArgument, "tables must name at least one table")
	}
	return f, nil
}

func (f *Filter) setTypes(lists []string) error {
	f.byType = true
	found := false
	for _, list := range lists {
		for name := range strings.SplitSeq(list, ",") {
			if t, ok := record.ParseEventType(strings.TrimSpace(name)); ok {
				f.types[t/64] |= 1 << (t % 64)
				found = true
			}
		}
	}
	if !found {
		return fault.New(fault.InvalidArgument, "types must name at least one of %s",
			strings.Join(record.EventTypes(), ", "))
	}
	return nil
}

// selectsAll reports whether the filter passes every event through unchanged.
func (f *Filter) selectsAll() bool {
	return !f.byType && !f.byKey && f.collection == nil && f.tables == nil && f.scope == nil
}

// comparesItems reports whether the filter depends on the content of documents and vectors.
func (f *Filter) comparesItems() bool { return f.content != nil || f.scope != nil }

func single(name string, values []string) (string, error) {
	if len(values) > 1 {
		return "", fault.New(fault.InvalidArgument, "%s may be given once", name)
	}
	if !utf8.ValidString(values[0]) {
		return "", fault.New(fault.InvalidArgument, "%s must be UTF-8", name)
	}
	return values[0], nil
}

// Collection returns the collection that the filter selects, or "" if it is not limited to a collection.
func (f *Filter) Collection() string { return string(f.collection) }

// KeyPrefix returns the prefix of the keys that the filter selects. ok is false if the filter has no key
// prefix, in which case it may also select vectors.
func (f *Filter) KeyPrefix() (prefix string, ok bool) { return string(f.prefix), f.byKey }

// Content returns the filter on documents and vector metadata, or nil if there is none.
func (f *Filter) Content() *filter.Filter { return f.content }

// Scope returns the scope that limits which items the reader may see.
func (f *Filter) Scope() *filter.Scope { return f.scope }

// key returns an equality condition that every selected item meets: the item has one of the returned values
// at the returned JSON path. For example, the filter {"owner":"ann"} yields a condition on "owner". The
// condition comes from the content filter or from the reader's scope; see filter.Filter.Key. f must select a
// collection.
func (f *Filter) key() (path string, values []string, ok bool) {
	documents, vectors := f.scope.Of(record.Documents, f.Collection()), f.scope.Of(record.Vectors, f.Collection())
	path, values, ok = f.content.Key()
	switch {
	case !ok && vectors.IsZero():
		return documents.Key()
	case !ok && documents.IsZero():
		return vectors.Key()
	}
	return path, values, ok
}

// Select returns the event that a stream shows for e. The result is e itself, a deletion event if e makes
// the item stop matching the filter, or nil if the stream shows nothing.
//
// Without the item's previous value, Select assumes that the item matched before e, unless e has created it. If
// it then cannot tell whether the reader was allowed to see the item, it returns an event that reveals nothing
// about the item; see Event.placeholder.
func (f *Filter) Select(e *Event) *Event {
	shown, _ := f.SelectPaced(context.Background(), e, Unpaced{}) // Unpaced never returns an error.
	return shown
}

// SelectPaced is like Select, but waits for pacer before it evaluates a filter. It fails only if pacer
// fails.
func (f *Filter) SelectPaced(ctx context.Context, e *Event, pacer Pacer) (*Event, error) {
	return f.selectWith(&matcher{ctx: ctx, pacer: pacer}, e)
}

// selectWith is like SelectPaced, but uses m to evaluate filters.
func (f *Filter) selectWith(m *matcher, e *Event) (*Event, error) {
	if !f.inScope(e) {
		return nil, nil
	}
	if f.comparesItems() {
		e = f.selectContent(e, m)
	}
	if m.err != nil || e == nil || !f.HasType(e.Type) {
		return nil, m.err
	}
	return e, nil
}

// inScope reports whether e changes one of the filter's SQL tables, or an item that matches both the
// filter's key prefix and its collection.
func (f *Filter) inScope(e *Event) bool {
	if f.tables != nil && e.Type == record.SQLExecuted {
		return f.inTables(e)
	}
	return f.HasItems() &&
		(!f.byKey || len(e.Key) > 0 && bytes.HasPrefix(e.Key, f.prefix)) &&
		(f.collection == nil || f.inCollection(e))
}

// inTables reports whether an SQL event has changed one of the filter's tables. An event
// without captured changes matches all tables.
func (f *Filter) inTables(e *Event) bool {
	return e.Changes == nil || slices.ContainsFunc(e.Changes.Tables, func(name string) bool {
		return slices.Contains(f.tables, strings.ToLower(name))
	})
}

// HasItems reports whether the filter can select keys or vectors.
func (f *Filter) HasItems() bool { return f.tables == nil || f.byKey || f.collection != nil }

// HasType reports whether the filter selects events of type t.
func (f *Filter) HasType(t record.EventType) bool {
	return !f.byType || f.types[t/64]&(1<<(t%64)) != 0
}

// inCollection reports whether e is about a document, a point or a vector collection
// that the filter's collection selects.
func (f *Filter) inCollection(e *Event) bool {
	if len(e.Key) == 0 {
		// f.collection is never empty, so an event without a collection does not match.
		return bytes.Equal(e.Collection, f.collection)
	}
	// Checking the prefix "doc:{collection}:" is enough. Collection names contain no colon, so no other
	// collection's keys can have this prefix.
	return len(e.Key) > len(f.document) && bytes.HasPrefix(e.Key, f.document)
}

// refOf returns e.ref() for an event that has passed inScope. It need not search the key for the collection if
// the filter has selected one.
func (f *Filter) refOf(e *Event) (_ record.Ref, ok bool) {
	if f.collection == nil || len(e.Key) == 0 {
		return e.ref()
	}
	id := asString(e.Key[len(f.document):])
	return record.Ref{Model: record.Documents, Collection: asString(f.collection), ID: id}, true
}

// selectContent applies the content filter and the reader's scope to an event that has passed inScope. Its
// result has the same meaning as the result of Select.
func (f *Filter) selectContent(e *Event, m *matcher) *Event {
	ref, ok := f.refOf(e)
	if !ok {
		return e
	}
	visible := f.scope.Of(ref.Model, ref.Collection)
	matches := func(item string, memo *filter.Memo) bool {
		return m.match(visible, ref.ID, item, memo) && m.match(f.content, ref.ID, item, memo)
	}
	item, written := e.written()
	switch {
	case visible.IsZero():
		return nil
	case written && matches(item, &e.newValues):
		return e
	case e.Type == record.VectorCollectionCreated || e.Type == record.VectorCollectionDeleted:
		return e
	case !e.Old.Known && e.creates():
		return nil
	}
	switch old, memo := m.old(e); {
	case old.Known && !(old.Found && matches(old.JSON, memo)):
		return nil // The item matched neither before nor after e, so the client has nothing to remove.
	case !old.Known && visible != nil && !(written && m.match(visible, ref.ID, item, &e.newValues)):
		return e.placeholder()
	case written:
		return e.unmatched()
	}
	return e
}
