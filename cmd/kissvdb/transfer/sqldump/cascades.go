package sqldump

import (
	"maps"
	"slices"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// cascades follows the schema through a script, to find a statement that relies on foreign keys being off to prevent an
// ON DELETE action. It suspects every removal of rows that may have children, except for two that are usual in dumps: the
// drop of a table whose children are dropped too, and a trigger that writes to no parent. All names are folded.
type cascades struct {
	parents   map[string][]string // the tables to which each table with an ON DELETE action refers
	referred  map[string]bool     // the tables to which any foreign key refers or has referred
	triggered map[string]bool     // the tables that have triggers
	indirect  map[string]bool     // the tables from which a trigger or a constraint may remove rows
	onWrite   bool                // whether any object has this effect
	ambiguous bool                // whether a name may stand for another table, which is renamed or temporary

	// damaged maps the tables that an action would have changed to the line of the DROP TABLE that causes it.
	damaged map[string]int
	suspect int // the line of the first statement that no later drop can make harmless, or 0
}

func newCascades() *cascades {
	return &cascades{
		parents: map[string][]string{}, referred: map[string]bool{},
		triggered: map[string]bool{}, indirect: map[string]bool{}, damaged: map[string]int{},
	}
}

// unenforced returns the line of a statement that relies on foreign keys being off, or 0.
func (c *cascades) unenforced() int {
	if c.suspect > 0 || len(c.damaged) == 0 {
		return c.suspect
	}
	return slices.Min(slices.Collect(maps.Values(c.damaged)))
}

// follow takes note of a statement with the given change and effects.
func (c *cascades) follow(r row.Row, change sqlchange.Change, e effects, keysOff bool) {
	if c.suspect > 0 {
		return
	}
	table := change.Target.Object
	switch {
	case change.Op == sqlchange.OpDrop && e.drops && !c.ambiguous:
		delete(c.parents, table)
		delete(c.triggered, table)
		delete(c.damaged, table)
		if keysOff {
			c.damageChildren(table, r.Line)
		}
	case len(c.damaged) > 0 && (change.Sources != nil || c.triggered[table]):
		c.suspect = c.unenforced() // The statement may read a damaged table.
	case keysOff && len(c.parents) > 0 && ((e.deletes || e.replaces) && c.reachesParent(table) || c.onWrite && c.writesToParent()):
		c.suspect = r.Line
	}
	c.define(r.Statement.SQL, change, e)
}

// define adds the foreign keys, constraints and triggers of a statement to the schema.
func (c *cascades) define(sql string, change sqlchange.Change, e effects) {
	table := change.Target.Object
	c.ambiguous = c.ambiguous || change.Op == sqlchange.OpRename || change.Target.Schema == "temp"
	for _, parent := range change.Parents {
		c.referred[parent] = true
	}
	if e.onDelete {
		c.parents[table] = append(c.parents[table], change.Parents...)
	}
	if e.onWrite {
		c.onWrite = true
		c.indirect[table] = true
	}
	if change.Op != sqlchange.OpCreate || change.Type != "trigger" {
		return
	}
	c.triggered[change.Operand] = true
	before := ""
	for token := range syntax.Tokens(sql) {
		if before == "into" || before == "from" || before == "replace" {
			c.indirect[syntax.TokenName(token)] = true
		}
		before = syntax.FoldName(token)
	}
}

// damageChildren marks the tables that the drop of a table would change if foreign keys were on.
func (c *cascades) damageChildren(table string, line int) {
	for child, parents := range c.parents {
		if c.damaged[child] > 0 || !slices.Contains(parents, table) {
			continue
		}
		c.damaged[child] = line
		if c.triggered[child] {
			c.suspect = line
		}
		c.damageChildren(child, line)
	}
}

// reachesParent reports whether a removal of rows from a table may remove a row to which a foreign key refers.
func (c *cascades) reachesParent(table string) bool {
	for parent := range c.referred {
		if c.ambiguous || parent == table || c.triggered[table] && c.indirect[parent] {
			return true
		}
	}
	return false
}

// writesToParent reports whether a trigger or a constraint may remove a row that has children.
func (c *cascades) writesToParent() bool {
	for _, parents := range c.parents {
		if c.ambiguous || slices.ContainsFunc(parents, func(parent string) bool { return c.indirect[parent] }) {
			return true
		}
	}
	return false
}
