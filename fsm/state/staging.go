package state

import (
	"cmp"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// maxStagingKept is the largest capacity at which the buffers for staged changes are reused for the next
// entry. Clearing a map takes time in proportion to its capacity.
const maxStagingKept = 4096

// staging holds the changes of an entry until they are committed: in order, so that the
// newest can be undone, and by key, so that later records of the entry see them.
type staging struct {
	changes []change
	newest  map[string]int // maps each key to the index of its latest change in changes
}

type change struct {
	key      string
	item     *Item // the new item, or nil if the key was removed
	previous int   // the index of the previous change of the same key, or -1
}

// journal lists all uncommitted changes of the current entry, each with the old and the new item, for
// updating the indexes.
type journal []replacement

// replacement is a change of a key. Either item may be nil.
type replacement struct{ old, item *Item }

func (r replacement) collection() string {
	collection, _, _ := record.SplitDocumentKey(cmp.Or(r.item, r.old).Key())
	return collection
}

func (r replacement) inverse() replacement { return replacement{old: r.item, item: r.old} }

// inCollection returns a copy of the changes that affect the given collection.
func (j *journal) inCollection(collection string) (changes []replacement) {
	for _, r := range *j {
		if r.collection() == collection {
			changes = append(changes, r)
		}
	}
	return changes
}

func (j *journal) reset() {
	if cap(*j) > maxStagingKept {
		*j = nil
	}
	clear(*j)
	*j = (*j)[:0]
}

// pruning holds the items that the current entry has removed with a delete by filter. Such a delete works on
// a copy of the B-tree, which Commit then installs. This way Commit need not look up each item again, and the
// removals need not be stored as staged changes. Staged changes apply on top of the copy.
type pruning struct {
	items   itemSet // the copy of the B-tree, or nil if nothing was removed
	removed []*Item
}

// copy returns a copy, in O(1).
func (p pruning) copy() pruning {
	if p.items != nil {
		p.items = p.items.Copy()
	}
	return p
}

func newStaging() staging { return staging{newest: map[string]int{}} }

// get returns the staged item of key, or nil if the key was removed. ok is false if no change is staged for
// the key.
func (t *staging) get(key string) (item *Item, ok bool) {
	if len(t.changes) == 0 {
		return nil, false
	}
	i, ok := t.newest[key]
	if !ok {
		return nil, false
	}
	return t.changes[i].item, true
}

func (t *staging) add(key string, item *Item) {
	before, ok := t.newest[key]
	if !ok {
		before = -1
	}
	t.newest[key] = len(t.changes)
	t.changes = append(t.changes, change{key: key, item: item, previous: before})
}

// undo drops all changes after the first n.
func (t *staging) undo(n int) {
	for i := len(t.changes) - 1; i >= n; i-- {
		c := &t.changes[i]
		if c.previous < 0 {
			delete(t.newest, c.key)
		} else {
			t.newest[c.key] = c.previous
		}
	}
	clear(t.changes[n:])
	t.changes = t.changes[:n]
}

func (t *staging) reset() {
	if cap(t.changes) > maxStagingKept {
		*t = newStaging()
		return
	}
	clear(t.newest)
	clear(t.changes)
	t.changes = t.changes[:0]
}
