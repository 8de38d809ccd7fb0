package sqlite

import "github.com/ncruces/go-sqlite3"

// forgetViewColumns drops the columns that SQLite has cached for views. It must follow each change of the
// schema in a record to which resetViews does not apply.
//
// SQLite caches the columns of a view when the view is first used. That use may be a query that only one node
// runs, so the caches differ between nodes. The cached columns can also become stale: SQLite keeps them when
// a table of another schema is dropped, or when a new table hides an existing table. Compiling a DROP clears
// the cache for all views in the same schema, so forgetViewColumns compiles a DROP without running it.
func (w *writer) forgetViewColumns() error {
	// Defensive mode would reject the DROP if the view is named like a shadow table.
	defer w.c.host.SuspendDefensive()()
	schemas := []string{"main"}
	if w.temporary {
		schemas = append(schemas, tempSchema)
	}
	for _, schema := range schemas {
		anyView := "SELECT name FROM " + schema + ".sqlite_schema WHERE type = 'view' LIMIT 1"
		err := w.c.queryEach(anyView, func(row *sqlite3.Stmt) error {
			view := schema + "." + sqlite3.QuoteIdentifier(row.ColumnText(0))
			drop, _, err := w.c.db.Prepare("EXPLAIN DROP VIEW " + view)
			if err != nil {
				return err
			}
			return drop.Close()
		})
		if err != nil {
			return err
		}
	}
	return nil
}
