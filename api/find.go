package api

import (
	"encoding/json/jsontext"
	"slices"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const defaultFindLimit = 20

type findBody struct {
	filterMembers
	Sort   sortMember        `json:"sort"`
	Limit  wire.OptionalUint `json:"limit"`
	After  wire.OptionalText `json:"after"`
	Fields fieldsMember      `json:"fields"`
	Count  wire.OptionalBool `json:"count"`
}

type sortMember struct {
	byFields *filter.Sort
	// byScore requests sorting by score. That sort order can only be built once the filter has been parsed.
	byScore bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *sortMember) UnmarshalJSON(v []byte) error {
	if wire.IsNull(v) {
		return nil
	}
	names, err := wire.DecodeStrings(v)
	m.byScore = slices.Equal(names, []string{filter.ByScore})
	if err == nil && !m.byScore {
		m.byFields, err = filter.ParseSort(names)
	}
	return err
}

type fieldsMember struct{ fields *filter.Fields }

// UnmarshalJSON implements json.Unmarshaler.
func (m *fieldsMember) UnmarshalJSON(v []byte) error {
	if wire.IsNull(v) {
		return nil
	}
	names, err := wire.DecodeStrings(v)
	if err == nil {
		m.fields, err = filter.ParseFields(names)
	}
	return err
}

// find is a validated request to find documents.
type find struct {
	query  doc.Query
	fields *filter.Fields // Nil selects whole documents.
	count  bool
}

func decodeFind(v jsontext.Value, l *limits, counted *quota) (*find, error) {
	var where compactFilter
	body := findBody{filterMembers: where.members()}
	if err := wire.DecodeObject(v, "the body", &body); err != nil {
		return nil, err
	}
	limit, err := pageSize(body.Limit, l)
	if err != nil {
		return nil, err
	}
	if body.Sort == (sortMember{}) { // Without a sort order, "after" is a document id.
		if err := l.key.CheckLength("after", len(body.After)); err != nil {
			return nil, err
		}
	}
	q := doc.Query{Sort: body.Sort.byFields, After: string(body.After), Limit: limit}
	q.Filter, err = where.parse("filter", l, counted)
	if err == nil && body.Sort.byScore {
		q.Sort, err = filter.SortByScore(q.Filter)
	}
	return &find{query: q, fields: body.Fields.fields, count: bool(body.Count)}, err
}

// pageSize returns the number of documents or points in a page: limit, or the default if limit is not set,
// capped at MAX_DOC_FIND.
func pageSize(limit wire.OptionalUint, l *limits) (int, error) {
	if !limit.Set {
		limit.Value = defaultFindLimit
	}
	if limit.Value == 0 {
		return 0, fault.New(fault.InvalidArgument, "limit must be at least 1")
	}
	return int(min(limit.Value, uint64(l.findDocs))), nil
}

type docPage struct {
	Documents []foundDoc `json:"documents"`
	Count     *int       `json:"count,omitzero"`
	Next      *string    `json:"next,omitzero"`
}

type foundDoc struct {
	ID        string     `json:"id"`
	Doc       projection `json:"doc"`
	Revision  uint64     `json:"revision"`
	ExpiresAt uint64     `json:"expires_at_ms,omitzero"`
}

func newFoundDoc(item *state.Item, fields *filter.Fields) foundDoc {
	_, id, _ := record.SplitDocumentKey(item.Key())
	return foundDoc{id, projection{item.Value(), fields}, item.Revision, item.ExpiresAt}
}

// page builds the response to f from the documents that were found.
func (f *find) page(found *node.Found) *docPage {
	page := &docPage{Documents: make([]foundDoc, len(found.Items))}
	for i, item := range found.Items {
		page.Documents[i] = newFoundDoc(item, f.fields)
	}
	if f.count {
		page.Count = &found.Count
	}
	if found.More {
		page.Next = new(f.query.Next(found.Items[len(found.Items)-1]))
	}
	return page
}

// projection encodes the selected fields of a document. It selects them during encoding, so that a page of
// results is not held in memory twice.
type projection struct {
	doc    string
	fields *filter.Fields // Nil selects all fields.
}

// MarshalJSONTo implements json.MarshalerTo.
func (p *projection) MarshalJSONTo(enc *jsontext.Encoder) error {
	if p.fields == nil {
		return wire.Raw(p.doc).MarshalJSONTo(enc)
	}
	return enc.WriteValue(p.fields.Append(enc.AvailableBuffer(), p.doc))
}
