package transfer

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
)

// sqlTable is the model for a single SQL table. Importing inserts each row, and creates the table if it
// does not exist.
type sqlTable struct {
	*declaredTable
	created bool
}

// describe reads the column declarations. It must be called before the other methods.
func (t *sqlTable) describe(ctx context.Context, c *client.Client) error {
	query := "SELECT name, type, upper(coalesce(dflt_value, 'NULL')) <> 'NULL', hidden" +
		" FROM pragma_table_xinfo(" + literal(quote(t.name)) + ")"
	for r, err := range (cluster{client: c}).query(ctx, query) {
		if err != nil {
			return err
		}
		t.declare(unquote(r[0]), unquote(r[1]), string(r[2]) == "1", string(r[3]) == "0")
	}
	return nil
}

// warnAboutKey warns about a column that another database would number, but in which SQLite stores NULL if an
// insert leaves the column out.
func (t *sqlTable) warnAboutKey(ctx context.Context, db database) error {
	name := literal(quote(t.name))
	// Every primary key except an INTEGER PRIMARY KEY has an index.
	query := "SELECT name, type FROM pragma_table_info(" + name + `) WHERE NOT "notnull" AND dflt_value IS NULL` +
		" AND (type LIKE '%serial%' OR pk AND type LIKE '%int%'" +
		" AND (SELECT max(pk) FROM pragma_table_info(" + name + ")) = 1" +
		" AND EXISTS (SELECT 1 FROM pragma_index_list(" + name + ") WHERE origin = 'pk'))"
	for r, err := range db.query(ctx, query) {
		if err != nil {
			return err
		}
		fmt.Fprintf(t.notes, "warning: column %s is declared as %s, so an insert that leaves it out stores NULL: "+
			"only INTEGER PRIMARY KEY generates ids\n", unquote(r[0]), unquote(r[1]))
	}
	return nil
}

// prepare ensures that the table has every column that the rows in batch use. It adds columns only to a
// table that this import creates.
func (t *sqlTable) prepare(ctx context.Context, c *client.Client, batch []row) error {
	added, err := t.extend(batch, t.hasColumns() && !t.created)
	if err != nil {
		return err
	}
	return t.addColumns(ctx, withMaxTimeout(c), added)
}

// addColumns adds the named columns to the table, or creates the table with these columns.
func (t *sqlTable) addColumns(ctx context.Context, c *client.Client, names []string) error {
	table := sqlite3.QuoteIdentifier(t.name)
	var columns []string
	for _, name := range names {
		columns = append(columns, strings.TrimSpace(sqlite3.QuoteIdentifier(name)+" "+t.newTypes[name]))
	}
	if !t.created && len(columns) > 0 {
		fmt.Fprintf(t.notes, "There is no table %s yet: it is created.\n", t.name)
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

func (t *sqlTable) write(b *batch, r row) error {
	into := schemaTable{name: t.name}
	var values []jsontext.Value
	for _, m := range r.members {
		into.columns = append(into.columns, m.name)
		values = append(values, t.parameter(r.line, m))
	}
	insert := dumpStatement{sql: into.insert(), values: values}
	if values == nil {
		insert.sql = "INSERT INTO " + sqlite3.QuoteIdentifier(t.name) + " DEFAULT VALUES"
	}
	if b.keep {
		insert.suffix = onConflictKeep
	}
	b.statements = append(b.statements, insert.statement())
	return nil
}

func (t *sqlTable) read(ctx context.Context, c *client.Client) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		db := cluster{client: c}
		table := &schemaTable{name: t.name}
		if err := table.describe(ctx, db, ""); err != nil {
			yield(row{}, err)
			return
		}
		for values, err := range db.rows(ctx, []*schemaTable{table}) {
			r := row{}
			for i, value := range values.values {
				if text, ok := rawText(value); ok {
					value = quote(string(text))
					t.warnOnce(table.columns[i], "column %s has text that is not UTF-8, "+
						"whose invalid bytes become U+FFFD: --format sql keeps them", table.columns[i])
				}
				r.members = append(r.members, newMember(table.columns[i], value))
			}
			if !yield(r, err) {
				return
			}
		}
	}
}
