// Package plan finds the items that an update or a delete by filter matches, so that the time spent in
// apply depends on the number of changed items and not on the size of the collection.
// See docs/decisions/0042-update-by-filter.md.
//
// Apply searches only within a small budget of work. A request that exceeds it is refused, and the
// node that proposed it searches outside apply and proposes it again with the matches, as a record.Plan.
// Apply then examines only the items that have changed since. The result is the same as if apply had
// scanned the collection.
//
//	query.go     the search of an operation, and the items that it runs on
//	search.go    finding the first matches, and revising them after changes
//	planner.go   making a plan outside apply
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

	Collection record.Ref // the collection to search; ID is empty
	Where      []byte     // the text of Filter
	Filter     *filter.Filter
	Update     *filter.Update // nil for a delete

	sort   *filter.Sort // nil to sort by id
	writes int          // the maximum number of matches to update or delete
	need   int          // the number of matches needed to determine the result

	update record.DocUpdate
	delete record.DocDelete
}

// decodeQuery parses op, an encoded update or delete, according to the given record format. It replaces the
// placeholder "$now" with the given time.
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

// Parse validates op before it is proposed, and returns its Query, or nil if op is not an update or a
// delete by filter. If op is already a Query, it is returned unchanged. The error is a *fault.Error. An
// invalid operation must not be proposed, because the same error in apply would stop all nodes.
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

// WithFilter returns a copy of q that uses the given filter. It returns the same errors as Parse.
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
	q.need = q.writes + 1 // The extra match shows whether more items remain to be deleted.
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

// Overhead estimates the memory that q takes besides the copies of its text. See filter.Filter.Overhead.
func (q *Query) Overhead() int {
	if q.Update != nil {
		return q.Update.Overhead()
	}
	return q.Filter.Overhead()
}

// Scans reports whether the query might have to examine the whole collection when no index is available.
func (q *Query) Scans() bool {
	_, byID := q.Filter.ID()
	takesFirst := q.Filter == nil && q.Collection.Model == record.Documents
	return !byID && !takesFirst
}

// Items gives access to the unexpired documents or vector points of a collection. All yields documents in
// id order.
type Items interface {
	// Get returns a document, or the metadata of a point.
	Get(id string) (value string, ok bool)
	All(yield func(id, value string) bool)
}

// idSet is a set of ids.
type idSet map[string]bool

// addDifference adds the ids that are in either a or b, but not in both. b must not contain duplicates.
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

// add records that an item has changed. It ignores collections that the request does not search.
func (c changes) add(model record.Model, collection, id []byte) {
	if ids := c[record.Ref{Model: model, Collection: string(collection)}]; ids != nil {
		ids[string(id)] = true
	}
}

// Page returns the order in which q searches, which is nil for the order of ids, and how many matches it needs.
func (q *Query) Page() (sort *filter.Sort, matches int) { return q.sort, q.need }
