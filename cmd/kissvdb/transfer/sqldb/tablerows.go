package sqldb

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// maxTerms is the maximum number of terms in a generated compound SELECT, and of arguments in a generated
// function call. Longer lists are split into groups to stay within SQLite's limits.
const maxTerms = 100

// maxWidth is the maximum number of table columns in one result row of selectAll. SQLite allows 2,000
// result columns, and selectAll uses two for the table index and the type tags.
const maxWidth = 1998

// A TableRow is a row and its table.
type TableRow struct {
	Table  *Table
	Values []jsontext.Value
}

// Rows returns the rows of tables, table by table. A single query reads them all, so that
// they come from one snapshot.
func (c Cluster) Rows(ctx context.Context, tables []*Table) iter.Seq2[TableRow, error] {
	return func(yield func(TableRow, error) bool) {
		if len(tables) == 0 {
			return
		}
		// A row of a very wide table arrives as two result rows (see selectTable). firstHalf holds the
		// first until the second arrives.
		var firstHalf []jsontext.Value
		for r, err := range c.Query(ctx, selectAll(tables)) {
			number := 0
			if err == nil {
				number, err = strconv.Atoi(string(r[0]))
			}
			if err != nil {
				yield(TableRow{}, err)
				return
			}
			t := tables[number]
			values := r[2 : 2+selectedWidth(t)]
			for i, tag := range row.Unquote(r[1]) {
				switch tag {
				case 't':
					values[i] = row.QuoteText(row.UnquoteBlob(values[i]))
				case '+', '-':
					values[i] = jsontext.Value(strings.TrimPrefix(string(tag), "+") + row.Infinite)
				}
			}
			if len(values) < len(t.Columns) {
				if firstHalf == nil {
					firstHalf = values
					continue
				}
				values, firstHalf = slices.Concat(firstHalf, values)[:len(t.Columns)], nil
			}
			if !yield(TableRow{Table: t, Values: values}, nil) {
				return
			}
		}
	}
}

// RowsInParts is like Rows, but falls back to several smaller queries if the node refuses a query as
// too large. It calls split() each time that happens.
func (c Cluster) RowsInParts(ctx context.Context, tables []*Table, split func()) iter.Seq2[TableRow, error] {
	return func(yield func(TableRow, error) bool) {
	parts:
		for rest, size := tables, len(tables); len(rest) > 0; {
			size = min(size, len(rest))
			started := false
			for r, err := range c.Rows(ctx, rest[:size]) {
				if !started && size > 1 && isTooLarge(err) {
					split()
					size = (size + 1) / 2
					continue parts
				}
				started = true
				if !yield(r, err) || err != nil {
					return
				}
			}
			rest = rest[size:]
		}
	}
}

// isTooLarge reports whether a query was refused for its length or for the memory that it needs.
func isTooLarge(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && (refused.Code == client.ErrPayloadTooLarge ||
		refused.SQLiteCode == "SQLITE_TOOBIG" || refused.SQLiteCode == "SQLITE_NOMEM")
}

// selectAll returns one query for the rows of all tables. Each result row consists of the table's index in
// tables, a string with a one-character type tag for each column, and the column values. The tags mark
// values that the API's JSON cannot represent: "+" and "-" are the infinities, and "t" is text, which is
// sent as a blob because it need not be valid UTF-8.
func selectAll(tables []*Table) string {
	all := make([]selection, len(tables))
	for i, t := range tables {
		all[i] = selectTable(i, t)
	}
	united := unionAll(all)
	var tags, tagGroups, values []string
	for i := range united.width {
		tags = append(tags, fmt.Sprintf("CASE typeof(c%d) WHEN 'text' THEN 't'"+
			" WHEN 'real' THEN iif(abs(c%[1]d)=%[2]s,iif(c%[1]d>0,'+','-'),'.') ELSE '.' END", i, row.Infinite))
		values = append(values, fmt.Sprintf("iif(typeof(c%d)='text',CAST(c%[1]d AS BLOB),c%[1]d)", i))
	}
	for group := range slices.Chunk(tags, maxTerms) {
		tagGroups = append(tagGroups, "concat("+strings.Join(group, ",")+")")
	}
	return "SELECT n," + strings.Join(tagGroups, "||") + "," + strings.Join(values, ",") + " FROM " + united.from
}

// A selection is a SELECT statement under construction. Each of its rows consists of a table index followed
// by width column values.
type selection struct {
	columns, from string
	width         int
}

// selectedWidth returns the number of column values in each row that selectTable produces for t.
func selectedWidth(t *Table) int {
	if len(t.Columns) > maxWidth {
		return (len(t.Columns) + 1) / 2
	}
	return len(t.Columns)
}

// selectTable returns a selection of all rows of t, each labeled with index. If t has more than maxWidth
// columns, each row is split into two consecutive rows with half of the values each.
func selectTable(index int, t *Table) selection {
	columns, from, width := row.QuoteNames(t.Columns), sqlite3.QuoteIdentifier(t.Name), selectedWidth(t)
	if width < len(columns) {
		for i := range width {
			second := "NULL"
			if width+i < len(columns) {
				second = "t." + columns[width+i]
			}
			columns[i] = fmt.Sprintf("iif(half.column1,%s,t.%s)", second, columns[i])
		}
		// SQLite never reorders a CROSS JOIN, so the two halves of a row stay adjacent.
		from += " t CROSS JOIN (VALUES(0),(1)) half"
	}
	// The unary plus removes a column's affinity, which could otherwise convert the values of other tables
	// in the UNION ALL.
	return selection{strconv.Itoa(index) + ",+" + strings.Join(columns[:width], ",+"), from, width}
}

// unionAll returns a selection with the rows of all parts in order, padded with NULL to the same width. Its
// columns are named n, c0, c1 and so on.
func unionAll(parts []selection) selection {
	if len(parts) > maxTerms {
		var groups []selection
		for group := range slices.Chunk(parts, maxTerms) {
			groups = append(groups, unionAll(group))
		}
		return unionAll(groups)
	}
	width := 0
	for _, part := range parts {
		width = max(width, part.width)
	}
	var from strings.Builder
	from.WriteString("(SELECT NULL n")
	for i := range width {
		fmt.Fprintf(&from, ",NULL c%d", i)
	}
	from.WriteString(" WHERE 0")
	for _, part := range parts {
		padding := strings.Repeat(",NULL", width-part.width)
		fmt.Fprintf(&from, " UNION ALL SELECT %s%s FROM %s", part.columns, padding, part.from)
	}
	// The OFFSET does not change the result. It keeps SQLite's optimizer from copying the expressions of
	// the outer query into each SELECT of the UNION ALL.
	from.WriteString(" LIMIT -1 OFFSET 0)")
	return selection{"*", from.String(), width}
}
