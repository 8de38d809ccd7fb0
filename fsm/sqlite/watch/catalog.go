package watch

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// RowID is the position of the column that stands for the row id.
const RowID = -1

// A Table says which keys the rows of a table have. It is immutable.
type Table struct {
	Name string
	// Trees has the B-tree of the table and the B-trees of all its indexes.
	Trees []Tree
	// Internal is true if SQLite or a virtual table may change the rows without the knowledge of Writes.
	Internal bool
}

// A Tree is a B-tree of a table.
type Tree struct {
	Root uint32
	// Columns are the leading columns of the tree's order, as far as Key.Then can stand for their values. They end before
	// an expression, for example, and may be empty.
	Columns []Column
}

// A Column is a column of a table.
type Column struct {
	Position int // the index in the table, or RowID
	// DefaultSize is the length of the SQL text of the column's default, or 0 if the default is NULL.
	DefaultSize int
}

// Tree returns the tree with the given root page. If t has no such tree, the result has no columns.
func (t *Table) Tree(root uint32) Tree {
	if i := slices.IndexFunc(t.Trees, func(tree Tree) bool { return tree.Root == root }); i >= 0 {
		return t.Trees[i]
	}
	return Tree{Root: root}
}

// An Outline has an element for the root page of each tree that the schema table lists. It is immutable.
type Outline map[uint32]*Roots

// Roots has the names of a table and of its trees.
type Roots struct {
	Table string
	Trees map[uint32]string // keyed by the root page
}

// A Catalog has the tables of one schema that live queries have read. The queries add the tables, so that commits need no
// SQL of their own, and compute no keys for other tables. It is safe for concurrent use.
type Catalog struct {
	outline atomic.Pointer[Outline]

	mu     sync.RWMutex
	byRoot map[uint32]*Table
	byName map[string]*Table // keyed by the lowercase name
}

// RootsBeside returns the Roots that include the given root page. They are empty for the schema table. It calls read unless
// an earlier call has done so, because a scan of the schema for each table would take quadratic time.
func (c *Catalog) RootsBeside(root uint32, read func() (Outline, error)) (*Roots, error) {
	if c.outline.Load() == nil {
		outline, err := read()
		if err != nil {
			return nil, err
		}
		c.outline.Store(&outline)
	}
	return cmp.Or((*c.outline.Load())[root], &Roots{}), nil
}

// Add adds a table.
func (c *Catalog) Add(t *Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byRoot == nil {
		c.byRoot, c.byName = map[uint32]*Table{}, map[string]*Table{}
	}
	c.byName[syntax.FoldName(t.Name)] = t
	for _, tree := range t.Trees {
		c.byRoot[tree.Root] = t
	}
}

// TableOf returns the table that has a tree with the given root page, or nil if that table has not been added.
func (c *Catalog) TableOf(root uint32) *Table {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byRoot[root]
}

func (c *Catalog) named(name string) *Table {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byName[syntax.FoldName(name)]
}
