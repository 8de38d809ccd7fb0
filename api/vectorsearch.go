package api

import (
	"encoding/json/jsontext"
	"math"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const (
	maxEf      = 1 << 16 // the maximum value of a search's "ef" field
	maxGroupBy = 1 << 10 // the maximum length in bytes of the path in "group_by"
	// maxBatchValues limits the total number of vector components that a batch of searches returns, because
	// vectors that are read from disk stay in memory until the response is sent.
	maxBatchValues = 1 << 24
)

// searchHandlers serves vector searches.
type searchHandlers struct {
	store   *node.Vectors
	limits  *limits
	ops     prometheus.Counter
	seconds prometheus.Observer
}

func (h *searchHandlers) search(w *response, r *request) error {
	h.ops.Inc()
	body, err := r.readVectors("", h.limits.vectorDim)
	if err != nil {
		return err
	}
	s, err := decodeSearch(body, "the body", &r.vectors)
	if err != nil {
		return err
	}
	q, err := s.query(h.limits, r.newQuota())
	if err != nil {
		return err
	}
	start := time.Now()
	hits, offset, err := h.store.Search(r.deadline(), r.collection, q, r.level)
	if err != nil {
		return err
	}
	h.seconds.Observe(time.Since(start).Seconds())
	return w.replyChunked(offset, s.result(hits))
}

// searchBatch runs several searches on one consistent view of the collection.
func (h *searchHandlers) searchBatch(w *response, r *request) error {
	body, err := r.readVectors("searches", h.limits.vectorDim)
	if err != nil {
		return err
	}
	searches, err := decodeVectorBatch(body, "searches", h.limits, func(v jsontext.Value) (search, error) {
		return decodeSearch(v, "a search", &r.vectors)
	})
	if err != nil {
		return err
	}
	queries, err := batchQueries(searches, wire.Lookup(body, "include_vector"), h.limits, r.newQuota())
	if err != nil {
		return err
	}
	h.ops.Add(float64(len(queries)))
	found, offset, err := h.store.SearchBatch(r.deadline(), r.collection, queries, r.level)
	if err != nil {
		return err
	}
	results := make([]*searchResult, len(found))
	for i, hits := range found {
		results[i] = searches[i].result(hits)
	}
	return w.replyChunked(offset, &resultList[*searchResult]{results})
}

// batchQueries validates the searches of a batch and converts them to queries. includeVector is the batch's
// top-level "include_vector" field, or nil if it is absent.
func batchQueries(searches []search, includeVector jsontext.Value, l *limits, counted *quota) ([]*vector.Query, error) {
	queries, values := make([]*vector.Query, len(searches)), 0
	for i := range searches {
		if includeVector != nil {
			if err := searches[i].decodeMember([]byte("include_vector"), includeVector, nil); err != nil {
				return nil, err
			}
		}
		q, err := searches[i].query(l, counted)
		if err != nil {
			return nil, fault.InOperation(err, i)
		}
		queries[i] = q
		if q.WithVectors {
			values += q.K * len(q.Vector)
		}
	}
	if values > maxBatchValues {
		return nil, fault.New(fault.InvalidArgument,
			"with include_vector, the hits of a batch may have at most %d values, but these would have %d: "+
				"send fewer searches", maxBatchValues, values)
	}
	return queries, nil
}

// search is a vector search as decoded from a request.
type search struct {
	refusal
	vector             vectorMember
	filter             compactFilter
	text               textMembers
	groupBy            wire.OptionalText
	k, ef, groupLimit  wire.OptionalUint
	minScore           *float64
	textWeight         *float64
	includeMeta, exact wire.OptionalBool
	includeVector      wire.OptionalBool
	hasFilters         bool // whether the filter was given under the name "filters"
}

func searchShape() *wire.Shape {
	options := wire.NewShape("filter", "filters", "include_meta", "include_vector")
	return wire.NewShape(
		"vector", "vector_b64", "k", "filters", "filter", "text", "language", "in", "prefix", "match", "min_score",
		"include_meta", "include_vector", "exact", "ef", "group_by", "group_limit", "options", "syntax", "text_weight",
	).With("options", options)
}

func decodeSearch(object jsontext.Value, what string, vectors *vectors) (s search, err error) {
	if err := wire.CheckObject(object, what); err != nil {
		return s, err
	}
	for name, v := range wire.Members(object) {
		if err := s.postpone(s.decodeMember(name, v, vectors)); err != nil {
			return s, err
		}
	}
	switch {
	case !s.vector.present:
		return s, wire.ErrMissing("vector")
	case !s.k.Set:
		return s, wire.ErrMissing("k")
	}
	return s, nil
}

func (s *search) decodeMember(name []byte, v jsontext.Value, vectors *vectors) (err error) {
	if wire.IsNull(v) {
		return nil
	}
	switch string(name) {
	case "vector", "vector_b64":
		err = s.vector.decode(name, v, vectors)
	case "k":
		err = s.k.UnmarshalJSON(v)
	case "filter", "filters":
		s.hasFilters = s.hasFilters || string(name) == "filters"
		err = s.filter.UnmarshalJSON(v)
	case "text_weight":
		s.textWeight, err = decodeTextWeight(v)
	case "min_score":
		s.minScore, err = decodeMinScore(v)
	case "include_meta":
		err = decodeInclude(&s.includeMeta, v)
	case "include_vector":
		err = decodeInclude(&s.includeVector, v)
	case "exact":
		err = s.exact.UnmarshalJSON(v)
	case "ef":
		err = s.ef.UnmarshalJSON(v)
	case "group_by":
		err = s.groupBy.UnmarshalJSON(v)
	case "group_limit":
		err = s.groupLimit.UnmarshalJSON(v)
	case "options":
		err = s.decodeOptions(v)
	default:
		err = s.text.decodeMember(name, v)
	}
	return wire.NameError(err, name)
}

// decodeMember decodes v into m if name is one of the full-text fields of a search. It ignores other names.
func (m *textMembers) decodeMember(name []byte, v jsontext.Value) (err error) {
	switch string(name) {
	case "text":
		if m.Text.UnmarshalJSON(v) != nil {
			err = fault.New(fault.InvalidArgument, "a text to search for must be a string")
		}
	case "language":
		err = m.Language.UnmarshalJSON(v)
	case "in":
		err = m.In.UnmarshalJSON(v)
	case "prefix":
		err = m.Prefix.UnmarshalJSON(v)
	case "match":
		err = m.Match.UnmarshalJSON(v)
	case "syntax":
		err = m.Syntax.UnmarshalJSON(v)
	}
	return err
}

// decodeOptions decodes the "options" object, in which RustKissVDB clients send some of the search fields.
func (s *search) decodeOptions(options jsontext.Value) error {
	if err := wire.CheckObject(options, "options"); err != nil {
		return err
	}
	for name, v := range wire.Members(options) {
		switch string(name) {
		case "filter", "filters", "include_meta", "include_vector":
			if err := s.decodeMember(name, v, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// decodeInclude decodes a flag that may appear in several places of a request. *include becomes true if any
// occurrence is true.
func decodeInclude(include *wire.OptionalBool, v jsontext.Value) error {
	var here wire.OptionalBool
	err := here.UnmarshalJSON(v)
	*include = *include || here
	return err
}

func decodeMinScore(v jsontext.Value) (*float64, error) {
	if v.Kind() != '0' {
		return nil, wire.MustBe("a number", v)
	}
	f, err := strconv.ParseFloat(string(v), 64)
	if err != nil {
		return nil, fault.New(fault.InvalidArgument, "min_score is out of range: %s", wire.Clip(v))
	}
	return &f, nil
}

// textWeightMember is the member text_weight of a body. Its weight is nil if the member is missing or null.
type textWeightMember struct{ weight *float64 }

// UnmarshalJSON implements json.Unmarshaler.
func (m *textWeightMember) UnmarshalJSON(v []byte) (err error) {
	if !wire.IsNull(v) {
		m.weight, err = decodeTextWeight(v)
	}
	return err
}

func decodeTextWeight(v jsontext.Value) (*float64, error) {
	weight, err := strconv.ParseFloat(string(v), 64)
	if err != nil || weight < 0 || weight > 1 {
		return nil, fault.New(fault.InvalidArgument, "text_weight must be a number from 0 to 1, not %s", wire.Clip(v))
	}
	return &weight, nil
}

// query validates the search and converts it to a vector.Query.
func (s *search) query(l *limits, counted *quota) (*vector.Query, error) {
	switch k := s.k.Value; {
	case k == 0 || k > uint64(l.k):
		return nil, fault.New(fault.InvalidArgument, "invalid k: %d, it must be from 1 to %d (MAX_K)", k, l.k)
	case s.refused != nil:
		return nil, s.refused
	case s.ef.Set && (s.ef.Value == 0 || s.ef.Value > maxEf):
		return nil, fault.New(fault.InvalidArgument, "invalid ef: %d, it must be from 1 to %d", s.ef.Value, maxEf)
	case s.groupLimit.Set && s.groupLimit.Value == 0:
		return nil, fault.New(fault.InvalidArgument, "invalid group_limit: it must be at least 1")
	case s.groupBy != nil && len(s.groupBy) == 0:
		return nil, fault.New(fault.InvalidArgument, "group_by is empty")
	}
	err := wire.Limit{Max: maxGroupBy}.CheckLength("group_by", len(s.groupBy))
	if err != nil {
		return nil, err
	}
	q := &vector.Query{
		Vector:      record.DecodeVector(nil, s.vector.values),
		K:           int(s.k.Value),
		Exact:       bool(s.exact),
		Ef:          int(s.ef.Value),
		MinScore:    s.minScore,
		TextWeight:  s.textWeight,
		GroupBy:     string(s.groupBy),
		GroupLimit:  1,
		WithVectors: bool(s.includeVector),
	}
	if s.groupLimit.Set {
		q.GroupLimit = int(min(s.groupLimit.Value, math.MaxInt32))
	}
	if s.text.Text != nil || s.text.Language != nil || s.text.In != nil {
		if q.Text, err = s.text.parse(counted); err != nil {
			return nil, err
		}
	}
	// An empty "filter" selects all points, as in a find. An empty "filters" selects only the points whose metadata
	// is an object, as in RustKissVDB.
	if string(s.filter) == "{}" && !s.hasFilters {
		return q, nil
	}
	q.Filter, err = s.filter.parse("filters", l, counted)
	return q, err
}

type searchResult struct {
	Hits []hit `json:"hits"`
}

type hit struct {
	ID          string     `json:"id"`
	Score       score      `json:"score"`
	VectorScore *score     `json:"vector_score,omitzero"`
	TextScore   *float64   `json:"text_score,omitzero"`
	Meta        wire.Raw   `json:"meta"`
	Vector      floatArray `json:"vector,omitzero"`
}

func (s *search) result(hits []vector.Hit) *searchResult {
	result := &searchResult{make([]hit, len(hits))}
	for i, h := range hits {
		result.Hits[i] = hit{
			ID: h.ID, Score: score(h.Score), Vector: h.Vector,
			VectorScore: (*score)(h.Parts.Vector), TextScore: h.Parts.Text,
		}
		if s.includeMeta {
			result.Hits[i].Meta = wire.Raw(h.Meta)
		}
	}
	return result
}

// score is a search score. It is encoded as the shortest number that parses back to the same value.
//
// A score is an exact float32 value unless it is above 1e38 or below 1e-37. Such extreme scores are formatted
// as float64 by strconv. strconv pads one-digit exponents, as in 1e-07, but that does not matter here, because
// the exponent of an extreme score has at least two digits.
type score float64

// MarshalJSONTo implements json.MarshalerTo.
func (s score) MarshalJSONTo(enc *jsontext.Encoder) error {
	if f := float32(s); score(f) == s {
		return enc.WriteValue(record.AppendFloat32(enc.AvailableBuffer(), f))
	}
	return enc.WriteValue(strconv.AppendFloat(enc.AvailableBuffer(), float64(s), 'e', -1, 64))
}
