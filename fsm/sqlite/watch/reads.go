package watch

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Seeks collects what one run of a query looks for in the trees of the database. The zero value is ready for use.
type Seeks struct {
	seeks []seek
	// prefixes has the keys of the first value, the first two values and so on, for each seek in turn.
	prefixes []Key
}

type seek struct{ root, values uint32 }

// Add records that the query depends on the entries of a tree that begin with key. An empty key stands for all entries.
func (s *Seeks) Add(root uint32, key []record.SQLValue) {
	s.seeks = append(s.seeks, seek{root: root, values: uint32(len(key))})
	prefix := TreeKey(root)
	for _, v := range key {
		prefix = prefix.Then(v)
		s.prefixes = append(s.prefixes, prefix)
	}
}

// Keys returns the keys that the query depends on, in ascending order. It returns nil if commits do not report all of
// them. The function tableOf returns the table that has the tree with a given root page.
func (s *Seeks) Keys(tableOf func(root uint32) (*Table, error)) ([]Key, error) {
	keys, prefixes := []Key{unknownTableKey}, s.prefixes
	for _, seek := range s.seeks {
		table, err := tableOf(seek.root)
		if err != nil || table.Internal {
			return nil, err
		}
		if n := min(int(seek.values), len(table.Tree(seek.root).Columns)); n > 0 {
			keys = append(keys, prefixes[n-1], unknownRowKey(table.Name))
		} else {
			keys = append(keys, someRowKey(table.Name))
		}
		prefixes = prefixes[seek.values:]
	}
	slices.Sort(keys)
	return slices.Clone(slices.Compact(keys)), nil
}
