package rowtype

import (
	"maps"
	"slices"
	"strconv"
)

// A column belongs to a table or to the result of a query.
type column struct {
	name   string // folded; empty if SQLite makes up the name
	kinds  Kinds
	hidden bool // * omits the column
	merged bool // USING has merged the column into an earlier one
}

// A relation is a list of columns. It is nil if even their number is unknown.
type relation []column

// mix returns the columns that have the rows of both r and other.
func (r relation) mix(other relation) relation {
	if len(r) != len(other) {
		return nil
	}
	mixed := slices.Clone(r)
	for i := range mixed {
		mixed[i].kinds = mix(r[i].kinds, other[i].kinds)
	}
	return mixed
}

// A result describes what a query returns.
type result struct {
	columns relation
	hasRow  bool // the query is known to return a row
}

// An environment has the names that a FROM clause can use.
type environment struct {
	schema *Schema
	common map[string]*commonTable
}

// A commonTable is a common table expression.
type commonTable struct {
	env     environment
	names   []string // nil if the query names the columns
	body    phrase
	columns relation
	started bool // columns is being computed, or is complete
	reads   int  // how often columns has been asked for
}

// statement returns the columns of a query, or of the RETURNING clause of a write.
func (e environment) statement(p phrase) relation {
	e, p = e.with(p)
	if p.isQuery() {
		return e.query(p).columns
	}
	_, returned := p.cut("returning")
	p.next()
	if p.accept("or") {
		p.next()
	}
	p.accept("into", "from")
	name := last(p.qualifiedName())
	target := e.schema.object(name)
	if !target.checksWrites {
		return nil
	}
	columns := slices.Clone(target.columns)
	for i, c := range columns {
		if c.kinds&FiniteReal != 0 {
			columns[i].kinds |= SmallInteger // RETURNING can see a whole REAL as the integer that SQLite stores for it.
		}
	}
	s := &scope{env: e, sources: []source{{name, columns}}}
	return s.results(returned).withBare(0)
}

// with adds the tables of the WITH clause that p may begin with, and returns the rest of p.
func (e environment) with(p phrase) (environment, phrase) {
	if !p.accept("with") {
		return e, p
	}
	inner := environment{e.schema, map[string]*commonTable{}}
	maps.Copy(inner.common, e.common)
	p.accept("recursive")
	for more := true; more; more = p.accept(",") {
		table := &commonTable{env: inner}
		inner.common[p.next().name()] = table
		table.names = p.at(0).inner.names()
		_, p = p.cut("as")
		p.accept("not")
		p.accept("materialized")
		table.body = p.next().inner
	}
	return inner, p
}

// resolve returns the columns of t. A recursive table begins with the columns of its first SELECT, and widens them until
// they are stable.
func (t *commonTable) resolve() relation {
	t.reads++
	if t.started {
		return t.columns
	}
	t.started = true
	first, _ := t.body.cut("union")
	t.columns = t.rename(t.env.query(first).columns)
	for widens := len(first) < len(t.body); widens; {
		before, reads := t.columns, t.reads
		t.columns = before.mix(t.env.query(t.body).columns)
		widens = t.reads > reads && !slices.Equal(before, t.columns)
	}
	return t.columns
}

func (t *commonTable) rename(columns relation) relation {
	for i := range min(len(columns), len(t.names)) {
		columns[i].name = t.names[i]
	}
	return columns
}

// query examines a SELECT or VALUES, which may be compound.
func (e environment) query(p phrase) result {
	e, p = e.with(p)
	var all result
	for i, part := range p.split("union", "intersect", "except") {
		part.accept("all")
		if one := e.simpleQuery(part); i == 0 {
			all = one
		} else {
			all = result{columns: all.columns.mix(one.columns)}
		}
	}
	return all
}

func (e environment) simpleQuery(p phrase) result {
	if p.next().is("values") {
		return result{columns: e.values(p)}
	}
	p.accept("distinct", "all")
	head, _ := p.cut("where", "group", "having", "window", "order", "limit")
	list, from := head.cut("from")
	s := &scope{env: e}
	if !s.join(from) {
		return result{}
	}
	columns := s.results(list)
	_, windows := p.cut("window")
	if p.has("group") || !e.schema.mayAggregate(list, false) && !e.schema.mayAggregate(windows, false) {
		return result{columns: columns.withBare(0)}
	}
	return result{columns.withBare(Null), s.aggregates && !p.has("having", "limit")}
}

func (e environment) values(p phrase) (columns relation) {
	for i, row := range p.split(",") {
		if one := (&scope{env: e}).results(row.at(0).inner); i == 0 {
			columns = one
		} else {
			columns = columns.mix(one)
		}
	}
	for i := range columns {
		columns[i].name = "column" + strconv.Itoa(i+1)
	}
	return columns
}

// withBare replaces bare in all columns.
func (r relation) withBare(replacement Kinds) relation {
	for i, c := range r {
		if c.kinds&bare != 0 {
			r[i].kinds = c.kinds&^bare | replacement
		}
	}
	return r
}

func last(parts []string) string { return parts[len(parts)-1] }
