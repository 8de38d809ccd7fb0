package transfer

import (
	"context"
	"fmt"
	"io"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// sqlTable is the model for a single SQL table. Importing inserts each row, and creates the table if it
// does not exist.
type sqlTable struct {
	name  string
	notes io.Writer
	// columns holds the table's column declarations, keyed by syntax.FoldName of the column name.
	columns map[string]sqlColumn
	// insertable names, in order, the columns of an existing table that are neither generated nor hidden.
	insertable []string
	// newTypes holds the inferred SQL type of each column, if known, for use when the table has to be
	// created.
	newTypes map[string]string
	created  bool
	warned   map[columnWarning]bool
}

// A columnWarning identifies one kind of warning about a column.
type columnWarning struct{ column, format string }

// warnOnce prints a warning, unless the column has had a warning with the same format.
func (t *sqlTable) warnOnce(column, format string, args ...any) {
	key := columnWarning{column, format}
	if !t.warned[key] {
		t.warned[key] = true
		fmt.Fprintf(t.notes, "warning: %s\n", fmt.Sprintf(format, args...))
	}
}

// sqlColumn describes how a column of an SQL table is declared. The zero value is an untyped column, which
// accepts any value.
type sqlColumn struct {
	columnType
	real       bool // whether the column is declared as floating point
	converts   bool // whether the column's affinity converts text to numbers
	numeric    bool // whether the declared type is meant for numbers, including 1 and 0 as booleans
	blob       bool
	hasDefault bool
}

func (c sqlColumn) untyped() bool { return c.columnType == "" && !c.converts && !c.blob }

// Patterns of declared types, in the order of SQLite's affinity rules.
var (
	integerType = regexp.MustCompile(`(?i)int`)
	textType    = regexp.MustCompile(`(?i)char|clob|text`)
	anyType     = regexp.MustCompile(`(?i)blob|^$|^any$`)
	realType    = regexp.MustCompile(`(?i)real|floa|doub`) //nolint:misspell // SQLite matches these substrings
	// decimalType matches NUMERIC and DECIMAL. It excludes types such as DATE or UUID, which have numeric
	// affinity too but often hold text.
	decimalType = regexp.MustCompile(`(?i)^(num|dec)`)
)

// Patterns of declared types whose meaning their affinity does not show.
var (
	booleanType = regexp.MustCompile(`(?i)^bool(ean)?$`)
	blobType    = regexp.MustCompile(`(?i)blob|^bytea$`)
	// falseIntegerType matches the types that have integer affinity only because of their spelling.
	falseIntegerType = regexp.MustCompile(`(?i)interval|point`)
)

// numericText matches the text that a numeric affinity converts to a number.
var numericText = regexp.MustCompile(`^\s*[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?\s*$`)

func declareColumn(declared string) sqlColumn {
	c := columnByAffinity(declared)
	c.blob = blobType.MatchString(declared)
	c.numeric = booleanType.MatchString(declared) ||
		c.columnType == typeNumber && !falseIntegerType.MatchString(declared)
	return c
}

func columnByAffinity(declared string) sqlColumn {
	switch {
	case integerType.MatchString(declared), decimalType.MatchString(declared):
		return sqlColumn{columnType: typeNumber, converts: true}
	case textType.MatchString(declared):
		return sqlColumn{columnType: typeText}
	case anyType.MatchString(declared):
		return sqlColumn{}
	case realType.MatchString(declared):
		return sqlColumn{columnType: typeNumber, converts: true, real: true}
	}
	return sqlColumn{converts: true}
}

// encodes reports whether the CSV cells summarized by j must be decoded as JSON when they are imported into
// the SQL column c. That is the case if they look like the output of Export for such a column. Export
// writes JSON where plain text would be read back as another type. It also does so for a TEXT column that
// holds blobs, or that holds NULL and has a default value.
func (c sqlColumn) encodes(j *jsonSummary) bool {
	if c.columnType != typeText {
		return j.encoded() || j.strings == j.cells && j.strings > 0 && c.takesAsNumbers(j.decoded)
	}
	return j.strings+j.nulls+j.blobs == j.cells && (j.encoded() || j.blobs > 0 || c.hasDefault && j.nulls > 0)
}

// takesAsNumbers reports whether c is declared as numeric and most of the given CSV cells parse as numbers.
// If so, the import reads the cells as numbers, even if they look like codes (007) or IP addresses.
func (c sqlColumn) takesAsNumbers(cells *column) bool {
	return c.columnType == typeNumber && (cells.mostlyNumbers(decimalPoint) || cells.mostlyNumbers(decimalComma))
}

// hasName reports whether names contains name, ignoring ASCII case as SQLite does.
func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return syntax.FoldName(other) == syntax.FoldName(name) })
}

// column returns the declaration of a column. t may be nil.
func (t *sqlTable) column(name string) sqlColumn {
	if t == nil {
		return sqlColumn{}
	}
	return t.columns[syntax.FoldName(name)]
}

// hasHidden reports whether the table has a generated or hidden column with this name.
func (t *sqlTable) hasHidden(name string) bool {
	_, ok := t.columns[syntax.FoldName(name)]
	return ok && !hasName(t.insertable, name)
}

func (*sqlTable) ids() []string        { return nil }
func (*sqlTable) stripsID(string) bool { return false }

// describe reads the column declarations. It must be called before the other methods.
func (t *sqlTable) describe(ctx context.Context, c *client.Client) error {
	t.columns, t.newTypes = map[string]sqlColumn{}, map[string]string{}
	t.warned = map[columnWarning]bool{}
	query := "SELECT name, type, upper(coalesce(dflt_value, 'NULL')) <> 'NULL', hidden" +
		" FROM pragma_table_xinfo(" + literal(quote(t.name)) + ")"
	for r, err := range (cluster{c}).query(ctx, query) {
		if err != nil {
			return err
		}
		column := declareColumn(unquote(r[1]))
		column.hasDefault = string(r[2]) == "1"
		t.columns[syntax.FoldName(unquote(r[0]))] = column
		if string(r[3]) == "0" {
			t.insertable = append(t.insertable, unquote(r[0]))
		}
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

// maxColumns is SQLite's limit for the columns of a table.
const maxColumns = 2000

var errTooManyColumns = fmt.Errorf("an SQL table cannot have more than %d columns: import the file into doc/NAME",
	maxColumns)

// checkColumnNames returns an error unless names are valid for the columns of one table.
func checkColumnNames(names []string) error {
	if len(names) > maxColumns {
		return errTooManyColumns
	}
	seen := make(map[string]string, len(names))
	for _, name := range names {
		if strings.Contains(name, "\x00") {
			return fmt.Errorf("the name of a column cannot have a NUL character: %s", clip(quote(name)))
		}
		if other, ok := seen[syntax.FoldName(name)]; ok {
			return fmt.Errorf("two columns are named %s and %s, which is the same name in SQL", other, name)
		}
		seen[syntax.FoldName(name)] = name
	}
	return nil
}

// prepare ensures that the table has every column that the rows in batch use. It adds columns only to a
// table that this import creates.
func (t *sqlTable) prepare(ctx context.Context, c *client.Client, batch []row) error {
	fixed := len(t.columns) > 0 && !t.created
	var last, added []string
	for i := range batch {
		r := &batch[i]
		names := r.columns
		if names == nil {
			for _, m := range r.members {
				names = append(names, m.name)
			}
		}
		if r.err != nil || slices.Equal(names, last) {
			continue
		}
		if r.err = checkColumnNames(names); r.err != nil {
			continue
		}
		for _, name := range names {
			if _, ok := t.columns[syntax.FoldName(name)]; ok {
				continue
			}
			if fixed {
				return fmt.Errorf("line %d: the table %s has no column %s", r.line, t.name, name)
			}
			if len(t.columns) == maxColumns {
				return fmt.Errorf("line %d: %w", r.line, errTooManyColumns)
			}
			t.columns[syntax.FoldName(name)] = sqlColumn{}
			added = append(added, name)
		}
		last = names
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

// parameter returns the value to bind for the member m. A value that no other SQL type would preserve, such
// as an array or a very long number, is bound as text.
func (t *sqlTable) parameter(line int, m member) jsontext.Value {
	column, text := t.column(m.name), string(m.value)
	switch kind := m.value.Kind(); {
	case kind == '"', kind == 'n', kind == '{' && isBlob(m.value):
		return m.value
	case kind == '[', kind == '{', column.columnType == typeText:
		return quote(text)
	case kind != '0', fitsSQL(text):
		return m.value
	case !column.converts:
		return quote(text)
	case !column.real:
		t.warnOnce(m.name, "line %d, column %s: the declared type rounds %s: a TEXT column keeps all digits",
			line, m.name, clip(text))
	}
	return m.value
}

// warnAboutText warns about the numeric columns in which the written row r has stored text.
func (t *sqlTable) warnAboutText(r *row) {
	for _, m := range r.members {
		if !t.column(m.name).numeric {
			continue
		}
		value := t.parameter(r.line, m)
		if value.Kind() == '"' && !numericText.MatchString(unquote(value)) {
			t.warnOnce(m.name, "line %d, column %s: %s is stored as text in a numeric column, "+
				"so sums and comparisons will be wrong", r.line, m.name, clip(value))
		}
	}
}

func isBlob(value jsontext.Value) bool {
	members, err := parseObject(value)
	return err == nil && len(members) == 1 && members[0].name == "blob" && members[0].value.Kind() == '"'
}

func (t *sqlTable) read(ctx context.Context, c *client.Client) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		db := cluster{c}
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

// statements implements the model interface for the whole SQL database. Each "row" of this model is one
// statement of an SQL dump.
type statements struct{}

func (statements) ids() []string                                        { return nil }
func (statements) stripsID(string) bool                                 { return false }
func (statements) prepare(context.Context, *client.Client, []row) error { return nil }

func (statements) write(b *batch, r row) error {
	b.statements = append(b.statements, r.stmt.statement())
	for _, sql := range r.stmt.then {
		b.statements = append(b.statements, client.Statement{SQL: sql})
	}
	return nil
}

func (statements) read(context.Context, *client.Client) iter.Seq2[row, error] { return nil }
