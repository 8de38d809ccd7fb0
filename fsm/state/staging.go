package state

import (
	"cmp"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// maxStagingKept limits the memory that is kept for staged changes, because clearing
// the map costs its size.
const maxStagingKept = 4096

// staging holds the changes of an entry until they are committed: in order, so that the
// newest can be undone, and by key, so that later records of the entry see them.
type staging struct {
	changes []change
	newest  map[string]int // key -> its last index in changes
}

type change struct {
	key      string
	item     *Item // nil = removed
	previous int   // index of the previous change of the key; -1 = there is none
}

// journal is the changes of an entry, staged or pruned, as the indexes need them.
type journal []replacement

// replacement is a change of a key. Either item may be nil.
type replacement struct{ old, item *Item }

func (r replacement) collection() string {
	collection, _, _ := record.SplitDocumentKey(cmp.Or(r.item, r.old).Key())
	return collection
}

func (r replacement) inverse() replacement { return replacement{old: r.item, item: r.old} }

// of returns a copy of the changes of a collection.
func (j *journal) of(collection string) (changes []replacement) {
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

// pruning holds what the deletes by filter of an entry remove. They delete from a copy of the tree,
// which Commit puts in its place. So each item is searched for once, not again in Commit, and needs
// no place in staging. Staged changes are newer than the copy.
type pruning struct {
	items   itemSet // zero = nothing was removed
	removed []*Item
}

// copy returns a copy, in O(1).
func (p pruning) copy() pruning {
	if p.items.BTreeG != nil {
		p.items = p.items.Copy()
	}
	return p
}

func newStaging() staging { return staging{newest: map[string]int{}} }

// get returns the staged item of key; nil = removed. ok is false if the entry has not
// changed the key.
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
