package doc

import (
	"sort"
	"strings"
	"sync/atomic"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// place is where a document stands in the order of a search: by the values of the
// fields, if there is a sort, and then by its id.
type place struct {
	values filter.Place
	key    string // of its item
}

// less reports whether a stands before b.
func (a *place) less(by *filter.Sort, b *place) bool {
	order := by.Compare(a.values, b.values)
	return order < 0 || order == 0 && a.key < b.key
}

// Next returns what After must be for the page that follows a document: its id, or in a
// sorted search the fields that are sorted by, followed by the id. So the next page
// begins at the same place even if the document has changed or is gone.
func (q *Query) Next(item *state.Item) string {
	_, id, _ := record.SplitDocumentKey(item.Key())
	if q.Sort == nil {
		return id
	}
	return string(q.Sort.AppendKey(nil, item.Value())) + id
}

// after returns the place after which the page begins; nil = at the start. prefix is
// that of the collection's keys.
func (q *Query) after(prefix string) (*place, error) {
	switch {
	case q.After == "":
		return nil, nil
	case q.Sort == nil:
		return &place{key: prefix + q.After}, nil
	}
	d := jsontext.NewDecoder(strings.NewReader(q.After))
	if fields, err := d.ReadValue(); err != nil || fields.Kind() != '{' {
		return nil, fault.New(fault.InvalidArgument, "after must be the next of the page before, with the same sort")
	}
	end := d.InputOffset()
	return &place{values: q.Sort.PlaceOf(q.After[:end]), key: prefix + q.After[end:]}, nil
}

// order is the rows of a segment in an order.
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
		places = make([]place, len(s.rows))
		values filter.Place
	)
	for i := range s.rows {
		start := len(values)
		values = by.AppendPlace(values, s.rows[i].item.Value())
		rows[i], places[i] = uint16(i), place{values: values[start:len(values):len(values)], key: s.rows[i].item.Key()}
	}
	sort.Slice(rows, func(i, j int) bool { return places[rows[i]].less(by, &places[rows[j]]) })
	return rows
}
