package api

import (
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	maxEf      = 1 << 16 // limit of ef
	maxGroupBy = 1 << 10 // size limit of the path in group_by
)

func (s *Server) search(rw *response, r *http.Request) error {
	s.metrics.vectorOps.Inc()
	collection, err := s.collection(rw, r)
	if err != nil {
		return err
	}
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readVectors(r, inPoint)
	if err != nil {
		return err
	}
	ask, err := s.decodeSearch(&rw.vectors, body, "the body")
	if err != nil {
		return err
	}
	q, err := s.newQuery(&ask)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	start := time.Now()
	hits, offset, err := s.node.Vectors.Search(ctx, collection, q, level)
	if err != nil {
		return err
	}
	s.metrics.searchSeconds.Observe(time.Since(start).Seconds())
	rw.setOffset(offset)
	rw.out = rw.out[:0]
	if err := rw.writeHits(hits, ask.includeMeta); err != nil {
		return err
	}
	return rw.finishJSON()
}

// searchBatch answers several searches at the same offset.
func (s *Server) searchBatch(rw *response, r *http.Request) error {
	collection, err := s.collection(rw, r)
	if err != nil {
		return err
	}
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readVectors(r, inSearches)
	if err != nil {
		return err
	}
	asks, err := decodeBatch(s, body, "searches", func(raw value) (search, error) {
		return s.decodeSearch(&rw.vectors, raw.raw, "a search")
	})
	if err != nil {
		return err
	}
	queries := make([]*vector.Query, len(asks))
	for i := range asks {
		if queries[i], err = s.newQuery(&asks[i]); err != nil {
			return fault.InOperation(err, i)
		}
	}
	s.metrics.vectorOps.Add(float64(len(queries)))
	ctx, cancel := s.deadline(r)
	defer cancel()
	found, offset, err := s.node.Vectors.SearchBatch(ctx, collection, queries, level)
	if err != nil {
		return err
	}
	rw.setOffset(offset)
	rw.out = append(rw.out[:0], `{"results":[`...)
	for i, hits := range found {
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		if err := rw.writeHits(hits, asks[i].includeMeta); err != nil {
			return err
		}
	}
	rw.out = append(rw.out, `]}`...)
	return rw.finishJSON()
}

// writeHits writes the results of a search.
func (rw *response) writeHits(hits []vector.Hit, includeMeta bool) error {
	rw.out = append(rw.out, `{"hits":[`...)
	for i := range hits {
		h := &hits[i]
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		rw.out = appendString(append(rw.out, `{"id":`...), h.ID)
		rw.out = appendScore(append(rw.out, `,"score":`...), h.Score)
		meta := ""
		if includeMeta {
			meta = h.Meta
		}
		rw.out = append(appendMeta(rw.out, meta), '}')
		if err := rw.writeLong(); err != nil {
			return err
		}
	}
	rw.out = append(rw.out, `]}`...)
	return nil
}

// appendScore appends the shortest number that reads back as the same value. Only a
// score that is not a float32 needs the digits of a float64. It is above 1e38 or below
// 1e-37, so its exponent has two digits in either format.
func appendScore(dst []byte, score float64) []byte {
	if f := float32(score); float64(f) == score {
		return record.AppendFloat32(dst, f)
	}
	return strconv.AppendFloat(dst, score, 'e', -1, 64)
}

// search is the body of a search.
type search struct {
	refusal
	vector      vectorInput
	filters     []byte // compact; empty = none
	text        []byte // a JSON string; empty = none
	groupBy     []byte // nil = none
	k           record.Optional
	ef          record.Optional
	groupLimit  record.Optional
	minScore    *float64
	includeMeta bool
	exact       bool
}

// decodeSearch decodes a search.
func (s *Server) decodeSearch(vectors *vectors, raw []byte, what string) (search, error) {
	obj, err := object(raw, what)
	if err != nil {
		return search{}, err
	}
	var ask search
	for obj.next() {
		name := obj.member()
		v := obj.value()
		switch string(name) {
		case "vector", "vector_b64":
			err = ask.vector.decode(vectors, name, v, s.cfg.MaxVectorDim)
		case "options":
			err = ask.decodeOptions(v)
		default:
			err = ask.decodeOption(name, v)
		}
		if err = ask.keep(err); err != nil {
			return search{}, err
		}
	}
	switch {
	case !ask.vector.given:
		return search{}, unprocessable("vector is missing")
	case !ask.k.Set:
		return search{}, unprocessable("k is missing")
	}
	return ask, nil
}

// decodeOptions decodes the member options, in which clients of RustKissVDB send some members
// of a search.
func (ask *search) decodeOptions(options value) error {
	if options.isNull() {
		return nil
	}
	obj, err := object(options.raw, "options")
	for err == nil && obj.next() {
		name := obj.member()
		switch v := obj.value(); string(name) {
		case "filter", "filters", "include_meta":
			err = ask.decodeOption(name, v)
		}
	}
	return err
}

// decodeOption decodes an optional member.
func (ask *search) decodeOption(name []byte, v value) (err error) {
	switch string(name) {
	case "k":
		ask.k, err = v.optionalUint("k")
	case "ef":
		ask.ef, err = v.optionalUint("ef")
	case "min_score":
		ask.minScore, err = v.optionalFloat("min_score")
	case "group_limit":
		ask.groupLimit, err = v.optionalUint("group_limit")
	case "filters", "filter":
		err = decodeFilter(&ask.filters, v)
	case "include_meta":
		var include bool
		include, err = v.optionalBool("include_meta", false)
		ask.includeMeta = ask.includeMeta || include
	case "exact":
		ask.exact, err = v.optionalBool("exact", false)
	case "text":
		if !v.isNull() {
			ask.text = v.raw
		}
	case "group_by":
		if !v.isNull() {
			ask.groupBy, err = v.text("group_by")
		}
	}
	return err
}

// newQuery checks the values of a search.
func (s *Server) newQuery(ask *search) (*vector.Query, error) {
	switch k := ask.k.Value; {
	case k == 0 || k > uint64(s.cfg.MaxK):
		return nil, fault.New(fault.InvalidArgument, "invalid k: %d, it must be from 1 to %d (MAX_K)", k, s.cfg.MaxK)
	case ask.refused != nil:
		return nil, ask.refused
	case ask.ef.Set && (ask.ef.Value == 0 || ask.ef.Value > maxEf):
		return nil, fault.New(fault.InvalidArgument, "invalid ef: %d, it must be from 1 to %d", ask.ef.Value, maxEf)
	case ask.groupLimit.Set && ask.groupLimit.Value == 0:
		return nil, fault.New(fault.InvalidArgument, "invalid group_limit: it must be at least 1")
	case ask.groupBy != nil && len(ask.groupBy) == 0:
		return nil, fault.New(fault.InvalidArgument, "group_by is empty")
	}
	if err := checkLength("group_by", len(ask.groupBy), maxGroupBy, ""); err != nil {
		return nil, err
	}
	q := &vector.Query{
		Vector:     record.DecodeVector(nil, ask.vector.values),
		K:          int(ask.k.Value),
		Exact:      ask.exact,
		Ef:         int(ask.ef.Value),
		MinScore:   ask.minScore,
		GroupBy:    string(ask.groupBy),
		GroupLimit: 1,
	}
	if ask.groupLimit.Set {
		q.GroupLimit = int(min(ask.groupLimit.Value, math.MaxInt32))
	}
	var err error
	if ask.text != nil {
		if q.Text, err = filter.ParseText(ask.text); err != nil {
			return nil, err
		}
	}
	q.Filter, err = s.newFilter("filters", ask.filters)
	return q, err
}
