package rowtype

import (
	"math"
	"strconv"
	"strings"
)

// These are the precedences of SQLite's operators.
const (
	levelOr = iota + 1
	levelAnd
	levelNot
	levelEquality
	levelOrder
	levelBits
	levelSum
	levelProduct
	levelConcatenation
	levelCollate
	levelSign
)

// level returns the precedence of a token that follows an operand, or 0 if it is no operator.
func level(t *token) int {
	switch t.text {
	case "or":
		return levelOr
	case "and":
		return levelAnd
	case "=", "==", "!=", "<>", "is", "isnull", "notnull", "not", "in", "between", "like", "glob", "regexp", "match":
		return levelEquality
	case "<", "<=", ">", ">=":
		return levelOrder
	case "&", "|", "<<", ">>":
		return levelBits
	case "+", "-":
		return levelSum
	case "*", "/", "%":
		return levelProduct
	case "||", "->", "->>":
		return levelConcatenation
	case "collate":
		return levelCollate
	}
	return 0
}

// whole returns the values of the expression that p consists of.
func (s *scope) whole(p phrase) Kinds {
	if kinds := s.expression(&p, 0); len(p) == 0 {
		return kinds
	}
	s.foreign++
	return Any
}

// expression consumes an expression whose operators have a precedence above the given one, and returns its values.
func (s *scope) expression(p *phrase, above int) Kinds {
	kinds := s.operand(p)
	for level(p.at(0)) > above {
		kinds = s.operation(kinds, p)
	}
	return kinds
}

// operation consumes an operator and its further operands.
func (s *scope) operation(left Kinds, p *phrase) Kinds {
	operator := p.next()
	if operator.is("not") {
		operator = p.next()
	}
	switch operator.text {
	case "collate":
		p.next()
		return left
	case "null", "isnull", "notnull":
		return SmallInteger
	case "is":
		p.accept("not")
		p.accept("distinct")
		p.accept("from")
		s.expression(p, levelEquality)
		return SmallInteger
	case "in":
		s.foreign++
		if !p.accept("(") {
			p.qualifiedName()
			p.accept("(")
		}
		return SmallInteger | Null
	case "between":
		left |= s.expression(p, levelAnd)
		p.accept("and")
	}
	right := s.expression(p, level(operator))
	if operator.is("like") && p.accept("escape") {
		right |= s.expression(p, levelEquality)
	}
	return binary(operator, left|right)
}

// binary returns the kinds of values that an operator can yield, given the kinds of all its operands.
func binary(operator *token, operands Kinds) Kinds {
	null := operands & nulls
	switch {
	case operator.is("+", "-", "*") && operands.only(integer):
		return integer | FiniteReal | null
	case operator.is("+", "-", "*", "/", "%"):
		return number | Null
	case operator.is("||"):
		return Text | null
	case operator.is("->"):
		return Text | Null
	case operator.is("->>"):
		return Any
	case operator.is("like", "glob", "regexp", "match"):
		return SmallInteger | Null
	case level(operator) == levelBits:
		return integer | null
	}
	return SmallInteger | null
}

// operand consumes an expression that has no operator outside of parentheses, apart from prefixes.
func (s *scope) operand(p *phrase) Kinds {
	if kinds, ok := literal(p.at(0).text); ok && !p.at(1).is(".") {
		p.next()
		return kinds
	}
	switch first := p.at(0); {
	case p.accept("not"):
		return SmallInteger | s.expression(p, levelNot)&nulls
	case p.accept("~"):
		return integer | s.expression(p, levelSign)&nulls
	case p.accept("+"):
		return s.expression(p, levelSign)
	case p.accept("-"):
		return signed(s.expression(p, levelSign))
	case p.accept("case"):
		return s.choice(p)
	case p.accept("exists"):
		s.subquery(p.next().inner)
		return SmallInteger
	case p.accept("("):
		if first.inner.isQuery() {
			return s.subquery(first.inner)
		}
		return s.whole(first.inner)
	case first.is("cast") && p.at(1).is("("):
		p.next()
		return s.cast(p.next().inner)
	case p.at(1).is("("):
		return s.call(p)
	}
	parts := p.qualifiedName()
	if len(parts) == 1 && s.find("", parts[0]) == nil && (parts[0] == "true" || parts[0] == "false") {
		return SmallInteger
	}
	return s.reference(parts)
}

// literal returns the values of a token that is a literal or a parameter.
func literal(text string) (kinds Kinds, ok bool) {
	switch {
	case text == "":
		return Any, true
	case text == "null":
		return Null, true
	case text[0] == '\'', text == "current_time", text == "current_date", text == "current_timestamp":
		return Text, true
	case strings.HasPrefix(text, "x'"):
		return Blob, true
	case strings.Contains("?:@$#", text[:1]):
		return Any, true
	case !strings.Contains(".0123456789", text[:1]):
		return 0, false
	}
	value, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil || math.Abs(value) >= 1<<53:
		return number, true
	case strings.ContainsAny(text, ".e"):
		return FiniteReal, true
	}
	return SmallInteger, true
}

// signed returns the values of an operation that changes only the sign of a number.
func signed(operand Kinds) Kinds {
	switch {
	case operand.only(SmallInteger | float):
		return operand
	case operand.only(integer):
		return operand | FiniteReal
	}
	return number | operand&nulls
}

// choice consumes the rest of a CASE expression.
func (s *scope) choice(p *phrase) (kinds Kinds) {
	if !p.at(0).is("when") {
		s.expression(p, 0)
	}
	for p.accept("when") {
		s.expression(p, 0)
		p.accept("then")
		kinds |= s.expression(p, 0)
	}
	otherwise := Null
	if p.accept("else") {
		otherwise = s.expression(p, 0)
	}
	if !p.accept("end") {
		return Any
	}
	return kinds | otherwise
}

func (s *scope) cast(p phrase) Kinds {
	value, typeName := p.cut("as")
	operand, target := s.whole(value), affinityKinds(typeName.String())
	if target == float && operand.only(integer|FiniteReal) {
		target = FiniteReal
	}
	return target | operand&nulls
}

func (s *scope) subquery(p phrase) Kinds {
	s.foreign++
	switch found := s.env.query(p); {
	case len(found.columns) != 1:
		return Any
	case found.hasRow:
		return found.columns[0].kinds
	default:
		return found.columns[0].kinds | Null
	}
}
