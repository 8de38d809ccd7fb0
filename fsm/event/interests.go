package event

import (
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// topic is a class of events that can be recognized without evaluating a filter, such as the events of one
// collection. It lists the subscriptions whose filters might match these events.
type topic struct {
	subscribers map[*inbox]struct{}
	touched     span // the offsets of the topic's events in the dispatcher's current round
}

// edit is a function that adds a subscription to a topic or removes it, and returns the updated topic. A
// topic without subscribers is represented by nil.
type edit func(*topic) *topic

// interests is an index that finds the topics of an event. A lookup takes one pass over the old and the new
// value of the event's item, regardless of the number and the complexity of the filters.
type interests struct {
	all         *topic // the topic of all events
	tables      *topic // the topic of all SQL events
	types       map[record.EventType]*topic
	prefixes    map[int]map[string]*topic // the topics of key prefixes, keyed by length and then by prefix
	collections map[string]*collectionInterest
}

// collectionInterest holds the topics of one collection.
type collectionInterest struct {
	// all is the topic of all events of the collection.
	all *topic
	// unknown is the topic of the events for which the item's previous value is not available. Such an
	// event might belong to any topic in collectionInterest.values, so the subscribers of those topics
	// also subscribe to this topic.
	unknown *topic
	// values has a topic for each subscribed pair of JSON path and value. An event belongs to the topic if
	// its item has that value at that path, before or after the event.
	values filter.KeyIndex[*topic]
}

func newInterests() interests {
	return interests{
		types:       map[record.EventType]*topic{},
		prefixes:    map[int]map[string]*topic{},
		collections: map[string]*collectionInterest{},
	}
}

// add subscribes the inbox to topics that together cover every event that f can match.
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

// change applies edit to each topic that a subscription with the filter f needs.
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
	// Subscribing by event type is not enough for a filter on content, which turns an update into a
	// deletion when the item stops matching.
	case f.byType && !f.comparesItems():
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

// each calls visit for every topic that e belongs to. It may pass nil, and may pass a topic more than once.
func (x *interests) each(e *Event, previous *previousReader, visit func(*topic)) {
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
	old := previous.lookUp(e)
	if !old.Known { // The previous value is unknown, so notify every subscription that selects items by value.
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
