package client

import (
	"context"
	"iter"
)

// View is a part of the store as it is at an offset.
type View struct {
	Offset  uint64
	Keys    map[string]Event    // keys and documents, by key
	Vectors map[[2]string]Event // by collection and id
	Change  Event               // the newest change; of type Snapshot if everything was read again
	Changes []Event             // all changes since the previous round; nil after a snapshot
}

// View returns a part of the store, and again after each change, for as long as ctx lasts
// and the loop goes on:
//
//	open := client.Events{Collection: "tasks", Filter: client.Filter{"state": "open"}}
//	for view, err := range c.View(ctx, open) {
//		if err != nil {
//			return err
//		}
//		show(view.Keys)
//	}
//
// A transaction is one change. The view continues with another node if one fails, and is
// never wrong: if events are missing or the rights of the token have changed, the part is
// read again. The maps are valid until the next round of the loop. It ends with an error
// like Stream.
func (c *Client) View(ctx context.Context, want Events) iter.Seq2[*View, error] {
	want.Snapshot, want.After, want.Progress = true, 0, true
	return func(yield func(*View, error) bool) {
		v := viewer{yield: yield}
		for e, err := range c.Stream(ctx, want) {
			if err != nil {
				yield(nil, err)
				return
			}
			if !v.take(e) {
				return
			}
		}
	}
}

// viewer turns the events of a stream into the states of a view. Its methods return false
// once the loop has ended.
type viewer struct {
	view    *View
	loading bool    // a snapshot is being read into view
	pending []Event // of a transaction whose end has not arrived
	yield   func(*View, error) bool
}

func (v *viewer) take(e Event) bool {
	switch {
	case e.Type == Snapshot:
		v.view = &View{Offset: e.Offset, Keys: map[string]Event{}, Vectors: map[[2]string]Event{}, Change: e}
		v.loading, v.pending = true, nil
		return true
	case v.loading:
		v.view.apply(e)
		v.loading = e.Type != Progress
		return v.loading || v.yield(v.view, nil)
	case e.Type == Progress:
		return v.commit(e.Offset)
	case !v.commit(e.Offset - 1): // the last event of a transaction may not be selected
		return false
	}
	v.pending = append(v.pending, e)
	return v.commit(e.Offset)
}

// commit applies the pending events and yields the view if their transaction has ended at
// or before offset.
func (v *viewer) commit(offset uint64) bool {
	if len(v.pending) == 0 {
		return true
	}
	last := v.pending[len(v.pending)-1]
	end := max(last.Offset, last.Tx[1])
	if offset < end {
		return true
	}
	for _, e := range v.pending {
		v.view.apply(e)
	}
	v.view.Offset, v.view.Change, v.view.Changes, v.pending = end, last, v.pending, nil
	return v.yield(v.view, nil)
}

func (v *View) apply(e Event) {
	switch e.Type {
	case StateUpdated:
		v.Keys[e.Key] = e
	case StateDeleted:
		delete(v.Keys, e.Key)
	case VectorAdded, VectorUpserted, VectorUpdated:
		v.Vectors[[2]string{e.Collection, e.ID}] = e
	case VectorDeleted:
		delete(v.Vectors, [2]string{e.Collection, e.ID})
	case CollectionDeleted:
		for id := range v.Vectors {
			if id[0] == e.Collection {
				delete(v.Vectors, id)
			}
		}
	}
}
