package transfer

import (
	"context"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/ncruces/go-sqlite3"
)

// item is an entry of the schema.
type item struct {
	kind, name, sql string
	table           *tableItem // nil = it has no rows to copy
}

// tableItem is a table with rows.
type tableItem struct {
	name    string
	columns []string // that can be written
	parents []string // tables that its foreign keys name

	positional bool // an INSERT need not name the columns
}

var (
	virtualTable = regexp.MustCompile(`(?is)^\s*CREATE\s+VIRTUAL\s+TABLE.*?\bUSING\s+(\w+)`)
	otherContent = regexp.MustCompile(`(?i)\bcontent\s*=\s*('[^']*'|"[^"]*"|[^\s,)]+)`)
)

const (
	ownTable      = "_kissvdb" // of a node, which the API does not show
	sequenceTable = "sqlite_sequence"
)

// readSchema returns the schema in the order in which it can be created: all of it, or
// only a table with its indexes and triggers.
func readSchema(ctx context.Context, db database, only string) ([]item, error) {
	where := "m.name <> '" + ownTable + "'"
	if only != "" {
		where += " AND m.tbl_name COLLATE NOCASE IN (" + literal(quote(only)) + ", '" + sequenceTable + "')"
	}
	var items []item
	for r, err := range db.query(ctx, "SELECT type, m.name, coalesce(sql, ''), coalesce((SELECT l.type FROM pragma_table_list l WHERE l.schema = 'main' AND l.name = m.name), '')"+
		" FROM sqlite_schema m WHERE "+where+" ORDER BY m.rowid") {
		if err != nil {
			return nil, err
		}
		if _, raw := rawText(r[2]); raw {
			return nil, fmt.Errorf("the definition of %s is not UTF-8", clip(r[1]))
		}
		it := item{kind: unquote(r[0]), name: unquote(r[1]), sql: unquote(r[2])}
		if own := strings.HasPrefix(it.name, "sqlite_"); it.sql == "" || own && it.name != sequenceTable || unquote(r[3]) == "shadow" {
			continue // is made by SQLite
		}
		if it.kind == "table" {
			it.table = &tableItem{name: it.name}
		}
		items = append(items, it)
	}
	for i := range items {
		if items[i].table == nil {
			continue
		}
		if err := items[i].table.describe(ctx, db, items[i].sql); err != nil {
			return nil, err
		}
	}
	return sortSchema(items), nil
}

// describe finds the columns and the parents.
func (t *tableItem) describe(ctx context.Context, db database, sql string) error {
	name := literal(quote(t.name))
	if isFullText(sql) {
		t.columns = []string{"rowid"}
		if content := otherContent.FindStringSubmatch(sql); content != nil && strings.Trim(content[1], `'"`) == "" {
			return fmt.Errorf("the full-text table %s keeps no content, so its rows cannot be read", t.name)
		}
	}
	for r, err := range db.query(ctx, "SELECT name FROM pragma_table_xinfo("+name+") WHERE hidden = 0 ORDER BY cid") {
		if err != nil {
			return err
		}
		t.columns = append(t.columns, unquote(r[0]))
	}
	for r, err := range db.query(ctx, `SELECT "table" FROM pragma_foreign_key_list(`+name+")") {
		if err != nil {
			return err
		}
		t.parents = append(t.parents, unquote(r[0]))
	}
	return nil
}

func isFullText(sql string) bool {
	module := virtualTable.FindStringSubmatch(sql)
	return module != nil && strings.EqualFold(module[1], "fts5")
}

// sortSchema puts tables after those that they refer to, and everything else after the
// tables.
func sortSchema(items []item) []item {
	var sorted []item
	seen := map[string]bool{}
	var add func(it item)
	add = func(it item) {
		if seen[it.name] {
			return
		}
		seen[it.name] = true
		for _, parent := range it.table.parents {
			if i := slices.IndexFunc(items, func(o item) bool { return o.table != nil && strings.EqualFold(o.name, parent) }); i >= 0 {
				add(items[i])
			}
		}
		sorted = append(sorted, it)
	}
	for _, last := range []string{"", sequenceTable} {
		for _, it := range items {
			if it.table != nil && (it.name == sequenceTable) == (last != "") {
				add(it)
			}
		}
	}
	for _, it := range items {
		if it.table == nil {
			sorted = append(sorted, it)
		}
	}
	return sorted
}

// dump returns the statements that make a copy of the database, or of only one table.
func (c cluster) dump(ctx context.Context, only string) iter.Seq2[change, error] {
	items, err := readSchema(ctx, c, only)
	if err != nil {
		return func(yield func(change, error) bool) { yield(change{}, err) }
	}
	all := dumpItems(items, func(tables []*tableItem) iter.Seq2[change, error] {
		return inserts(func(yield func(tableRow, error) bool) {
			for r, err := range c.rows(ctx, tables) {
				other := err == nil && only != "" && r.table.name == sequenceTable && foldName(unquote(r.values[0])) != foldName(only)
				if !other && !yield(r, err) {
					return
				}
			}
		})
	})
	if only != "" {
		return all
	}
	return concat(all, dumpVersions(ctx, c))
}

// dumpItems returns the statements that create the items of a schema, with those that
// data returns for the tables with rows. Triggers come after them, so that they do not run.
func dumpItems(items []item, data func([]*tableItem) iter.Seq2[change, error]) iter.Seq2[change, error] {
	var tables []*tableItem
	var before, rebuilds, after []change
	for _, it := range items {
		switch {
		case it.sql == "":
		case it.table == nil:
			after = append(after, change{sql: it.sql})
		case it.name == sequenceTable:
			tables = append(tables, it.table)
		case hasOtherContent(it.sql):
			name := sqlite3.QuoteIdentifier(it.name)
			before, rebuilds = append(before, change{sql: it.sql}), append(rebuilds, change{sql: "INSERT INTO " + name + "(" + name + ") VALUES ('rebuild')"})
		default:
			before, tables = append(before, change{sql: it.sql}), append(tables, it.table)
		}
	}
	// A full-text table may have its content in a view.
	return concat(sequence(before), data(tables), sequence(after), sequence(rebuilds))
}

// dumpVersions returns the statements that set the numbers in the header of a database.
func dumpVersions(ctx context.Context, db database) iter.Seq2[change, error] {
	return func(yield func(change, error) bool) {
		for _, pragma := range []string{"user_version", "application_id"} {
			for r, err := range db.query(ctx, "PRAGMA "+pragma) {
				if err != nil {
					yield(change{}, err)
					return
				}
				if string(r[0]) != "0" && !yield(change{sql: "PRAGMA " + pragma + "=" + string(r[0])}, nil) {
					return
				}
			}
		}
	}
}

// inserts returns an INSERT for each row.
func inserts(rows iter.Seq2[tableRow, error]) iter.Seq2[change, error] {
	return func(yield func(change, error) bool) {
		for r, err := range rows {
			if err != nil {
				yield(change{}, err)
				return
			}
			if r.table.name == sequenceTable && !yield(change{sql: "DELETE FROM sqlite_sequence WHERE name = " + literal(r.values[0])}, nil) {
				return
			}
			if !yield(change{sql: r.table.insert(), values: r.values}, nil) {
				return
			}
		}
	}
}

func sequence(changes []change) iter.Seq2[change, error] {
	return func(yield func(change, error) bool) {
		for _, c := range changes {
			if !yield(c, nil) {
				return
			}
		}
	}
}

// concat returns the changes of all parts, up to the first error.
func concat(parts ...iter.Seq2[change, error]) iter.Seq2[change, error] {
	return func(yield func(change, error) bool) {
		for _, part := range parts {
			for c, err := range part {
				if !yield(c, err) || err != nil {
					return
				}
			}
		}
	}
}

// hasOtherContent reports whether a full-text table indexes the rows of another one.
func hasOtherContent(sql string) bool {
	return virtualTable.MatchString(sql) && otherContent.MatchString(sql)
}

// insert returns an INSERT up to its values.
func (t *tableItem) insert() string {
	if t.positional {
		return "INSERT INTO " + sqlite3.QuoteIdentifier(t.name)
	}
	return "INSERT INTO " + sqlite3.QuoteIdentifier(t.name) + "(" + strings.Join(quoteNames(t.columns), ",") + ")"
}

func quoteNames(names []string) []string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = sqlite3.QuoteIdentifier(name)
	}
	return quoted
}

// tableRow is a row with the table that it is in.
type tableRow struct {
	table  *tableItem
	values []jsontext.Value
}

// rows returns the rows of tables, one table after the other. They are read by a single
// query, so that they are of the same moment.
func (c cluster) rows(ctx context.Context, tables []*tableItem) iter.Seq2[tableRow, error] {
	return func(yield func(tableRow, error) bool) {
		if len(tables) == 0 {
			return
		}
		for r, err := range c.query(ctx, selectAll(tables)) {
			number := 0
			if err == nil {
				number, err = strconv.Atoi(string(r[0]))
			}
			if err != nil {
				yield(tableRow{}, err)
				return
			}
			t := tables[number]
			values := r[2 : 2+len(t.columns)]
			for i, sign := range unquote(r[1]) {
				switch sign {
				case 't':
					values[i] = quoteText(unquoteBlob(values[i]))
				case '+', '-':
					values[i] = jsontext.Value(strings.TrimPrefix(string(sign), "+") + infinite)
				}
			}
			if !yield(tableRow{t, values}, nil) {
				return
			}
		}
	}
}

// selectAll returns a query for the rows of all tables: the number of the table, a sign
// for each column, and the columns. The sign marks what the API cannot show: + and - are
// infinite, and t is text, which is sent as a blob because it need not be UTF-8.
func selectAll(tables []*tableItem) string {
	width := 0
	for _, t := range tables {
		width = max(width, len(t.columns))
	}
	parts := make([]string, len(tables))
	for i, t := range tables {
		columns := quoteNames(t.columns)
		signs := make([]string, len(columns))
		for j, c := range columns {
			signs[j] = fmt.Sprintf("CASE typeof(%s) WHEN 'text' THEN 't' WHEN 'real' THEN iif(abs(%[1]s)=%[2]s,iif(%[1]s>0,'+','-'),'.') ELSE '.' END", c, infinite)
			columns[j] = fmt.Sprintf("iif(typeof(%s)='text',CAST(%[1]s AS BLOB),%[1]s)", c)
		}
		for len(columns) < width {
			columns = append(columns, "NULL")
		}
		parts[i] = fmt.Sprintf("SELECT %d,concat(%s),%s FROM %s", i, strings.Join(signs, ","), strings.Join(columns, ","), sqlite3.QuoteIdentifier(t.name))
	}
	return strings.Join(parts, " UNION ALL ")
}
