package api

import (
	"bytes"
	"cmp"
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// compactFilter is a filter in compact JSON; nil = missing or null.
type compactFilter []byte

// filterMembers are the two names of a filter. Both may be used, with the same value.
type filterMembers struct {
	Filter  *compactFilter `json:"filter"`
	Filters *compactFilter `json:"filters"`
}

// members returns the members that decode into f.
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
func (f compactFilter) parse(name string, l *limits) (*filter.Filter, error) {
	if f == nil {
		return nil, nil
	}
	if err := l.json.CheckSize(name, f); err != nil {
		return nil, err
	}
	parsed, err := filter.Parse(f)
	if parsed.HasNow() {
		return nil, errNow
	}
	return parsed, err
}

var errNow = fault.New(fault.InvalidArgument,
	"$now works only in an update: compare with a number of milliseconds here")

// checkSelective returns an error unless f is a filter that may be used to delete.
func (f compactFilter) checkSelective(l *limits) error {
	if f == nil {
		return wire.ErrMissing("filter")
	}
	parsed, err := f.parse("filter", l)
	if err != nil {
		return err
	}
	return refuseEmpty(f, parsed, "to delete everything, delete the collection")
}

// refuseEmpty returns an error if the filter of a write matches everything by mistake.
func refuseEmpty(f compactFilter, parsed *filter.Filter, advice string) error {
	switch {
	case string(f) == "{}":
		return fault.New(fault.InvalidArgument, "filter is empty; %s", advice)
	case parsed.HasEmpty():
		return fault.New(fault.InvalidArgument,
			"filter has an empty object in $and, $or or $not, which matches everything; %s", advice)
	}
	return nil
}

// readMatching reads a request to delete the documents or points that match a filter.
func readMatching(r *request, resource func(string) access.Resource, l *limits) (record.DocDelete, error) {
	var where compactFilter
	if err := r.decodeJSON(new(where.members())); err != nil {
		return record.DocDelete{}, err
	}
	d := record.DocDelete{Collection: []byte(r.collection), Filter: where}
	err := cmp.Or(where.checkSelective(l), r.bearer.narrow(resource(r.collection), record.Delete, &d.Filter))
	return d, err
}

// decodeTxMatching is readMatching for an operation of a transaction. It refuses unknown
// members, because a misspelled one could select more than was meant.
func decodeTxMatching(in txInput, resource func(string) access.Resource, l *limits) (record.DocDelete, error) {
	collection, err := in.collection(l)
	if err != nil {
		return record.DocDelete{}, err
	}
	var where compactFilter
	if err := in.decodeStrict(&struct {
		txCollection
		filterMembers
	}{filterMembers: where.members()}); err != nil {
		return record.DocDelete{}, err
	}
	d := record.DocDelete{Collection: collection, Filter: where, All: true}
	err = cmp.Or(where.checkSelective(l), in.bearer.narrow(resource(string(collection)), record.Delete, &d.Filter))
	return d, err
}

// matchingOperation returns the operation of a transaction for a delete by a filter.
func matchingOperation(rec node.Operation, resource access.Resource, deletes prometheus.Counter) operation {
	return operation{record: rec, resource: resource, result: func(_ context.Context, res *record.Result) (any, error) {
		return countDeleted(res, deletes), nil
	}}
}

type deleteManyResult struct {
	Deleted uint64 `json:"deleted"`
	More    bool   `json:"more,omitzero"`
}

// countDeleted adds the deleted documents or points to a counter, and returns the result.
func countDeleted(res *record.Result, deletes prometheus.Counter) *deleteManyResult {
	deletes.Add(float64(res.Count))
	return &deleteManyResult{res.Count, res.More}
}
