package application

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A column has few distinct values, so many rows tie on it. Its first values are the most frequent.
type column struct {
	name, declaration string
	values            []any
	// skew is the percentage of the remaining rows that each value takes.
	skew int
}

// An index has a key, and is partial if it has a condition on some other columns.
type index struct{ key, condition []*column }

// A page is a search whose condition suits one index, and whose order suits the same index or another.
type page struct{ filter, order index }

// A table has the columns id, version and at, in addition to the generated columns. Each UPDATE increments version.
type table struct {
	name    string
	columns []*column
	indexes []index
	// pages lists the searches for which the best index depends on the parameters.
	pages []page
}

// timeRange is the number of distinct values in the column at.
const timeRange = 10_000

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func newColumn(r *rand.Rand, name string) *column {
	c := &column{name: name, declaration: "INT", skew: pick(r, 30, 50, 90, 98, 98)}
	switch r.IntN(3) {
	case 0:
		c.values = pick(r, []any{0, 1}, []any{1, 0})
	case 1:
		c.declaration = pick(r, "TEXT", "TEXT COLLATE NOCASE")
		c.values = []any{"amber", "azure", "blue", "brown", "coral"}[:2+r.IntN(4)]
	default:
		first := r.IntN(10)
		for i := range 2 + r.IntN(6) {
			c.values = append(c.values, first+i)
		}
	}
	return c
}

// draw returns each value with the given percentage of the probability that the values before it have left.
func (c *column) draw(r *rand.Rand, skew int) any {
	for _, value := range c.values {
		if r.IntN(100) < skew {
			return value
		}
	}
	return pick(r, c.values...)
}

func (c *column) stored(r *rand.Rand) any { return c.draw(r, c.skew) }

// wanted returns a value to search for. Applications ask for rare values more often than they store them.
func (c *column) wanted(r *rand.Rand) any { return c.draw(r, 55) }

func newTable(r *rand.Rand, name string, withPartial bool) *table {
	t := &table{name: name}
	for i := range 5 {
		t.columns = append(t.columns, newColumn(r, fmt.Sprint("c", i)))
	}
	for range 2 {
		columns := t.shuffled(r)
		single := index{key: columns[:1]}
		composite := index{key: columns[1 : 3+r.IntN(2)]}
		t.indexes = append(t.indexes, single, composite)
		t.pages = append(t.pages, page{composite, single})
		if !withPartial {
			continue
		}
		columns = t.shuffled(r)
		partial := index{key: columns[:1+r.IntN(2)], condition: columns[pick(r, 3, 3, 3, 4):]}
		t.indexes = append(t.indexes, partial)
		t.pages = append(t.pages, page{partial, partial})
	}
	return t
}

func (t *table) shuffled(r *rand.Rand) []*column {
	columns := slices.Clone(t.columns)
	r.Shuffle(len(columns), func(i, j int) { columns[i], columns[j] = columns[j], columns[i] })
	return columns
}

// definition returns the script that creates t with its view and its triggers, but without indexes.
func (t *table) definition(joined *table) string {
	var columns []string
	for _, c := range t.columns {
		columns = append(columns, c.name+" "+c.declaration)
	}
	return fmt.Sprintf(`
CREATE TABLE %[1]s(id INTEGER PRIMARY KEY AUTOINCREMENT, version INT NOT NULL, at INT, %[2]s);
CREATE VIEW %[1]s_view AS SELECT a.* FROM %[1]s a JOIN %[3]s b ON b.id = a.at %% 1000;
CREATE TRIGGER %[1]s_updated AFTER UPDATE ON %[1]s BEGIN
  INSERT INTO audit VALUES('%[1]s', new.id, 1) ON CONFLICT DO UPDATE SET updates = updates + 1;
END;`, t.name, strings.Join(columns, ", "), joined.name)
}

// auditDefinition creates the table in which the triggers count the updates of each row.
const auditDefinition = "CREATE TABLE audit(name, id, updates, PRIMARY KEY(name, id)) WITHOUT ROWID;"

// indexDefinitions returns the script that creates the indexes of t.
func (t *table) indexDefinitions(r *rand.Rand) string {
	var script strings.Builder
	for i, x := range t.indexes {
		var key, terms []string
		for _, c := range x.key {
			key = append(key, c.name)
		}
		fmt.Fprintf(&script, "\nCREATE INDEX %s_%d ON %[1]s(%[3]s%s)", t.name, i, strings.Join(key, ", "), pick(r, "", ", at", ", at"))
		for _, c := range x.condition {
			terms = append(terms, c.name+" = "+literal(c.wanted(r)))
		}
		if terms != nil {
			script.WriteString(" WHERE " + strings.Join(terms, " AND "))
		}
		script.WriteString(";")
	}
	return script.String()
}

// literal returns the SQL for a generated value, which never contains a quote.
func literal(value any) string {
	if text, ok := value.(string); ok {
		return "'" + text + "'"
	}
	return fmt.Sprint(value)
}
