package doc

import (
	"sort"
	"strings"
	"sync/atomic"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// position is the sort key of a document in a search: the values of the sort fields, if
// any, and then its id.
type position struct {
	values filter.Place
	key    string // of its item
}

// less reports whether a sorts before b.
func (a *position) less(by *filter.Sort, b *position) bool {
	order := by.Compare(a.values, b.values)
	return order < 0 || order == 0 && a.key < b.key
}

// Next returns the After for the page that follows a document: its id, or in a sorted
// search the sort fields followed by the id. So the next page begins at the same position
// even if the document was changed or deleted.
func (q *Query) Next(item *state.Item) string {
	id := idOf(item)
	if q.Sort == nil {
		return id
	}
	return string(q.Sort.AppendKey(nil, id, item.Value())) + id
}

// after returns the position after which the page begins; nil = at the start. prefix is
// that of the collection's keys.
func (q *Query) after(prefix string) (*position, error) {
	switch {
	case q.After == "":
		return nil, nil
	case q.Sort == nil:
		return &position{key: prefix + q.After}, nil
	}
	d := jsontext.NewDecoder(strings.NewReader(q.After))
	if fields, err := d.ReadValue(); err != nil || fields.Kind() != '{' {
		return nil, fault.New(fault.InvalidArgument, "after must be the next of the page before, with the same sort")
	}
	end := d.InputOffset()
	return &position{values: q.Sort.PlaceOf(q.After[end:], q.After[:end]), key: prefix + q.After[end:]}, nil
}

// order is the row numbers of a segment in sort order.
type order = atomic.Pointer[[]uint16]

// sorted returns the rows of a full segment in an order, by id if by is nil. It returns nil
// if the cache has no room for that.
func (s *segment) sorted(by *filter.Sort) []uint16 {
	e := s.orders.Get(s.index.Cache, by.String())
	if e == nil {
		return nil
	}
	if e.Value.Load() == nil {
		e.Build(func() (bytes int64, done bool) {
			if e.Value.Load() != nil {
				return 0, true
			}
			rows := s.sort(by)
			e.Value.Store(&rows)
			return 2 * segmentRows, true
		})
	}
	if rows := e.Value.Load(); rows != nil {
		return *rows
	}
	return nil
}

func (s *segment) sort(by *filter.Sort) []uint16 {
	var (
		rows   = make([]uint16, len(s.rows))
		places = make([]position, len(s.rows))
		values filter.Place
	)
	for i := range s.rows {
		start := len(values)
		values = by.AppendPlace(values, idOf(s.rows[i].item), s.rows[i].item.Value())
		rows[i] = uint16(i)
		places[i] = position{values: values[start:len(values):len(values)], key: s.rows[i].item.Key()}
	}
	sort.Slice(rows, func(i, j int) bool { return places[rows[i]].less(by, &places[rows[j]]) })
	return rows
}
