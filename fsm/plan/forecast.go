package plan

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// maxForecastBytes limits the total size of the values in a forecast.
const maxForecastBytes = 16 << 20

// forecast predicts the contents of the stores after each operation of a transaction. It need not predict
// every write, because apply re-examines any item that is written unexpectedly.
type forecast struct {
	snapshot *Snapshot
	overlays map[record.Ref]*overlay
	bytes    int
}

func newForecast(s *Snapshot) *forecast {
	return &forecast{snapshot: s, overlays: map[record.Ref]*overlay{}}
}

// overlay layers predicted writes over a collection. Get reflects these writes, but All does not.
type overlay struct {
	Items
	written idSet
	values  map[string]string // the new values of the written items; deleted items are absent
}

// Get implements Items.
func (o *overlay) Get(id string) (value string, ok bool) {
	if !o.written[id] {
		return o.Items.Get(id)
	}
	value, ok = o.values[id]
	return value, ok
}

// overlayFor returns the overlay of collection, and creates it on first use.
func (f *forecast) overlayFor(collection record.Ref) *overlay {
	o := f.overlays[collection]
	if o == nil {
		o = &overlay{Items: f.snapshot.Items(collection), written: idSet{}, values: map[string]string{}}
		f.overlays[collection] = o
	}
	return o
}

// put records the predicted value of the item with the given id. It returns false if the forecast is full.
func (f *forecast) put(o *overlay, id string, value []byte) (ok bool) {
	if f.bytes += len(value); f.bytes > maxForecastBytes {
		return false
	}
	o.written[id], o.values[id] = true, string(value)
	return true
}

// apply returns the record.PlanStep for the operation st. If a later operation of the transaction searches
// the same collection, apply also adds the predicted writes of st to the forecast.
func (f *forecast) apply(st *step, later []step) record.PlanStep {
	if batch, ok := st.op.(*record.VectorPutAll); ok {
		return f.applyToBatch(batch, later)
	}
	if st.query == nil {
		return f.applyToItem(st.op, later)
	}
	q := st.query
	planned := record.PlanStep{Collection: q.Collection, IDs: st.found.ids, Complete: st.found.complete}
	readers := queriesOf(later, q.Collection)
	readsTime := func(r *Query) bool { return q.Update != nil && q.Update.SetsTimeIn(r.Filter, r.sort) }
	if len(readers) == 0 || slices.ContainsFunc(readers, readsTime) {
		return planned
	}
	o := f.overlayFor(q.Collection)
	for _, id := range planned.IDs[:min(len(planned.IDs), q.writes)] {
		if q.Update == nil {
			o.written[id] = true
			delete(o.values, id)
		} else {
			old, _ := o.Get(id)
			if value, refused := q.Update.Apply(old); refused != nil || !f.put(o, id, value) {
				break
			}
		}
		planned.Writes++
	}
	return planned
}

// applyToItem implements forecast.apply for an operation that addresses a single item by its id.
func (f *forecast) applyToItem(op record.Record, later []step) record.PlanStep {
	item, value, isPatch := writeOf(op)
	collection := record.Ref{Model: item.Model, Collection: item.Collection}
	if item.ID == "" || len(queriesOf(later, collection)) == 0 {
		return record.PlanStep{}
	}
	o, planned := f.overlayFor(collection), record.PlanStep{Collection: collection, IDs: []string{item.ID}}
	if isPatch {
		old, _ := o.Get(item.ID)
		value = filter.Merge(nil, old, string(value))
	}
	if f.put(o, item.ID, value) {
		planned.Writes = 1
	}
	return planned
}

// applyToBatch implements forecast.apply for a batch of vector points. It predicts either all of the writes
// or none. A partial prediction could be wrong, because a later item of the batch may overwrite an earlier
// item.
func (f *forecast) applyToBatch(batch *record.VectorPutAll, later []step) record.PlanStep {
	collection := record.Ref{Model: record.Vectors, Collection: string(batch.Collection)}
	if len(queriesOf(later, collection)) == 0 {
		return record.PlanStep{}
	}
	bytes := f.bytes
	for i := range batch.Items {
		bytes += len(batch.Items[i].Meta)
	}
	if bytes > maxForecastBytes {
		return record.PlanStep{Collection: collection}
	}
	o, ids := f.overlayFor(collection), make([]string, len(batch.Items))
	for i := range batch.Items {
		ids[i] = string(batch.Items[i].ID)
		f.put(o, ids[i], batch.Items[i].Meta)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return record.PlanStep{Collection: collection, IDs: ids, Writes: len(ids)}
}

// writeOf returns the item and the value that op writes, if op puts or patches a document or puts a vector
// point. For other operations, item.ID is empty.
func writeOf(op record.Record) (item record.Ref, value []byte, isPatch bool) {
	var key []byte
	switch p := op.(type) {
	case *record.VectorPut:
		return record.Ref{Model: record.Vectors, Collection: string(p.Collection), ID: string(p.ID)}, p.Meta, false
	case *record.StatePut:
		key, value = p.Key, p.Value
	case *record.DocPatch:
		key, value, isPatch = p.Key, p.Patch, true
	}
	item.Collection, item.ID, _ = record.SplitDocumentKey(string(key))
	return item, value, isPatch
}

// queriesOf returns the queries in steps that search the given collection.
func queriesOf(steps []step, collection record.Ref) (queries []*Query) {
	for i := range steps {
		if q := steps[i].query; q != nil && q.Collection == collection {
			queries = append(queries, q)
		}
	}
	return queries
}
