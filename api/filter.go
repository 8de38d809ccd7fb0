package api

import (
	"bytes"
	"cmp"
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// compactFilter is a filter in compact JSON. It is nil if the filter is missing or null.
type compactFilter []byte

// filterMembers holds the JSON field "filter" and its synonym "filters". If a request sets both fields, their
// values must be equal.
type filterMembers struct {
	Filter  *compactFilter `json:"filter"`
	Filters *compactFilter `json:"filters"`
}

// members returns a filterMembers whose two fields both decode into f.
func (f *compactFilter) members() filterMembers { return filterMembers{f, f} }

// UnmarshalJSON implements json.Unmarshaler.
func (f *compactFilter) UnmarshalJSON(v []byte) error {
	if wire.IsNull(v) {
		return nil
	}
	if depth, excessive := wire.ExcessiveDepth(v); excessive {
		return wire.Unprocessable("filters are nested %d deep, at most %d is allowed", depth, wire.MaxDepth)
	}
	if v[0] != '{' {
		return fault.New(fault.InvalidArgument, "filter must be an object, not %s", wire.Clip(v))
	}
	decoded := wire.Compact(v)
	if *f != nil && !bytes.Equal(*f, decoded) {
		return fault.New(fault.InvalidArgument, "the filter is given twice with different values")
	}
	*f = decoded
	return nil
}

// parse returns the filter, or nil if there is none.
func (f compactFilter) parse(name string, l *limits, counted *quota) (*filter.Filter, error) {
	if f == nil {
		return nil, nil
	}
	if err := l.json.CheckSize(name, f); err != nil {
		return nil, err
	}
	parsed, err := parseCounted(counted, func() (*filter.Filter, error) { return filter.Parse(f) })
	if parsed.HasNow() {
		return nil, errNow
	}
	return parsed, err
}

var errNow = fault.New(fault.InvalidArgument,
	"$now works only in an update: compare with a number of milliseconds here")

// parseMatching parses and validates a log record that updates or deletes the items matching a filter. The
// second argument must be that record's filter.
func parseMatching(op record.Record, where compactFilter, l *limits, counted *quota) (*plan.Query, error) {
	if err := cmp.Or(wire.Require("filter", where), l.json.CheckSize("filter", where)); err != nil {
		return nil, err
	}
	q, err := parseCounted(counted, func() (*plan.Query, error) { return plan.Parse(op) })
	if err != nil {
		return nil, err
	}
	advice := "to delete everything, delete the collection"
	if q.Update != nil {
		advice = `to update any document, use {"$id":{"$exists":true}}`
	}
	switch {
	case q.Update == nil && q.Filter.HasNow():
		return nil, errNow
	case string(where) == "{}":
		return nil, fault.New(fault.InvalidArgument, "filter is empty; %s", advice)
	case q.Filter.HasEmpty():
		return nil, fault.New(fault.InvalidArgument,
			"filter has an empty object in $and, $or or $not, which matches everything; %s", advice)
	}
	return q, nil
}

// parseDelete parses a delete of the documents or points that match a filter.
func parseDelete(model record.Model, d *record.DocDelete, sender bearer, l *limits, counted *quota) (*plan.Query, error) {
	var op record.Record = d
	if model == record.Vectors {
		op = (*record.VectorDeleteMatching)(d)
	}
	q, err := parseMatching(op, d.Filter, l, counted)
	if err != nil {
		return nil, err
	}
	return sender.narrow(q, record.Delete)
}

// readMatching reads a request to delete the documents or points that match a filter.
func readMatching(r *request, model record.Model, l *limits) (*plan.Query, error) {
	var where compactFilter
	if err := r.decodeJSON(new(where.members())); err != nil {
		return nil, err
	}
	d := &record.DocDelete{Collection: []byte(r.collection), Filter: where}
	return parseDelete(model, d, r.bearer, l, r.newQuota())
}

// decodeTxMatching decodes a transaction operation that deletes by filter. It rejects unknown fields,
// because ignoring a misspelled field could delete more than was meant.
func decodeTxMatching(in txInput, model record.Model, l *limits, deletes prometheus.Counter) (operation, error) {
	collection, err := in.collection(l)
	if err != nil {
		return operation{}, err
	}
	var where compactFilter
	if err := in.decodeStrict(&struct {
		txCollection
		filterMembers
	}{filterMembers: where.members()}); err != nil {
		return operation{}, err
	}
	q, err := parseDelete(model, &record.DocDelete{Collection: collection, Filter: where, All: true}, in.bearer, l, in.quota)
	if err != nil {
		return operation{}, err
	}
	result := func(_ context.Context, res *record.Result) (any, error) { return countDeleted(res, deletes), nil }
	return operation{record: q, resource: resourceOf(q), result: result}, nil
}

// resourceOf returns the access.Resource for the collection in which q updates or deletes items.
func resourceOf(q *plan.Query) access.Resource {
	if q.Collection.Model == record.Vectors {
		return access.Vectors(q.Collection.Collection)
	}
	return access.Documents(q.Collection.Collection)
}

type deleteManyResult struct {
	Deleted uint64 `json:"deleted"`
	More    bool   `json:"more,omitzero"`
}

// countDeleted adds the number of deleted documents or points to the deletes counter, and returns the
// response body.
func countDeleted(res *record.Result, deletes prometheus.Counter) *deleteManyResult {
	deletes.Add(float64(res.Count))
	return &deleteManyResult{res.Count, res.More}
}
