package application

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

// A statement is SQL that the application repeats, with a source of values for each parameter.
type statement struct {
	sql    string
	params []func(*rand.Rand) any
	// updates is the table of an UPDATE, which returns the id and the version of each changed row.
	updates string
}

func (s *statement) add(sql string, params ...func(*rand.Rand) any) {
	s.sql += sql
	s.params = append(s.params, params...)
}

func (s *statement) bind(r *rand.Rand) client.Statement {
	bound := client.Statement{SQL: s.sql}
	for _, draw := range s.params {
		bound.Params = append(bound.Params, draw(r))
	}
	return bound
}

// inline returns the text of s with its parameters written as literals.
func inline(s client.Statement) string {
	sql := s.SQL
	for _, value := range s.Params {
		sql = strings.Replace(sql, "?", literal(value), 1)
	}
	return sql
}

func drawTime(r *rand.Rand) any  { return r.IntN(timeRange) }
func drawLimit(r *rand.Rand) any { return 1 + r.IntN(3) }

// addSource appends FROM and WHERE. Applications create indexes for their statements, so the condition is derived
// from the index x.
func (s *statement) addSource(r *rand.Rand, t *table, x index) {
	s.add(" FROM " + t.name + pick(r, "", "", "", "_view"))
	columns := x.key[:min(2+r.IntN(2), len(x.key))]
	if x.condition != nil {
		columns = slices.Concat(x.condition, x.key[:r.IntN(2)])
	}
	conjunction := " WHERE "
	for _, c := range columns {
		s.add(conjunction)
		s.addTerm(r, c)
		conjunction = " AND "
	}
	if r.IntN(5) == 0 {
		s.add(" AND at > ?", drawTime)
	}
}

func (s *statement) addTerm(r *rand.Rand, c *column) {
	prefix := func(r *rand.Rand) any { return fmt.Sprintf("%.*s%%", r.IntN(3), fmt.Sprint(c.wanted(r))) }
	switch r.IntN(14) {
	case 0:
		s.add(c.name+" IN (?, ?)", c.wanted, c.wanted)
	case 1:
		s.add(c.name+pick(r, " >= ?", " <> ?", " IS ?"), c.wanted)
	case 2:
		s.add(c.name+" LIKE ?", prefix)
	case 3:
		s.add("(? OR "+c.name+" = ?)", func(r *rand.Rand) any { return r.IntN(2) }, c.wanted)
	default:
		s.add(c.name+" = ?", c.wanted)
	}
}

// addPage appends a query for the ids of a few rows. If ties is true, the query plan decides which rows these are.
func (s *statement) addPage(r *rand.Rand, t *table, ties bool) {
	p := pick(r, t.pages...)
	if r.IntN(4) == 0 {
		p = page{pick(r, t.indexes...), pick(r, t.indexes...)}
	}
	s.addPageOf(r, t, p, ties)
}

// addPageOf is like addPage for the given search.
func (s *statement) addPageOf(r *rand.Rand, t *table, p page, ties bool) {
	s.add("SELECT id")
	s.addSource(r, t, p.filter)
	s.add(" ORDER BY " + p.order.key[0].name + pick(r, "", "", " DESC"))
	if !ties {
		s.add(", id")
	}
	if r.IntN(4) == 0 {
		s.add(" LIMIT ?", drawLimit)
	} else {
		s.add(fmt.Sprint(" LIMIT ", drawLimit(r)))
	}
}

func newQuery(r *rand.Rand, t *table) *statement {
	s := &statement{}
	if r.IntN(3) > 0 {
		s.addPage(r, t, false)
		return s
	}
	s.add("SELECT count(*), coalesce(sum(id + version), 0)")
	s.addSource(r, t, pick(r, t.indexes...))
	s.add(pick(r, "", " GROUP BY "+pick(r, t.columns...).name))
	return s
}

// partialQueries returns the queries for which the application has created the partial indexes of t.
func partialQueries(r *rand.Rand, t *table) (queries []*statement) {
	for _, x := range t.indexes {
		for i := 0; i < 3 && x.condition != nil; i++ {
			s := &statement{}
			s.addPageOf(r, t, page{x, x}, false)
			queries = append(queries, s)
		}
	}
	return queries
}

func newChange(r *rand.Rand, t *table, ties bool) *statement {
	s := &statement{}
	if r.IntN(5) == 0 {
		s.add("DELETE FROM " + t.name)
	} else {
		c := pick(r, t.columns...)
		s.updates = t.name
		s.add("UPDATE "+t.name+" SET version = version + 1, at = ?, "+c.name+" = ?", drawTime, c.wanted)
	}
	s.add(" WHERE id IN (")
	s.addPage(r, t, ties)
	s.add(") RETURNING id, version")
	return s
}

func newInsert(t *table) *statement {
	s := &statement{}
	s.add("INSERT INTO "+t.name+" VALUES(NULL, 0, ?", drawTime)
	for _, c := range t.columns {
		s.add(", ?", c.stored)
	}
	s.add(")")
	return s
}

// An application is a schema with the statements that run on it.
type application struct {
	tables   []*table
	schema   string // creates the tables, views and triggers
	indexes  string
	analyzes bool

	queries []*statement
	defined []*statement // the writes whose effect does not depend on the query plan
	writes  []*statement // all writes
}

func newApplication(r *rand.Rand) *application {
	// The plans depend on the parameters because of partial indexes, statistics, or both.
	withPartial := r.IntN(3) > 0
	a := &application{schema: auditDefinition, analyzes: !withPartial || r.IntN(3) > 0}
	a.tables = []*table{newTable(r, "t0", withPartial), newTable(r, "t1", withPartial)}
	for _, t := range a.tables {
		a.schema += t.definition(pick(r, a.tables...))
		a.indexes += t.indexDefinitions(r)
		a.defined = append(a.defined, newInsert(t), newChange(r, t, false), newChange(r, t, false))
		for range 5 {
			a.queries = append(a.queries, newQuery(r, t))
			a.writes = append(a.writes, newChange(r, t, true))
		}
	}
	a.writes = append(a.writes, a.defined...)
	for _, t := range a.tables {
		a.queries = append(a.queries, partialQueries(r, t)...)
	}
	return a
}

// rows returns a script that inserts a few thousand rows into each table.
func (a *application) rows(r *rand.Rand) string {
	var script strings.Builder
	for _, t := range a.tables {
		insert := newInsert(t)
		for range 2000 + r.IntN(3000) {
			script.WriteString(inline(insert.bind(r)) + ";\n")
		}
	}
	return script.String()
}
