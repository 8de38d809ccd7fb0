package transfer

import (
	"context"
	"encoding/json/jsontext"
	"fmt"
	"iter"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
)

// sqlTable is the model for a single SQL table. Importing inserts each row, and creates the table if it
// does not exist.
type sqlTable struct {
	*formats.DeclaredTable
	created bool
}

// describe reads the column declarations. It must be called before the other methods.
func (t *sqlTable) describe(ctx context.Context, c *client.Client) error {
	query := "SELECT name, type, upper(coalesce(dflt_value, 'NULL')) <> 'NULL', hidden" +
		" FROM pragma_table_xinfo(" + row.Literal(row.Quote(t.Name)) + ")"
	for r, err := range (sqldb.Cluster{Client: c}).Query(ctx, query) {
		if err != nil {
			return err
		}
		t.Declare(row.Unquote(r[0]), row.Unquote(r[1]), string(r[2]) == "1", string(r[3]) == "0")
	}
	return nil
}

// warnAboutKey warns about a column that another database would number, but in which SQLite stores NULL if an
// insert leaves the column out.
func (t *sqlTable) warnAboutKey(ctx context.Context, db sqldb.DB) error {
	name := row.Literal(row.Quote(t.Name))
	// Every primary key except an INTEGER PRIMARY KEY has an index.
	query := "SELECT name, type FROM pragma_table_info(" + name + `) WHERE NOT "notnull" AND dflt_value IS NULL` +
		" AND (type LIKE '%serial%' OR pk AND type LIKE '%int%'" +
		" AND (SELECT max(pk) FROM pragma_table_info(" + name + ")) = 1" +
		" AND EXISTS (SELECT 1 FROM pragma_index_list(" + name + ") WHERE origin = 'pk'))"
	for r, err := range db.Query(ctx, query) {
		if err != nil {
			return err
		}
		fmt.Fprintf(t.Notes, "warning: column %s is declared as %s, so an insert that leaves it out stores NULL: "+
			"only INTEGER PRIMARY KEY generates ids\n", row.Unquote(r[0]), row.Unquote(r[1]))
	}
	return nil
}

// Prepare ensures that the table has every column that the rows in batch use. It adds columns only to a
// table that this import creates.
func (t *sqlTable) Prepare(ctx context.Context, c *client.Client, batch []row.Row) error {
	added, err := t.Extend(batch, t.HasColumns() && !t.created)
	if err != nil {
		return err
	}
	return t.addColumns(ctx, sqldb.WithMaxTimeout(c), added)
}

// addColumns adds the named columns to the table, or creates the table with these columns.
func (t *sqlTable) addColumns(ctx context.Context, c *client.Client, names []string) error {
	table := sqlite3.QuoteIdentifier(t.Name)
	var columns []string
	for _, name := range names {
		columns = append(columns, strings.TrimSpace(sqlite3.QuoteIdentifier(name)+" "+t.NewTypes[name]))
	}
	if !t.created && len(columns) > 0 {
		fmt.Fprintf(t.Notes, "There is no table %s yet: it is created.\n", t.Name)
		_, err := c.Exec(ctx, "CREATE TABLE "+table+" ("+strings.Join(columns, ", ")+")")
		t.created = err == nil
		return err
	}
	for i, column := range columns {
		if _, err := c.Exec(ctx, "ALTER TABLE "+table+" ADD COLUMN "+column); err != nil {
			return fmt.Errorf("column %s: %w", names[i], err)
		}
	}
	return nil
}

func (t *sqlTable) Write(b *bulk.Batch, r row.Row) error {
	into := sqldb.Table{Name: t.Name}
	var values []jsontext.Value
	for _, m := range r.Members {
		into.Columns = append(into.Columns, m.Name)
		values = append(values, t.Parameter(r.Line, m))
	}
	insert := row.Statement{SQL: into.Insert(), Values: values}
	if values == nil {
		insert.SQL = "INSERT INTO " + sqlite3.QuoteIdentifier(t.Name) + " DEFAULT VALUES"
	}
	if b.Keep {
		insert.Suffix = bulk.OnConflictKeep
	}
	b.Statements = append(b.Statements, insert.Bound())
	return nil
}

func (t *sqlTable) Read(ctx context.Context, c *client.Client) iter.Seq2[row.Row, error] {
	return func(yield func(row.Row, error) bool) {
		db := sqldb.Cluster{Client: c}
		table := &sqldb.Table{Name: t.Name}
		if err := table.Describe(ctx, db, ""); err != nil {
			yield(row.Row{}, err)
			return
		}
		for values, err := range db.Rows(ctx, []*sqldb.Table{table}) {
			warnIfTooLarge(t.Notes, t.Name, values.Values)
			r := row.Row{}
			for i, value := range values.Values {
				if text, ok := row.RawText(value); ok {
					value = row.Quote(string(text))
					t.WarnOnce(table.Columns[i], "column %s has text that is not UTF-8, "+
						"whose invalid bytes become U+FFFD: --format sql keeps them", table.Columns[i])
				}
				r.Members = append(r.Members, row.NewMember(table.Columns[i], value))
			}
			if !yield(r, err) {
				return
			}
		}
	}
}
