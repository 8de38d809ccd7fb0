package watch

import (
	"github.com/RoaringBitmap/roaring/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// A commit reports at most about maxKeys keys, and reads at most maxRowBytes of rows to find them. Its further rows
// count as unknown, so a large write costs hardly more than it does without live queries.
const (
	maxKeys     = 1 << 14
	maxRowBytes = 2 << 20
)

// Writes collects what the next commit changes. It may include changes that were rolled back. It is used by one
// goroutine at a time.
type Writes struct {
	// Pages has the pages that have been written.
	Pages roaring.Bitmap

	journal  *Journal
	keys     []Key
	rowBytes int
	// tables has an element for each table with a changed row. The value is nil once the keys of a row are unknown.
	tables map[string]*Table
}

// NewWrites returns a Writes whose commits go to j.
func NewWrites(j *Journal) *Writes { return &Writes{journal: j, tables: map[string]*Table{}} }

// A Row is a row before or after a change.
type Row struct {
	ID int64
	// Size is the number of bytes that have to be copied before Value can return anything.
	Size int
	// Value returns the value of the column at the given position in the table, or false if it cannot be read.
	Value func(position int) (record.SQLValue, bool)
}

// WantsRows records that a row of a table changes. If it returns true, the caller must pass the row to AddRow, as it is
// before the change and as it is afterwards.
func (w *Writes) WantsRows(table string) bool {
	described, seen := w.tables[table]
	if !seen {
		described = w.journal.history.latestCatalog().named(table)
		w.tables[table] = described
		w.keys = append(w.keys, someRowKey(table))
		if described == nil {
			w.keys = append(w.keys, unknownRowKey(table))
		}
	}
	return described != nil
}

// AddRow records the keys of a row in every tree of its table. That includes the trees whose entries stay the same,
// because a query may have reached the row through them.
func (w *Writes) AddRow(table string, row Row) {
	described := w.tables[table]
	if described == nil {
		return
	}
	if len(w.keys) > maxKeys || w.rowBytes+row.Size > maxRowBytes {
		w.AddUnknownRows(table)
		return
	}
	w.rowBytes += row.Size
	for _, tree := range described.Trees {
		key := TreeKey(tree.Root)
		for _, column := range tree.Columns {
			w.rowBytes += column.DefaultSize // SQLite evaluates the default for each row that is older than the column.
			v, ok := row.valueOf(column)
			if !ok {
				w.AddUnknownRows(table)
				return
			}
			key = key.Then(v)
			w.keys = append(w.keys, key)
		}
	}
}

func (r Row) valueOf(c Column) (v record.SQLValue, ok bool) {
	if c.Position == RowID {
		return record.SQLValue{Type: record.SQLInteger, Int: r.ID}, true
	}
	v, ok = r.Value(c.Position)
	// A row that is older than a column has no value for it. When INSERT ... SELECT copies such a row, SQLite reports NULL
	// although the index gets the default.
	return v, ok && (v.Type != record.SQLNull || c.DefaultSize == 0)
}

// AddUnknownRows records that any rows of a table may change.
func (w *Writes) AddUnknownRows(table string) {
	if w.WantsRows(table) {
		w.tables[table] = nil
		w.keys = append(w.keys, unknownRowKey(table))
	}
}

// AddUnknownTables records that any rows of any table may change.
func (w *Writes) AddUnknownTables() {
	if n := len(w.keys); n == 0 || w.keys[n-1] != unknownTableKey {
		w.keys = append(w.keys, unknownTableKey)
	}
}

// Commit passes the changes to the journal, and forgets them.
func (w *Writes) Commit(schemaChanged bool) {
	if schemaChanged {
		w.journal.Reset()
	} else {
		w.journal.commit(&w.Pages, w.keys)
	}
	w.Pages.Clear()
	w.ForgetRows()
}

// ForgetRows forgets the changed rows. The transaction that has changed them must be over.
func (w *Writes) ForgetRows() {
	w.keys, w.rowBytes = w.keys[:0], 0
	clear(w.tables)
}
