package doc

import (
	"encoding/json/jsontext"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// position is the sort key of a document in a search: the values of the sort fields, if
// any, and then its id.
type position struct {
	values filter.Place
	id     string
}

// less reports whether a sorts before b.
func (a *position) less(by *filter.Sort, b *position) bool {
	order := by.Compare(a.values, b.values)
	return order < 0 || order == 0 && a.id < b.id
}

// Next returns the value of After for the page that follows item. The value is the item's id, preceded by
// its sort fields if the query is sorted. So the next page begins at the same position even if the document
// is changed or deleted.
func (q *Query) Next(item *state.Item) string {
	id := idOf(item)
	if q.Sort == nil {
		return id
	}
	return string(q.Sort.AppendKey(nil, id, item.Value())) + id
}

// splitAfter returns the parts of q.After: the sort fields, if there is a sort, and the id.
func (q *Query) splitAfter() (fields, id string, err error) {
	if q.After == "" || q.Sort == nil {
		return "", q.After, nil
	}
	d := jsontext.NewDecoder(strings.NewReader(q.After))
	if fields, err := d.ReadValue(); err != nil || fields.Kind() != '{' {
		return "", "", fault.New(fault.InvalidArgument,
			`after must be the "next" value of the previous page, with the same sort`)
	}
	return q.After[:d.InputOffset()], q.After[d.InputOffset():], nil
}

// page collects one page of results. It keeps the documents that sort first, at most page.limit of them.
type page struct {
	by      *filter.Sort
	after   *position // the position after which the page begins, or nil for the first page
	limit   int
	entries []entry
	cutoff  *position // once the page is full, only documents that sort before cutoff can enter; nil until then

	values filter.Place // a buffer that the position method reuses
}

type entry struct {
	item  *state.Item
	score float64
	position
}

// position returns the position of an item. It is valid until the next call.
func (p *page) position(item *state.Item) position {
	id := idOf(item)
	p.values = p.by.AppendPlace(p.values[:0], id, item.Value())
	return position{values: p.values, id: id}
}

// add adds item unless it sorts outside the page. score is the item's relevance in a ranked search.
func (p *page) add(item *state.Item, score float64) {
	at := p.position(item)
	p.by.SetScore(at.values, score)
	if !p.admits(&at) {
		return
	}
	at.values = slices.Clone(at.values)
	p.entries = append(p.entries, entry{item, score, at})
	if len(p.entries) >= 2*p.limit {
		p.trim()
	}
}

// admits reports whether a document at the given position can belong to the page. The position must sort
// after p.after and before p.cutoff.
func (p *page) admits(at *position) bool {
	return (p.after == nil || p.after.less(p.by, at)) && (p.cutoff == nil || at.less(p.by, p.cutoff))
}

// trim sorts the entries and keeps the first p.limit of them.
func (p *page) trim() {
	slices.SortFunc(p.entries, func(a, b entry) int {
		if a.less(p.by, &b.position) {
			return -1
		}
		return 1
	})
	if len(p.entries) >= p.limit {
		p.entries = p.entries[:p.limit]
		cutoff := p.entries[p.limit-1].position
		p.cutoff = &cutoff
	}
}

// items returns the documents of the page, in order.
func (p *page) items() []*state.Item {
	p.trim()
	items := make([]*state.Item, len(p.entries))
	for i := range p.entries {
		items[i] = p.entries[i].item
	}
	return items
}
