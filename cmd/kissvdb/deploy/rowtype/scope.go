package rowtype

import "slices"

// A source is a table of a FROM clause.
type source struct {
	name    string
	columns relation
}

// A scope has the columns that the expressions of one SELECT can use. It does not know the columns of enclosing queries.
type scope struct {
	env     environment
	sources []source
	// foreign counts the expressions so far that may use a column of an enclosing query.
	foreign int
	// aggregates is true once an expression is known to make the SELECT an aggregate.
	aggregates bool
}

// join adds the tables of a FROM clause, and reports whether their columns are known.
func (s *scope) join(from phrase) bool {
	var operator phrase
	for len(from) > 0 {
		end := from.index(",", "join")
		next := min(end+1, len(from))
		for from.at(next-1).is("join") && end > 1 && from[end-1].is("natural", "left", "right", "full", "outer", "inner", "cross") {
			end--
		}
		right := s.env.source(from[:end])
		if right.columns == nil {
			return false
		}
		_, using := from[:end].cut("using")
		s.add(right, operator, using.at(0).inner.names())
		operator, from = from[end:next], from[next:]
	}
	return true
}

// source returns a table of a FROM clause, with columns that the caller may change.
func (e environment) source(p phrase) (src source) {
	if p.at(0).is("(") {
		if inner := p.next().inner; inner.isQuery() {
			src.columns = e.query(inner).columns
		}
	} else {
		parts := p.qualifiedName()
		src.name = last(parts)
		if table := e.common[src.name]; table != nil && len(parts) == 1 {
			src.columns = slices.Clone(table.resolve())
		} else {
			src.columns = slices.Clone(e.schema.object(src.name).columns)
		}
		p.accept("(")
	}
	if p.accept("as") || len(p) > 0 && !p[0].is("on", "using", "indexed", "not") {
		src.name = p.next().name()
	}
	return src
}

// add joins a table to the earlier ones.
func (s *scope) add(right source, operator phrase, using []string) {
	keepsRight := operator.has("right", "full")
	for i := range right.columns {
		c := &right.columns[i]
		for _, left := range s.find("", c.name) {
			if slices.Contains(using, c.name) || operator.has("natural") && !left.hidden && !c.hidden {
				c.merged = true
				if keepsRight {
					left.kinds = mix(left.kinds, c.kinds)
				}
			}
		}
	}
	if keepsRight {
		for _, left := range s.sources {
			left.allowNull()
		}
	}
	if operator.has("left", "full") {
		right.allowNull()
	}
	s.sources = append(s.sources, right)
}

func (src source) allowNull() {
	for i := range src.columns {
		src.columns[i].kinds |= Null
	}
}

// find returns the columns that a name can refer to. The name of the table may be empty.
func (s *scope) find(table, name string) (found []*column) {
	for _, src := range s.sources {
		for i := range src.columns {
			if c := &src.columns[i]; name != "" && c.name == name && src.offers(table, c) {
				found = append(found, c)
			}
		}
	}
	return found
}

// offers reports whether a column of src can be reached through the name of a table, which may be empty.
func (src source) offers(table string, c *column) bool {
	return table == "" && !c.merged || table != "" && table == src.name
}

// reference returns the values of the column with a qualified name.
func (s *scope) reference(parts []string) (kinds Kinds) {
	found := s.find(tableOf(parts), last(parts))
	if found == nil {
		s.foreign++
		return Any
	}
	for _, c := range found {
		kinds |= c.kinds
	}
	return kinds | bare
}

// tableOf returns the table in the qualified name of a column, or "".
func tableOf(parts []string) string {
	if len(parts) < 2 {
		return ""
	}
	return parts[len(parts)-2]
}

// results returns the columns of the list that follows SELECT or RETURNING.
func (s *scope) results(list phrase) (columns relation) {
	for _, p := range list.split(",") {
		if p.at(len(p) - 1).is("*") {
			columns = append(columns, s.expand(tableOf(p.qualifiedName()))...)
		} else {
			columns = append(columns, s.result(p))
		}
	}
	return columns
}

// expand returns the columns of * or table.*.
func (s *scope) expand(table string) (columns relation) {
	for _, src := range s.sources {
		for _, c := range src.columns {
			if !c.hidden && src.offers(table, &c) {
				columns = append(columns, column{name: c.name, kinds: c.kinds | bare})
			}
		}
	}
	return columns
}

// result returns the column of an expression that may have an alias.
func (s *scope) result(p phrase) column {
	rest := p
	kinds := s.expression(&rest, 0)
	rest.accept("as")
	switch len(rest) {
	case 0:
		return column{name: implicitName(p), kinds: kinds}
	case 1:
		return column{name: rest[0].name(), kinds: kinds}
	}
	return column{kinds: Any}
}

// implicitName returns the name of the column that an expression consists of, or "".
func implicitName(p phrase) string {
	p, _ = p.cut("collate")
	if len(p) == 1 && p[0].is("(") {
		return implicitName(p[0].inner)
	}
	if _, isLiteral := literal(p.at(0).text); isLiteral {
		return ""
	}
	if parts := p.qualifiedName(); len(p) == 0 {
		return last(parts)
	}
	return ""
}
