package api

import (
	"encoding/json/jsontext"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	textsearch "github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// maxSearchOffset is the maximum number of hits that a search may skip.
const maxSearchOffset = 10_000

// textMembers holds the JSON fields that describe a full-text query. Document and vector searches share
// them.
type textMembers struct {
	Text     wire.OptionalText `json:"text"`
	Language wire.OptionalText `json:"language"`
	In       weightsMember     `json:"in"`
	Prefix   wire.OptionalBool `json:"prefix"`
	Match    matchMember       `json:"match"`
	Syntax   syntaxMember      `json:"syntax"`
}

func (m *textMembers) parse(counted *quota) (*textsearch.Query, error) {
	options := textsearch.Options{
		Language: string(m.Language), Weights: m.In, Prefix: bool(m.Prefix), All: m.Match.all, Plain: m.Syntax.plain,
	}
	return parseCounted(counted, func() (*textsearch.Query, error) { return textsearch.Parse(string(m.Text), options) })
}

// syntaxMember decodes the "syntax" field, which says whether the search text is plain or may contain
// operators.
type syntaxMember struct{ plain bool }

// UnmarshalJSON implements json.Unmarshaler.
func (m *syntaxMember) UnmarshalJSON(v []byte) error {
	m.plain = v[0] == '"' && string(wire.Unquote(v)) == "plain"
	if !m.plain && !wire.IsNull(v) {
		return fault.New(fault.InvalidArgument, `syntax must be "plain" or omitted, not %s`, wire.Clip(v))
	}
	return nil
}

// matchMember decodes the "match" field, which says whether any word or all words of the search text must
// match.
type matchMember struct{ all bool }

// UnmarshalJSON implements json.Unmarshaler.
func (m *matchMember) UnmarshalJSON(v []byte) error {
	var name wire.OptionalText
	if err := name.UnmarshalJSON(v); err != nil || name == nil {
		return err
	}
	m.all = string(name) == "all"
	if !m.all && string(name) != "any" {
		return fault.New(fault.InvalidArgument, `match is %.60q, but must be "any" or "all"`, name)
	}
	return nil
}

// searchSortMember decodes the "sort" field of a search. A nil sort orders the hits by score.
type searchSortMember struct{ sort *filter.Sort }

// UnmarshalJSON implements json.Unmarshaler.
func (m *searchSortMember) UnmarshalJSON(v []byte) error {
	if wire.IsNull(v) {
		return nil
	}
	names, err := wire.DecodeStrings(v)
	if err == nil && !slices.Equal(names, []string{filter.ByScore}) {
		m.sort, err = filter.ParseSearchSort(names)
	}
	return err
}

// weightsMember decodes the "in" field, which maps field paths to weights. It is nil if the field is
// missing or null.
type weightsMember map[string]float64

// UnmarshalJSON implements json.Unmarshaler.
func (m *weightsMember) UnmarshalJSON(v []byte) error {
	if wire.IsNull(v) {
		return nil
	}
	const want = `an object of fields and weights, such as {"title":3,"body":1}`
	if v[0] != '{' {
		return wire.MustBe(want, v)
	}
	*m = weightsMember{}
	for path, weight := range wire.Members(v) {
		if weight.Kind() != '0' {
			return wire.MustBe(want, v)
		}
		if len(*m) == wire.MaxPaths {
			return wire.ErrTooManyPaths
		}
		// A number that is out of range becomes infinity, which is rejected later.
		(*m)[string(path)], _ = strconv.ParseFloat(string(weight), 64)
	}
	return nil
}

// facetsMember decodes the "facets" field, a list of field paths. It is nil if the field is missing or
// null.
type facetsMember []string

// UnmarshalJSON implements json.Unmarshaler.
func (m *facetsMember) UnmarshalJSON(v []byte) error {
	if err := (*wire.Strings)(m).UnmarshalJSON(v); err != nil || *m == nil {
		return err
	}
	return textsearch.CheckFacets(*m)
}

type docSearchBody struct {
	textMembers
	filterMembers
	Sort      searchSortMember  `json:"sort"`
	Fields    fieldsMember      `json:"fields"`
	Limit     wire.OptionalUint `json:"limit"`
	Offset    wire.OptionalUint `json:"offset"`
	Facets    facetsMember      `json:"facets"`
	Highlight wire.OptionalBool `json:"highlight"`
}

func (h *docHandlers) search(w *response, r *request) error {
	body, err := r.readJSON()
	if err != nil {
		return err
	}
	q, fields, err := decodeDocSearch(body, r.names.ignored, h.limits, r.newQuota())
	if err != nil {
		return err
	}
	results, offset, err := h.store.Search(r.deadline(), r.collection, q, r.level)
	if err != nil {
		return err
	}
	return w.replyChunked(offset, newDocHits(results, fields, q.Facets != nil))
}

// decodeDocSearch decodes v, the body of a document search. The "ignored" argument holds the names of the
// request's unknown parameters and fields.
func decodeDocSearch(
	v jsontext.Value, ignored []string, l *limits, counted *quota,
) (q *doc.Search, fields *filter.Fields, err error) {
	var where compactFilter
	body := docSearchBody{filterMembers: where.members()}
	if err := wire.DecodeObject(v, "the body", &body); err != nil {
		return nil, nil, err
	}
	// If a request lacks "text" but has an unknown field or parameter, its sender has probably misnamed "text",
	// for example as "q" or "query". Reject the request, because a search without text would match all
	// documents.
	if body.Text == nil && len(ignored) > 0 {
		return nil, nil, fault.New(fault.InvalidArgument,
			`%q is unknown; the words to search for belong in the member "text"`, ignored[0])
	}
	if body.Offset.Value > maxSearchOffset {
		return nil, nil, fault.New(fault.InvalidArgument,
			"offset is %d, but must be at most %d; narrow the search with a filter", body.Offset.Value, maxSearchOffset)
	}
	q = &doc.Search{
		Sort: body.Sort.sort, Offset: int(body.Offset.Value), Facets: body.Facets, Highlight: bool(body.Highlight),
	}
	if q.Limit, err = pageSize(body.Limit, l); err != nil {
		return nil, nil, err
	}
	if q.Text, err = body.textMembers.parse(counted); err != nil {
		return nil, nil, err
	}
	q.Filter, err = where.parse("filter", l, counted)
	return q, body.Fields.fields, err
}

type docHits struct {
	Hits   []docHit                `json:"hits"`
	Count  int                     `json:"count"`
	Facets map[string][]facetValue `json:"facets,omitzero"`
}

type docHit struct {
	ID         string                        `json:"id"`
	Score      float64                       `json:"score"`
	Doc        projection                    `json:"doc"`
	Revision   uint64                        `json:"revision"`
	ExpiresAt  uint64                        `json:"expires_at_ms,omitzero"`
	Highlights map[string][]textsearch.Range `json:"highlights,omitzero"`
}

type facetValue struct {
	Value wire.Raw `json:"value"`
	Count int      `json:"count"`
}

func newDocHits(results *doc.Results, fields *filter.Fields, withFacets bool) *docHits {
	out := &docHits{Hits: make([]docHit, len(results.Hits)), Count: results.Count}
	for i, hit := range results.Hits {
		found := newFoundDoc(hit.Item, fields)
		out.Hits[i] = docHit{found.ID, hit.Score, found.Doc, found.Revision, found.ExpiresAt, hit.Highlights}
	}
	if withFacets {
		out.Facets = map[string][]facetValue{}
	}
	for path, values := range results.Facets {
		out.Facets[path] = make([]facetValue, len(values))
		for i, v := range values {
			out.Facets[path][i] = facetValue{wire.Raw(v.Value), v.Count}
		}
	}
	return out
}
