// Package plan finds what updates and deletes by filter match, so that apply costs what it changes
// and not what is searched. See docs/decisions/0042-update-by-filter.md.
//
// Apply searches only within a small budget of work. A request that exceeds it is refused, and the
// node that proposed it searches beside apply and sends the matches along as a record.Plan. Apply
// then examines only the items that have changed since. The result is that of a scan in apply.
//
//	query.go     the search of an operation, and the items that it runs on
//	search.go    finding its first matches, and revising them after changes
//	planner.go   making a plan, beside apply
//	forecast.go  the writes of a transaction, as its later operations will see them
//	executor.go  apply's side: the budget, and following a plan
//	journal.go   which items have changed lately
//	frozen.go    snapshots
package plan

import (
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// Query is a parsed update or delete by filter. It encodes as the record that it was parsed from.
type Query struct {
	record.Record

	Collection record.Ref // without an id
	Where      []byte     // the text of Filter
	Filter     *filter.Filter
	Update     *filter.Update // nil = it is a delete

	sort   *filter.Sort // nil = by id
	writes int          // how many of the matches are written at most
	need   int          // how many matches decide the result

	update record.DocUpdate
	delete record.DocDelete
}

// decodeQuery parses an encoded update or delete by the rules of a format, with now for $now.
func decodeQuery(op []byte, format uint64, now int64) (*Query, error) {
	if record.KindOf(op) == record.KindDocUpdate {
		u, err := record.DecodeDocUpdate(op)
		if err != nil {
			return nil, err
		}
		return updateQuery(u, format, now)
	}
	d, err := record.DecodeDeleteByFilter(op)
	if err != nil {
		return nil, err
	}
	if record.KindOf(op) == record.KindVectorDeleteMatching {
		return deleteQuery(record.Vectors, d, format)
	}
	return deleteQuery(record.Documents, d, format)
}

// Parse returns the query of an operation that is to be proposed; nil if it is not an update or a delete by
// filter. A Query is its own. The error is a *fault.Error; in apply, it would stop all nodes.
func Parse(op record.Record) (*Query, error) {
	switch op := op.(type) {
	case *Query:
		return op, nil
	case *record.DocUpdate:
		return updateQuery(*op, record.Format, 0)
	case *record.DocDelete:
		return deleteQuery(record.Documents, *op, record.Format)
	case *record.VectorDeleteMatching:
		return deleteQuery(record.Vectors, record.DocDelete(*op), record.Format)
	}
	return nil, nil
}

// WithFilter is Parse for the same operation with another filter.
func (q *Query) WithFilter(where []byte) (*Query, error) {
	if q.Update != nil {
		u := q.update
		u.Filter = where
		return Parse(&u)
	}
	d := q.delete
	d.Filter = where
	return deleteQuery(q.Collection.Model, d, record.Format)
}

func updateQuery(u record.DocUpdate, format uint64, now int64) (q *Query, err error) {
	q = &Query{Where: u.Filter, update: u, writes: u.Limit, need: u.Limit}
	q.Collection = record.Ref{Model: record.Documents, Collection: string(u.Collection)}
	if q.Update, err = filter.ParseUpdate(&q.update, format, now); err != nil {
		return nil, err
	}
	q.Record, q.Filter, q.sort = &q.update, q.Update.Filter, q.Update.Sort
	return q, nil
}

func deleteQuery(model record.Model, d record.DocDelete, format uint64) (q *Query, err error) {
	q = &Query{Where: d.Filter, delete: d, writes: d.Limit()}
	q.need = q.writes + 1 // the result tells whether there are more
	q.Collection = record.Ref{Model: model, Collection: string(d.Collection)}
	if q.Filter, err = filter.ParseStored(d.Filter, format < record.FormatWords); err != nil {
		return nil, err
	}
	q.delete.Text, q.delete.ID = q.Filter.HasText(), q.Filter.HasID()
	q.Record = &q.delete
	if model == record.Vectors {
		q.Record = (*record.VectorDeleteMatching)(&q.delete)
	}
	return q, nil
}

// Scans reports whether the query may examine a whole collection if it has no index.
func (q *Query) Scans() bool {
	_, byID := q.Filter.ID()
	takesFirst := q.Filter == nil && q.Collection.Model == record.Documents
	return !byID && !takesFirst
}

// Items is the documents or the points of a collection that have not expired. Those of documents are
// in the order of their ids.
type Items interface {
	// Get returns a document, or the metadata of a point.
	Get(id string) (value string, ok bool)
	All(yield func(id, value string) bool)
}

// idSet is a set of ids.
type idSet map[string]bool

// addDifference adds the ids that are in only one of two lists. Only the first list may repeat an id.
func (s idSet) addDifference(a, b []string) {
	inA := make(idSet, len(a))
	for _, id := range a {
		inA[id] = true
	}
	for _, id := range b {
		if !inA[id] {
			s[id] = true
		}
		delete(inA, id)
	}
	for id := range inA {
		s[id] = true
	}
}

// changes has the ids of changed items, for the collections that a request searches.
type changes map[record.Ref]idSet

// add notes an item, if its collection is searched.
func (c changes) add(model record.Model, collection, id []byte) {
	if ids := c[record.Ref{Model: model, Collection: string(collection)}]; ids != nil {
		ids[string(id)] = true
	}
}
