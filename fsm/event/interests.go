package event

import (
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// topic is a class of events that is recognized without running a filter, and the subscriptions that
// may select them.
type topic struct {
	subscribers map[*inbox]struct{}
	touched     span // its events in the current round of the dispatcher
}

// edit adds a subscription to a topic or removes it. A topic without subscribers is nil.
type edit func(*topic) *topic

// interests is an index of the topics. A lookup costs one pass over the items of an event, whatever
// the filters are and however many.
type interests struct {
	all         *topic // every event
	tables      *topic // SQL
	types       map[record.EventType]*topic
	prefixes    map[int]map[string]*topic // by length and text
	collections map[string]*collectionInterest
}

// collectionInterest is the topics of a collection.
type collectionInterest struct {
	all     *topic                  // every item
	unknown *topic                  // the items whose old version is unknown, for those who subscribe by value
	values  filter.KeyIndex[*topic] // the items that have a value at a path, before or after the event
}

func newInterests() interests {
	return interests{
		types:       map[record.EventType]*topic{},
		prefixes:    map[int]map[string]*topic{},
		collections: map[string]*collectionInterest{},
	}
}

// add subscribes to the topics that have all events which a filter may select.
func (x *interests) add(f *Filter, in *inbox) {
	x.change(f, func(t *topic) *topic {
		if t == nil {
			t = &topic{subscribers: map[*inbox]struct{}{}}
		}
		t.subscribers[in] = struct{}{}
		return t
	})
}

// remove undoes add.
func (x *interests) remove(f *Filter, in *inbox) {
	x.change(f, func(t *topic) *topic {
		if t != nil {
			delete(t.subscribers, in)
		}
		if t == nil || len(t.subscribers) == 0 {
			return nil
		}
		return t
	})
}

// change edits the topics of a filter.
func (x *interests) change(f *Filter, edit edit) {
	if f.tables != nil {
		x.tables = edit(x.tables)
	}
	switch {
	case f.collection != nil:
		x.changeCollection(f, edit)
	case f.byKey:
		x.changePrefix(string(f.prefix), edit)
	case f.tables != nil:
	case f.byType && !f.comparesItems(): // otherwise an update may be shown as a deletion
		for _, name := range record.EventTypes() {
			if t, _ := record.ParseEventType(name); f.HasType(t) {
				changeEntry(x.types, t, edit)
			}
		}
	default:
		x.all = edit(x.all)
	}
}

func (x *interests) changePrefix(prefix string, edit edit) {
	n := len(prefix)
	if x.prefixes[n] == nil {
		x.prefixes[n] = map[string]*topic{}
	}
	changeEntry(x.prefixes[n], prefix, edit)
	if len(x.prefixes[n]) == 0 {
		delete(x.prefixes, n)
	}
}

func changeEntry[K comparable](topics map[K]*topic, key K, edit edit) {
	if topics[key] = edit(topics[key]); topics[key] == nil {
		delete(topics, key)
	}
}

func (x *interests) changeCollection(f *Filter, edit edit) {
	c := x.collections[f.Collection()]
	if c == nil {
		c = &collectionInterest{}
		x.collections[f.Collection()] = c
	}
	if path, values, ok := f.key(); ok && filter.FitsKeyIndex(path, values) {
		c.unknown = edit(c.unknown)
		for _, value := range values {
			c.changeValue(path, value, edit)
		}
	} else {
		c.all = edit(c.all)
	}
	if c.all == nil && c.unknown == nil {
		delete(x.collections, f.Collection())
	}
}

func (c *collectionInterest) changeValue(path, value string, edit edit) {
	before, existed := c.values.Get(path, value)
	if after := edit(before); after != nil {
		c.values.Set(path, value, after)
	} else if existed {
		c.values.Delete(path, value)
	}
}

// each visits the topics of e. Some are nil, and some are visited more than once.
func (x *interests) each(e *Event, olds *oldReader, visit func(*topic)) {
	visit(x.all)
	visit(x.types[e.Type])
	if e.Type == record.SQLExecuted {
		visit(x.tables)
		return
	}
	for n, prefixes := range x.prefixes {
		if len(e.Key) >= max(n, 1) {
			visit(prefixes[string(e.Key[:n])])
		}
	}
	ref, isItem := e.ref()
	c := x.collections[ref.Collection]
	if !isItem || c == nil {
		return
	}
	visit(c.all)
	if c.unknown == nil {
		return
	}
	old := olds.of(e)
	if !old.Known { // a client may have the item
		visit(c.unknown)
		return
	}
	if item, written := e.written(); written {
		c.values.Each(ref.ID, item, visit)
	}
	if old.Found {
		c.values.Each(ref.ID, old.JSON, visit)
	}
}
