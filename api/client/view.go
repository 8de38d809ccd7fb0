package client

import (
	"context"
	"iter"
	"slices"
)

// A View is the state of the selected items at one offset.
type View struct {
	Offset uint64
	// Keys holds the latest event of each key and document, indexed by key.
	Keys map[string]Event
	// Vectors holds the latest event of each vector, indexed by collection and id.
	Vectors map[[2]string]Event
	// Documents lists the documents in order, if Events.Sort or Events.Limit is set.
	Documents []Event
	// Change is the latest change. Its type is Snapshot if the whole view has just been loaded or reloaded.
	Change Event
	// Changes lists all changes since the previous iteration. It is nil if the whole view has just been
	// loaded or reloaded.
	Changes []Event
}

// View yields the current state of the selected items, and yields it again after each
// change, until ctx is done or the loop exits:
//
//	open := client.Events{Collection: "tasks", Filter: client.Filter{"state": "open"}}
//	for view, err := range c.View(ctx, open) {
//		if err != nil {
//			return err
//		}
//		show(view.Keys)
//	}
//
// A transaction is applied as one change. The view fails over to another node and always
// equals the store at its offset: if events were missed or the token's grants have
// changed, it is reloaded. The maps and Documents are valid only until the next iteration.
// View ends with an error, as [Client.Stream] does.
func (c *Client) View(ctx context.Context, want Events) iter.Seq2[*View, error] {
	want.Snapshot, want.After, want.Progress = true, 0, true
	return func(yield func(*View, error) bool) {
		v := viewBuilder{ordered: want.ordered(), yield: yield}
		for e, err := range c.Stream(ctx, want) {
			if err != nil {
				yield(nil, err)
				return
			}
			if !v.add(e) {
				return
			}
		}
	}
}

// A viewBuilder folds the events of a stream into a View. Its methods return false once
// the consumer has left the loop.
type viewBuilder struct {
	view    *View
	ordered bool    // whether Events.Sort or Events.Limit is set
	loading bool    // whether a snapshot is being read into view
	pending []Event // events that are held back until they can be applied as one change
	yield   func(*View, error) bool
}

func (v *viewBuilder) add(e Event) bool {
	switch {
	case e.Type == Snapshot:
		v.view = &View{Offset: e.Offset, Keys: map[string]Event{}, Vectors: map[[2]string]Event{}, Change: e}
		v.loading, v.pending = true, nil
		return true
	case v.loading:
		v.view.apply(e)
		v.loading = e.Type != Progress
		if v.loading && v.ordered {
			v.view.Documents = append(v.view.Documents, e)
		}
		return v.loading || v.yield(v.view, nil)
	case v.ordered && e.Type == Progress:
		return v.commitGroup(e.Offset)
	case v.ordered:
		v.pending = append(v.pending, e)
		return true
	case e.Type == Progress:
		return v.commit(e.Offset)
	// If the filter excluded the last event of the previous transaction, the other events of that transaction
	// may still be pending. Apply them before handling e.
	case !v.commit(e.Offset - 1):
		return false
	}
	v.pending = append(v.pending, e)
	return v.commit(e.Offset)
}

// commit checks whether the transaction of the pending events ends at or before the given offset. If so, commit
// applies these events and yields the view.
func (v *viewBuilder) commit(offset uint64) bool {
	if len(v.pending) == 0 {
		return true
	}
	last := v.pending[len(v.pending)-1]
	end := max(last.Offset, last.Tx[1])
	if offset < end {
		return true
	}
	return v.publish(end)
}

// commitGroup applies the pending events to a sorted view, once a Progress event at offset has shown that
// they are complete. The node sends the updates in ascending order of Event.Position.
func (v *viewBuilder) commitGroup(offset uint64) bool {
	if len(v.pending) == 0 {
		return true
	}
	changed := make(map[string]bool, len(v.pending))
	for _, e := range v.pending {
		changed[e.Key] = true
	}
	docs := slices.DeleteFunc(v.view.Documents, func(e Event) bool { return changed[e.Key] })
	for _, e := range v.pending {
		if e.Type == StateUpdated {
			docs = slices.Insert(docs, min(max(e.Position, 0), len(docs)), e)
		}
	}
	v.view.Documents = docs
	return v.publish(offset)
}

// publish applies the pending events and yields the view at offset.
func (v *viewBuilder) publish(offset uint64) bool {
	for _, e := range v.pending {
		v.view.apply(e)
	}
	v.view.Offset, v.view.Change, v.view.Changes, v.pending = offset, v.pending[len(v.pending)-1], v.pending, nil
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
