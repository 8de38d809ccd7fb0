package rowtype

// call consumes the call of a function, with its FILTER and OVER clauses.
func (s *scope) call(p *phrase) Kinds {
	isAggregate := s.env.schema.beginsAggregate(*p)
	function, list := p.next(), p.next().inner
	foreign := s.foreign
	list.accept("distinct", "all", "*")
	if list.has("order") {
		list, _ = list.cut("order")
		s.foreign++
	}
	var args []Kinds
	for _, arg := range list.split(",") {
		args = append(args, s.whole(arg))
	}
	if p.beginsFilter() {
		p.next()
		_, condition := p.next().inner.cut("where")
		s.whole(condition)
	}
	if p.beginsOver() {
		*p = (*p)[2:]
		s.foreign++
	}
	// An aggregate that uses only the columns of an enclosing query belongs to that query.
	if isAggregate && s.foreign == foreign {
		function.isLocal, s.aggregates = true, true
	}
	return functionKinds(function.name(), args)
}

func (p phrase) beginsFilter() bool { return p.at(0).is("filter") && p.at(1).is("(") }

func (p phrase) beginsOver() bool { return p.at(0).is("over") && len(p) > 1 && !p[1].is(",", "from") }

// beginsAggregate reports whether p begins with the call of an aggregate function that has no window.
func (s *Schema) beginsAggregate(p phrase) bool {
	if !p.at(1).is("(") || !s.aggregates[p[0].name()] {
		return false
	}
	if name := p[0].name(); (name == "min" || name == "max") && p[1].inner.has(",") && !p[1].inner.has("order") {
		return false
	}
	rest := p[2:]
	if rest.beginsFilter() {
		rest = rest[2:]
	}
	return !rest.beginsOver()
}

// mayAggregate reports whether expressions can make their SELECT an aggregate. They must have been examined, so that
// the aggregates of their subqueries are marked.
func (s *Schema) mayAggregate(p phrase, inSubquery bool) bool {
	for i, t := range p {
		if s.beginsAggregate(p[i:]) && (!inSubquery || !t.isLocal) {
			return true
		}
		if s.mayAggregate(t.inner, inSubquery || t.inner.isQuery()) {
			return true
		}
	}
	return false
}

// functionKinds returns the kinds of values that a function can yield, given the kinds of its arguments.
func functionKinds(name string, args []Kinds) Kinds {
	if kinds := fixedKinds(name); kinds != Any || len(args) == 0 {
		return kinds
	}
	var all Kinds
	for _, arg := range args {
		all |= arg
	}
	first, final := args[0], args[len(args)-1]
	switch name {
	case "coalesce", "ifnull":
		return all&^nulls | final&nulls
	case "iif", "if":
		if len(args) == 3 {
			return args[1] | final
		}
	case "min", "max":
		return all | Null
	case "nullif", "first_value", "last_value", "nth_value":
		return first | Null
	case "abs":
		return signed(first)
	case "sum":
		return number | Null
	case "length", "octet_length":
		return SmallInteger | first&nulls
	case "lower", "upper", "trim", "ltrim", "rtrim", "replace":
		if all.only(Text) {
			return Text | all&nulls
		}
	case "substr", "substring":
		if first.only(Text) {
			return Text | all&nulls
		}
	}
	return Any
}

// fixedKinds returns the values that a function has with any arguments.
func fixedKinds(name string) Kinds {
	switch name {
	case "count", "row_number", "rank", "dense_rank", "changes":
		return SmallInteger
	case "instr", "unicode", "sign", "json_array_length", "json_valid":
		return SmallInteger | Null
	case "random", "last_insert_rowid":
		return integer
	case "unixepoch":
		return SmallInteger | FiniteReal | Null
	case "avg", "total", "round", "julianday", "bm25":
		return float | Null
	case "typeof", "hex", "quote", "json_array", "json_object", "json_group_array", "json_group_object":
		return Text
	case "date", "time", "datetime", "strftime", "format", "printf", "group_concat", "string_agg", "json", "highlight", "snippet":
		return Text | Null
	case "randomblob":
		return Blob
	}
	return Any
}
