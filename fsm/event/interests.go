package event

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// interests is an index of the groups that may select an event. The cost of a lookup
// depends on how many different fields and prefix lengths the filters use, not on their
// number.
type interests struct {
	others      []*group                       // neither prefix nor collection nor tables
	tables      []*group                       // some tables of SQL
	prefixes    map[int]map[string][]*group    // by length and text, without a collection
	collections map[string]*collectionInterest // by name
}

// collectionInterest is the interests in the items of a collection.
type collectionInterest struct {
	all    []*group
	fields map[string]map[string][]*group // by path and canonical value, for filters that need such a value
}

func newInterests() interests {
	return interests{prefixes: map[int]map[string][]*group{}, collections: map[string]*collectionInterest{}}
}

// add adds a group. remove undoes it.
func (x *interests) add(g *group) {
	x.change(g, func(list []*group) []*group { return append(list, g) })
}

func (x *interests) remove(g *group) {
	x.change(g, func(list []*group) []*group {
		return slices.DeleteFunc(list, func(other *group) bool { return other == g })
	})
}

// change replaces each list that a group belongs to. Empty lists are dropped.
func (x *interests) change(g *group, edit func([]*group) []*group) {
	f := &g.filter
	if f.tables != nil {
		x.tables = edit(x.tables)
	}
	switch {
	case f.collection != nil:
		c := x.collections[string(f.collection)]
		if c == nil {
			c = &collectionInterest{fields: map[string]map[string][]*group{}}
			x.collections[string(f.collection)] = c
		}
		c.change(f, edit)
		if len(c.all) == 0 && len(c.fields) == 0 {
			delete(x.collections, string(f.collection))
		}
	case f.byKey:
		changeList(x.prefixes, len(f.prefix), string(f.prefix), edit)
	case f.tables == nil:
		x.others = edit(x.others)
	}
}

func (c *collectionInterest) change(f *Filter, edit func([]*group) []*group) {
	path, values, ok := f.key()
	if !ok {
		c.all = edit(c.all)
		return
	}
	for _, value := range values {
		changeList(c.fields, path, value, edit)
	}
}

// changeList replaces a list in a map of maps.
func changeList[K comparable](lists map[K]map[string][]*group, key K, text string, edit func([]*group) []*group) {
	if lists[key] == nil {
		lists[key] = map[string][]*group{}
	}
	list := edit(lists[key][text])
	if len(list) > 0 {
		lists[key][text] = list
		return
	}
	delete(lists[key], text)
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}

// each calls visit for the groups that may select e. Some are visited more than once.
func (x *interests) each(e *Event, visit func([]*group)) {
	visit(x.others)
	if e.Type == record.SQLExecuted {
		visit(x.tables)
		return
	}
	for n, prefixes := range x.prefixes {
		if len(e.Key) >= max(n, 1) {
			visit(prefixes[string(e.Key[:n])])
		}
	}
	if len(x.collections) == 0 {
		return
	}
	name := e.Collection
	if len(e.Key) > 0 {
		collection, _, _ := record.SplitDocumentKey(string(e.Key))
		name = []byte(collection)
	}
	if c := x.collections[string(name)]; c != nil {
		c.each(e, visit)
	}
}

func (c *collectionInterest) each(e *Event, visit func([]*group)) {
	visit(c.all)
	item, written := e.written()
	ref, _ := e.ref()
	for path, values := range c.fields {
		if !e.Old.Known { // a client may have the item
			for _, groups := range values {
				visit(groups)
			}
			continue
		}
		if written {
			if value, ok := filter.KeyOf(ref.ID, item, path); ok {
				visit(values[value])
			}
		}
		if e.Old.Found {
			if value, ok := filter.KeyOf(ref.ID, e.Old.JSON, path); ok {
				visit(values[value])
			}
		}
	}
}
