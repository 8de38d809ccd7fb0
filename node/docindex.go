package node

import (
	"context"
	"slices"
	"sort"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// Clients can read the document index through keys with the prefix "docidx:". These index keys are not
// stored. They are computed on each read, at a single offset and without blocking writes.

// initialCollections is how many collections State.list searches for index keys in its first attempt. This
// is nearly always enough.
const initialCollections = 32

// indexRoom returns the memory budget for computing the values of index ("docidx:") keys, for a request that
// reads the given number of keys. The budget is a third of the free memory, because caches and other requests
// need the rest. It is never less than 1/16 of the memory limit.
//
// A nil result means no limit. A request for a single key is not limited, because the value of one index key is
// smaller than the documents that it lists.
func (s *State) indexRoom(keys int) *doc.Room {
	live, limit := s.memory.Usage()
	if keys == 1 || limit == 0 {
		return nil
	}
	return &doc.Room{Bytes: int64(max((limit-min(live, limit))/3, limit/16))}
}

// list returns up to limit items whose key starts with prefix and satisfies key > after. The result includes
// index ("docidx:") keys. Only the given spans of keys are searched.
func (s *State) list(
	ctx context.Context, prefix, after string, limit int, within []state.Span, scope *filter.Scope, clock readClock,
) ([]*state.Item, uint64, error) {
	for collections := initialCollections; ; collections *= 8 {
		var (
			items  []*state.Item
			keys   *doc.Keys
			offset uint64
			now    int64
			stored *state.Store
		)
		err := s.n.view(ctx, func(v *fsm.View) {
			offset, now = v.Offset, clock.now(v)
			if scope == nil {
				items = v.State.List(prefix, after, limit, now, within)
			} else {
				// scope hides the items that the client may not read, so filling a page may take a long scan.
				// Scan a copy of the store after the lock has been released.
				stored = v.State.Copy()
			}
			if len(items) < limit || limit > 0 && items[limit-1].Key() > doc.KeyPrefix {
				keys = v.Docs.Keys(prefix, after, collections, offset, now, within)
			}
		})
		if err != nil {
			return nil, 0, err
		}
		for from := after; stored != nil && len(items) < limit; {
			if err := ctx.Err(); err != nil {
				return nil, offset, scanFault(err).At(offset)
			}
			page := stored.List(prefix, from, pageItems, now, within)
			if len(page) == 0 {
				break
			}
			from = page[len(page)-1].Key()
			page = slices.DeleteFunc(page, func(item *state.Item) bool {
				return !scope.HasKey(item.Key(), item.Value())
			})
			items = append(items, page[:min(len(page), limit-len(items))]...)
		}
		if keys == nil {
			return items, offset, nil
		}
		derived, complete, err := keys.Within(scope).List(ctx, limit, s.indexRoom(limit))
		if err != nil {
			return nil, offset, scanFault(err).At(offset)
		}
		if complete {
			return merge(items, derived, limit), offset, nil
		}
	}
}

// merge inserts the derived items, whose keys all begin with "docidx:", at their place in the sorted list of
// stored items. It returns at most limit items.
func merge(items, derived []*state.Item, limit int) []*state.Item {
	at := sort.Search(len(items), func(i int) bool { return items[i].Key() > doc.KeyPrefix })
	merged := make([]*state.Item, 0, len(items)+len(derived))
	merged = append(append(append(merged, items[:at]...), derived...), items[at:]...)
	return merged[:min(limit, len(merged))]
}
