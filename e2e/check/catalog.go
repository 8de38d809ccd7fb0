package check

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// The catalog is a collection of documents. Clients use filters to search, update and delete these documents.
const (
	// Catalog is the name of the collection, whose documents are Products.
	Catalog = "catalog"
	// CatalogPrefix is the prefix of the names of the catalog's documents in a Store.
	CatalogPrefix = "doc:" + Catalog + ":"
)

// Product is a document of the catalog.
type Product struct {
	Version string   `json:"v"` // a value that is unique to each put
	Owner   string   `json:"owner"`
	Group   int      `json:"g"` // Groups are numbered from 1.
	Rank    int      `json:"n"`
	Words   []string `json:"words"`
	// Mark identifies the Update that wrote this version. It is empty if a put wrote it.
	Mark string `json:"mark,omitempty"`
}

func parseProduct(value string) (p Product) {
	// The error can be ignored. Clients write only valid values, so atMostOnce would report a malformed value
	// as a write that no client requested.
	_ = json.Unmarshal([]byte(value), &p)
	return p
}

// updated reports whether value was produced by an Update. The store computes such a value, so no Write in
// the history contains it.
func updated(value string) bool { return strings.Contains(value, `"mark":`) }

// Filter selects products. A field with the zero value imposes no restriction.
type Filter struct {
	// Owner is the owner to which the client's token is restricted.
	Owner   string
	Group   int
	MinRank int
	Word    string

	// Sort is 1 for ascending rank and -1 for descending rank. Ties are ordered by id.
	Sort  int
	Limit int
}

func (f *Filter) matches(p *Product) bool {
	return (f.Owner == "" || p.Owner == f.Owner) &&
		(f.Group == 0 || p.Group == f.Group) &&
		(f.MinRank == 0 || p.Rank >= f.MinRank) &&
		(f.Word == "" || slices.Contains(p.Words, f.Word))
}

// run returns the names of the selected products in their order, and the number of all matches.
func (f *Filter) run(store Store) (names []string, count int) {
	ranks := map[string]int{}
	for name, item := range store {
		if !strings.HasPrefix(name, CatalogPrefix) {
			continue
		}
		if p := parseProduct(item.Value); f.matches(&p) {
			names = append(names, name)
			ranks[name] = f.Sort * p.Rank
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(ranks[a], ranks[b]), cmp.Compare(a, b)) })
	count = len(names)
	if f.Limit > 0 {
		names = names[:min(count, f.Limit)]
	}
	return names, count
}

// Update is an update by filter.
type Update struct {
	Filter
	// Mark identifies the update within a history, and is written to each changed product.
	Mark string
	// NewGroup is the group to assign. Zero leaves the group unchanged.
	NewGroup int
	AddRank  int
	// Expect, if not nil, makes the update fail unless it changes exactly this many documents.
	Expect *int

	// Changed lists the documents in the response.
	Changed []Change
}

// Change is a document as an Update has left it.
type Change struct {
	Name string
	Item
}

// apply returns a product after the update.
func (u *Update) apply(p Product) Product {
	p.Mark = u.Mark
	p.Group = cmp.Or(u.NewGroup, p.Group)
	p.Rank += u.AddRank
	return p
}

// refusedBy reports whether the update must be refused when it runs against the given store.
func (u *Update) refusedBy(store Store) bool {
	names, _ := u.run(store)
	return u.Expect != nil && *u.Expect != len(names)
}

// diff describes how changes differ from the effect of the update on store, or returns "".
func (u *Update) diff(store Store, changes []Change) string {
	want, _ := u.run(store)
	if u.refusedBy(store) {
		return fmt.Sprintf("it selects %d documents, and expects %d", len(want), *u.Expect)
	}
	if !slices.EqualFunc(want, changes, func(name string, c Change) bool { return name == c.Name }) {
		return fmt.Sprintf("it selects %v, and has changed %v", want, changes)
	}
	for _, c := range changes {
		if want := u.apply(parseProduct(store[c.Name].Value)); !reflect.DeepEqual(parseProduct(c.Value), want) {
			return fmt.Sprintf("it should write %+v to %s, but has written %s", want, c.Name, c.Value)
		}
	}
	return ""
}

// Products checks two things about the catalog: the results of updates by filter, and that access rules were
// enforced. Puts, deletes and reads in the catalog are left to the function Check.
func Products(ops []Op, stream []Event) []*Result {
	return []*Result{updatesByFilter(ops, stream), rulesHold(ops, stream)}
}

// effect describes the consecutive events that one Update caused.
type effect struct {
	after   uint64 // the offset just before the first event
	changes []Change
}

// effects finds the events in the stream that updates have caused, and groups them by Update.Mark.
func effects(stream []Event) map[string][]effect {
	all, previous := map[string][]effect{}, ""
	for i := range stream {
		e := &stream[i]
		var mark string
		if strings.HasPrefix(e.Data.Key, CatalogPrefix) {
			mark = parseProduct(string(e.Data.Value)).Mark
		}
		if mark != "" && mark != previous {
			all[mark] = append(all[mark], effect{after: e.Offset - 1})
		}
		previous = mark
		if mark != "" {
			last := &all[mark][len(all[mark])-1]
			item := Item{Value: string(e.Data.Value), Revision: e.Data.Revision}
			last.changes = append(last.changes, Change{e.Data.Key, item})
		}
	}
	return all
}

// updatesByFilter checks that each update by filter took effect at most once, and as its response says. It
// must have changed exactly the documents that its filter, sort order and limit select in the state just
// before its events.
func updatesByFilter(ops []Op, stream []Event) *Result {
	v := &Result{Name: "updates by a filter change the first matches, once"}
	type placed struct {
		op      *Op
		changes []Change
	}
	// happened maps an offset to the updates that ran against the state at that offset.
	happened := map[uint64][]placed{}
	unclaimed := effects(stream)
	for i := range ops {
		op := &ops[i]
		if op.Update == nil {
			continue
		}
		v.Checked++
		own := unclaimed[op.Update.Mark]
		delete(unclaimed, op.Update.Mark)
		if len(own) == 0 && op.Outcome == Done {
			own = []effect{{after: min(op.Offset, uint64(len(stream)))}}
		}
		switch {
		case len(own) == 0:
		case len(own) > 1, op.Outcome == Never, op.Outcome == Refused:
			v.violated("%v happened %d times", op, len(own))
		case op.Outcome == Done && !own[0].answers(op):
			v.violated("%v has changed %v after offset %d", op, own[0].changes, own[0].after)
		default:
			happened[own[0].after] = append(happened[own[0].after], placed{op, own[0].changes})
		}
	}
	replay(stream, func(offset uint64, store Store) {
		for _, p := range happened[offset] {
			if why := p.op.Update.diff(store, p.changes); why != "" {
				v.violated("%v: %s", p.op, why)
			}
		}
	})
	for mark, own := range unclaimed {
		v.violated("offset %d: nobody sent the update %s", own[0].after+1, mark)
	}
	return v
}

// answers reports whether the response to op describes the effect.
func (e *effect) answers(op *Op) bool {
	return op.Offset == e.after+uint64(len(e.changes)) && slices.Equal(op.Update.Changed, e.changes)
}

// replay calls visit with the state at each offset, from 0.
func replay(stream []Event, visit func(offset uint64, store Store)) {
	store := Store{}
	visit(0, store)
	for i := range stream {
		store.Apply(&stream[i])
		visit(stream[i].Offset, store)
	}
}

// forbiddenBy reports whether the client's access rule forbids w, because in the given store the item
// belongs to another owner.
func (w *Write) forbiddenBy(store Store) bool {
	item, exists := store[w.Name]
	return w.Owner != "" && exists && parseProduct(item.Value).Owner != w.Owner
}

// rulesHold checks that no client whose token is restricted to one owner has overwritten a product of
// another owner.
func rulesHold(ops []Op, stream []Event) *Result {
	v := &Result{Name: "writes under a rule replace only what it matches"}
	at := written(stream)
	// happened holds the writes of clients whose token is restricted to one owner, keyed by the offset just
	// before the write's event.
	happened := map[uint64]*Write{}
	for i := range ops {
		for j, w := range ops[i].Writes {
			if offsets := at[nameValue{w.Name, w.Value}]; w.Owner != "" && len(offsets) > 0 {
				happened[offsets[0]-1] = &ops[i].Writes[j]
			}
		}
	}
	replay(stream, func(offset uint64, store Store) {
		if w := happened[offset]; w != nil {
			if v.Checked++; w.forbiddenBy(store) {
				v.violated("offset %d: %s has replaced %s", offset+1, w.Owner, store[w.Name].Value)
			}
		}
	})
	return v
}
