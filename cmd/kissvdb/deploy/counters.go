package deploy

import (
	"context"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// counters carries AUTOINCREMENT counters over rebuilds. A copy of a table would otherwise continue after its highest
// id, and give the ids of deleted rows to new rows.
type counters struct {
	tx    *client.SQLTx
	saved map[*table]int64
}

// A sequence is a row of sqlite_sequence.
type sequence struct {
	Name string
	Seq  int64
}

// read returns the counter of a table, or nil if the table does not use AUTOINCREMENT.
func (c *counters) read(ctx context.Context, name string) (*sequence, error) {
	tables, err := query[object](ctx, c.tx, selectSchema+" AND type = 'table' AND name = ? COLLATE NOCASE", name)
	if err != nil || len(tables) == 0 || !syntax.HasToken(tables[0].SQL, "AUTOINCREMENT") {
		return nil, err
	}
	rows, err := query[sequence](ctx, c.tx,
		"SELECT ?1 AS name, ifnull(max(CAST(seq AS INTEGER)), 0) AS seq FROM main.sqlite_sequence WHERE name = ?1", tables[0].Name)
	if err != nil {
		return nil, err
	}
	return &rows[0], nil
}

// save remembers the counter of t, which has the given name at present.
func (c *counters) save(ctx context.Context, t *table, name string) error {
	current, err := c.read(ctx, name)
	if current != nil {
		c.saved[t] = current.Seq
	}
	return err
}

// carry raises the counter of the new table of r to the counter of the old table, once s has run. Doing so before the
// rows are copied would change the ids that a copy without ids assigns.
func (c *counters) carry(ctx context.Context, r *rebuild, s *step) error {
	if r.old.existsAfter(s.index) {
		if err := c.save(ctx, r.old, r.old.nameAfter(s.index).Object); err != nil {
			return err
		}
	}
	want := c.saved[r.old]
	if want == 0 {
		return nil
	}
	current, err := c.read(ctx, r.new.nameAfter(s.index).Object)
	if current == nil || current.Seq >= want {
		return err
	}
	const raise = `UPDATE main.sqlite_sequence SET seq = :seq WHERE name = :name;
		INSERT INTO main.sqlite_sequence (name, seq) SELECT :name, :seq WHERE changes() = 0`
	_, err = c.tx.Script(ctx, raise, client.Named{"name": current.Name, "seq": want})
	return err
}
