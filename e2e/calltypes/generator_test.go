package calltypes

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
)

// values has the literals that a column of each type can store.
var values = map[string][]string{
	"INTEGER": {"0", "1", "2", "-1", "9007199254740993", "9223372036854775807", "-9223372036854775808"},
	"REAL":    {"1", "2", "1.5", ".5e1", "9007199254740993", "1e18", "1e308", "9e999", "-9e999"},
	"TEXT":    {"'1'", "'2'", "''", "'a'", "'1e999'", "'9007199254740993'", `'{"a":[1]}'`, "char(0)"},
	"BLOB":    {"x''", "x'31'", "x'ff00'"},
}

var (
	storedTypes = []string{"INTEGER", "REAL", "TEXT", "BLOB"}
	columnNames = []string{"a", "b", "c", "d", "oid"}
)

// In these templates, each _ stands for an expression.
var (
	operators = strings.Split(`_ + _;_ - _;_ * _;_ / _;_ % _;_ || _;_ & _;_ << _;_ = _;_ <> _;_ <= _;_ AND _;_ OR _;NOT _;- _;+ _;~ _;`+
		`_ IS _;_ IS NOT _;_ IS DISTINCT FROM _;_ ISNULL;_ NOT NULL;_ IN (_, _);_ NOT IN ();_ BETWEEN _ AND _;_ NOT LIKE _;`+
		`_ LIKE _ ESCAPE '!';_ GLOB _;_ COLLATE NOCASE;(_);(_, _) = (_, _);CASE WHEN _ THEN _ END;CASE _ WHEN _ THEN _ ELSE _ END;`+
		`CAST(_ AS INTEGER);CAST(_ AS REAL);CAST(_ AS TEXT);CAST(_ AS BLOB);CAST(_ AS NUMERIC);CAST(_ AS VARCHAR(5));`+
		`'[1,"a"]' -> _;'[1,"a"]' ->> _`, ";")
	functions = strings.Split(`coalesce(_, _);ifnull(_, _);coalesce(_, _, _);iif(_, _, _);iif(_, _);nullif(_, _);min(_, _);max(_, _);`+
		`abs(_);length(_);octet_length(_);lower(_);upper(_);trim(_);ltrim(_, _);rtrim(_);replace(_, _, _);substr(_, _);`+
		`substring(_, _, _);instr(_, _);unicode(_);sign(_);round(_);typeof(_);hex(_);quote(_);json_array(_);json_object('a', _);`+
		`json_valid(_);json_array_length(_);json(_);date(_);time(_);datetime(_);strftime(_, _);unixepoch(_);julianday(_);`+
		`format(_, _);likely(_);random();randomblob(1);changes()`, ";")
	aggregates = strings.Split(`count(*);count(_);count(DISTINCT _);min(_);max(_);sum(_);avg(_);total(_);group_concat(_);`+
		`json_group_array(_);json_group_object('a', _);max(_ ORDER BY _, _);count(*) FILTER (WHERE _)`, ";")
	windows = strings.Split(`row_number() OVER ();rank() OVER (ORDER BY _);count(_) OVER ();sum(_) OVER ();lag(_) OVER ();`+
		`max(_) OVER (ROWS BETWEEN 2 PRECEDING AND 1 PRECEDING);first_value(_) OVER ();nth_value(_, 2) OVER ()`, ";")
	hole = regexp.MustCompile(`\b_\b`)
)

// A relation is SQL for a table or a query, and the names of its columns.
type relation struct {
	sql     string
	columns []string
}

// A table is a STRICT table.
type table struct {
	relation
	// choices has the literals that each stored column can take.
	choices map[string][]string
}

// A generator makes SQL, of which some does not compile.
type generator struct {
	*rand.Rand
	tables  []table
	sources []relation // the tables, views and common tables that a query can read
	aliases int
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// names returns n different names of columns.
func (g *generator) names(n int) (names []string) {
	for _, i := range g.Perm(len(columnNames))[:n] {
		names = append(names, columnNames[i])
	}
	return names
}

// createTable adds a table, and returns its definition.
func (g *generator) createTable(name string) string {
	t := table{relation{name, g.names(2 + g.IntN(3))}, map[string][]string{}}
	var definitions []string
	options := "STRICT"
	for i, column := range t.columns {
		stored := pick(g, storedTypes...)
		declared, choices := stored, values[stored]
		if g.oneIn(6) {
			declared, choices = "ANY", slices.Concat(choices, values[pick(g, storedTypes...)])
		}
		switch {
		case i == 0 && g.oneIn(2):
			declared += pick(g, " PRIMARY KEY", " PRIMARY KEY DESC")
			options += pick(g, "", ", WITHOUT ROWID")
		case i > 1 && g.oneIn(4):
			declared = fmt.Sprintf(pick(g, "ANY AS (%s)", "TEXT AS (CAST(%s AS TEXT))"), t.columns[0]) + pick(g, " STORED", " VIRTUAL")
			choices = nil
		case g.oneIn(4):
			choices = append([]string{"NULL", "NULL"}, choices...)
		default:
			declared += " NOT NULL"
		}
		if choices != nil {
			t.choices[column] = choices
		}
		definitions = append(definitions, column+" "+declared)
	}
	g.tables, g.sources = append(g.tables, t), append(g.sources, t.relation)
	return fmt.Sprintf("CREATE TABLE %s (%s) %s", name, strings.Join(definitions, ", "), options)
}

func (g *generator) insert(t table) string {
	var columns, row []string
	for _, column := range t.columns {
		if choices := t.choices[column]; choices != nil {
			columns, row = append(columns, column), append(row, pick(g, choices...))
		}
	}
	return fmt.Sprintf("INSERT OR REPLACE INTO %s (%s) VALUES (%s)", t.sql, strings.Join(columns, ", "), strings.Join(row, ", "))
}

// write returns a statement that changes rows and returns some.
func (g *generator) write() string {
	t := pick(g, g.tables...)
	change := pick(g, g.insert(t), g.insert(t), "DELETE FROM "+t.sql+" WHERE random() % 4 = 0",
		fmt.Sprintf("UPDATE OR REPLACE %s SET %s = %s", t.sql, t.columns[1], pick(g, t.choices[t.columns[1]]...)))
	return change + " RETURNING " + pick(g, "*", "*, rowid", g.expression(t.columns, 2)+" AS x, "+pick(g, t.columns...))
}

func (g *generator) fill(template string, columns []string, depth int) string {
	return hole.ReplaceAllStringFunc(template, func(string) string { return g.expression(columns, depth-1) })
}

// expression returns an expression that may use the given columns.
func (g *generator) expression(columns []string, depth int) string {
	switch n := g.IntN(20); {
	case (depth <= 0 || n < 7) && len(columns) > 0 && !g.oneIn(5):
		return pick(g, columns...)
	case depth <= 0 || n < 7:
		return pick(g, append([]string{"NULL", "TRUE", "0x7fffffffffffffff", ":p"}, values[pick(g, storedTypes...)]...)...)
	case n < 13:
		return g.fill(pick(g, operators...), columns, depth)
	case n < 18:
		return g.fill(pick(g, functions...), columns, depth)
	}
	return pick(g, "(", "(", "(", "EXISTS (") + g.query(columns, 1, depth-1).sql + ")"
}

// query returns a query with the given number of columns, or with any number for 0. It may use the outer columns.
func (g *generator) query(outer []string, width, depth int) relation {
	if depth > 0 && g.oneIn(6) {
		return g.with(outer, width, depth)
	}
	q := g.simpleQuery(outer, width, depth)
	for q.columns != nil && g.oneIn(5) {
		q.sql += pick(g, " UNION ", " UNION ALL ", " UNION ALL ", " EXCEPT ", " INTERSECT ") + g.simpleQuery(outer, len(q.columns), depth-1).sql
	}
	if g.oneIn(8) {
		q.sql += pick(g, " LIMIT 0", " LIMIT 5", " ORDER BY 1 DESC", " LIMIT 5 OFFSET 1")
	}
	return q
}

// with returns a query with a common table, which may be recursive, and may hide a table.
func (g *generator) with(outer []string, width, depth int) relation {
	common := relation{pick(g, "w", "w", "t0"), g.names(2)}
	body := g.query(outer, 2, depth-1).sql
	if g.oneIn(2) {
		body = fmt.Sprintf("SELECT * FROM (%s) UNION ALL SELECT %s, %s FROM %s LIMIT 12",
			body, common.columns[1], g.expression(common.columns, 1), common.sql)
	}
	before := g.sources
	g.sources = append(slices.Clone(before), common, common, common)
	q := g.simpleQuery(outer, width, depth-1)
	g.sources = before
	q.sql = fmt.Sprintf("WITH %s (%s) AS %s (%s) %s",
		common.sql, strings.Join(common.columns, ", "), pick(g, "", "MATERIALIZED", "NOT MATERIALIZED"), body, q.sql)
	return q
}

func (g *generator) simpleQuery(outer []string, width, depth int) relation {
	if width == 1 && g.oneIn(10) {
		return relation{g.fill("VALUES (_), (_)", outer, 1), []string{"column1"}}
	}
	from := g.from(depth)
	columns := slices.Concat(from.columns, from.columns, outer)
	tail := pick(g, "", "", "", "", "", " WHERE _", " WHERE 0", " GROUP BY _")
	if width == 0 && g.oneIn(4) {
		star := pick(g, "*", "*", "*, count(*)", fmt.Sprintf("s%d.*", g.aliases))
		return relation{sql: "SELECT " + star + " FROM " + from.sql + g.fill(tail, from.columns, 1)}
	}
	if width == 0 {
		width = 1 + g.IntN(3)
	}
	names := g.names(width)
	var list []string
	for i, name := range names {
		result := g.expression(columns, depth)
		switch g.IntN(12) {
		case 0:
			result = fmt.Sprintf(pick(g, "%s", "%s", "coalesce(%s, 0)", "%s + 1"), g.fill(pick(g, aggregates...), columns, 1))
		case 1:
			result = g.fill(pick(g, windows...), columns, 1)
		}
		if slices.Contains(columns, result) && g.oneIn(2) {
			names[i] = result[strings.Index(result, ".")+1:]
		} else {
			result += pick(g, " AS "+name, " "+name, ` "`+name+`"`, " AS '"+name+"'")
		}
		list = append(list, result)
	}
	sql := "SELECT " + pick(g, "", "", "DISTINCT ") + strings.Join(list, ", ") + " FROM " + from.sql
	return relation{sql + g.fill(tail, from.columns, 1), names}
}

// from returns a FROM clause, and the ways to refer to its columns.
func (g *generator) from(depth int) (from relation) {
	var earlier []string
	for i := range pick(g, 1, 1, 2, 2, 3) {
		source := pick(g, g.sources...)
		if depth > 0 && g.oneIn(3) {
			source = g.query(nil, pick(g, 0, 1, 2, 3), depth-1)
			source.sql = "(" + source.sql + ")"
		}
		g.aliases++
		alias := fmt.Sprintf("s%d", g.aliases)
		joined := source.sql + pick(g, " ", " AS ") + alias
		own := slices.Clone(source.columns)
		if source.sql[0] == 't' && g.oneIn(8) {
			own = append(own, "rowid")
		}
		var shared []string
		for _, name := range own {
			from.columns = append(from.columns, alias+"."+name, alias+"."+name)
			if slices.Contains(earlier, name) {
				shared = append(shared, name)
			} else {
				from.columns = append(from.columns, name)
			}
		}
		isAmbiguous := func(name string) bool { return slices.Contains(shared, name) }
		join := pick(g, " JOIN ", " LEFT JOIN ", " LEFT OUTER JOIN ", " RIGHT JOIN ", " FULL JOIN ", " CROSS JOIN ", ", ")
		switch {
		case i == 0:
			from.sql = joined
		case shared != nil && g.oneIn(3):
			from.sql += join + joined + " USING (" + strings.Join(shared, ", ") + ")"
		case join != ", " && g.oneIn(4):
			from.sql += " NATURAL" + join + joined
		default:
			from.columns = slices.DeleteFunc(from.columns, isAmbiguous)
			from.sql += join + joined + g.fill(pick(g, " ON _ = _", " ON 0", " ON 1"), from.columns, 1)
		}
		if i > 0 && g.oneIn(12) {
			from.sql = "(" + from.sql + ")"
		}
		earlier = append(earlier, source.columns...)
	}
	return from
}
