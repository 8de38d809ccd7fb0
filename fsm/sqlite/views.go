package sqlite

import "github.com/ncruces/go-sqlite3"

// forgetViewColumns drops the columns that SQLite has cached for views. It must follow each change of the schema.
//
// SQLite derives the columns of a view at its first use, which may be a query that only one node runs. It keeps
// them when a table of another schema is dropped, or when a table is created that hides another one. It forgets
// them for all views of a schema whenever it compiles a DROP in that schema.
func (w *writer) forgetViewColumns() error {
	// Defensive mode would reject the DROP if the view is named like a shadow table.
	defer w.c.host.suspend(flagDefensive)()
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
