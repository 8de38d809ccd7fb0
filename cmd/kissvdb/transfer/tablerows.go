package transfer

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
)

// maxTerms is the size of the groups that keep a query within SQLite's limits on the terms of a compound
// SELECT and on the arguments of a function.
const maxTerms = 100

// maxWidth is how many values fit into a row of selectAll. SQLite allows 2,000 columns, of which that query needs two.
const maxWidth = 1998

// A tableRow is a row and its table.
type tableRow struct {
	table  *schemaTable
	values []jsontext.Value
}

// rows returns the rows of tables, table by table. A single query reads them all, so that
// they come from one snapshot.
func (c cluster) rows(ctx context.Context, tables []*schemaTable) iter.Seq2[tableRow, error] {
	return func(yield func(tableRow, error) bool) {
		if len(tables) == 0 {
			return
		}
		var firstHalf []jsontext.Value // See selectTable.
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
			values := r[2 : 2+selectedWidth(t)]
			for i, tag := range unquote(r[1]) {
				switch tag {
				case 't':
					values[i] = quoteText(unquoteBlob(values[i]))
				case '+', '-':
					values[i] = jsontext.Value(strings.TrimPrefix(string(tag), "+") + infinite)
				}
			}
			if len(values) < len(t.columns) {
				if firstHalf == nil {
					firstHalf = values
					continue
				}
				values, firstHalf = slices.Concat(firstHalf, values)[:len(t.columns)], nil
			}
			if !yield(tableRow{t, values}, nil) {
				return
			}
		}
	}
}

// rowsInParts is like rows, but calls split and uses several queries if one is too large for the node.
func (c cluster) rowsInParts(ctx context.Context, tables []*schemaTable, split func()) iter.Seq2[tableRow, error] {
	return func(yield func(tableRow, error) bool) {
	parts:
		for rest, size := tables, len(tables); len(rest) > 0; {
			size = min(size, len(rest))
			started := false
			for r, err := range c.rows(ctx, rest[:size]) {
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

// selectAll returns a query for the rows of all tables. Each row has the table's index, a
// string with one tag per column, and the columns. A tag marks what the API cannot
// represent: + and - are infinities, and t is text, which is sent as a blob because it
// need not be UTF-8.
func selectAll(tables []*schemaTable) string {
	all := make([]selection, len(tables))
	for i, t := range tables {
		all[i] = selectTable(i, t)
	}
	united := unite(all)
	var tags, tagGroups, values []string
	for i := range united.width {
		tags = append(tags, fmt.Sprintf("CASE typeof(c%d) WHEN 'text' THEN 't'"+
			" WHEN 'real' THEN iif(abs(c%[1]d)=%[2]s,iif(c%[1]d>0,'+','-'),'.') ELSE '.' END", i, infinite))
		values = append(values, fmt.Sprintf("iif(typeof(c%d)='text',CAST(c%[1]d AS BLOB),c%[1]d)", i))
	}
	for group := range slices.Chunk(tags, maxTerms) {
		tagGroups = append(tagGroups, "concat("+strings.Join(group, ",")+")")
	}
	return "SELECT n," + strings.Join(tagGroups, "||") + "," + strings.Join(values, ",") + " FROM " + united.from
}

// A selection is a SELECT whose rows have the index of a table and width values.
type selection struct {
	columns, from string
	width         int
}

// selectedWidth returns the width of the selection of a table.
func selectedWidth(t *schemaTable) int {
	if len(t.columns) > maxWidth {
		return (len(t.columns) + 1) / 2
	}
	return len(t.columns)
}

// selectTable returns the selection of the table with an index. If the table is wider than maxWidth, each of its rows
// becomes two consecutive rows with half of the values.
func selectTable(index int, t *schemaTable) selection {
	columns, from, width := quoteNames(t.columns), sqlite3.QuoteIdentifier(t.name), selectedWidth(t)
	if width < len(columns) {
		for i := range width {
			second := "NULL"
			if width+i < len(columns) {
				second = "t." + columns[width+i]
			}
			columns[i] = fmt.Sprintf("iif(half.column1,%s,t.%s)", second, columns[i])
		}
		from += " t CROSS JOIN (VALUES(0),(1)) half" // SQLite never reorders a CROSS JOIN.
	}
	// The plus sign removes the affinity of a column, which could convert the values of other tables.
	return selection{strconv.Itoa(index) + ",+" + strings.Join(columns[:width], ",+"), from, width}
}

// unite returns a selection with the rows of all parts in order, padded with NULL. Its columns are named n, c0,
// c1 and so on.
func unite(parts []selection) selection {
	if len(parts) > maxTerms {
		var groups []selection
		for group := range slices.Chunk(parts, maxTerms) {
			groups = append(groups, unite(group))
		}
		return unite(groups)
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
	// The OFFSET keeps SQLite from copying the expressions of the outer query into each term.
	from.WriteString(" LIMIT -1 OFFSET 0)")
	return selection{"*", from.String(), width}
}
