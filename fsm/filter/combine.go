package filter

import (
	"strings"

	"github.com/kissvdb/kissvdb/internal/chars"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// scope describes where an $and, $or or $not occurs. Among the conditions of a filter, these operators
// combine filters; below a field name, they combine that field's operators.
type scope struct {
	path  string
	field bool
}

// String returns the location for an error message: ` at "path"`, or nothing.
func (sc scope) String() string {
	if !sc.field {
		return ""
	}
	return " at " + quote(sc.path)
}

// combination parses the operator $and, $or or $not, or a $text on the whole document. Any other name is an
// error.
func (p *parser) combination(sc scope, name, value string, depth int) (node, error) {
	switch name {
	case "$not":
		return not(p.part(sc, name, value, depth+1))
	case "$and", "$or":
		return p.list(sc, name, value, depth+1)
	case "$text":
		return p.text(WholeDocument, value)
	case "$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in", "$nin", "$exists", "$contains", "$elemMatch":
		return node{}, invalid("operator %s must be below the name of a field", name)
	}
	return node{}, invalid("unknown operator %s%s", quoteOperator(name), sc)
}

// list parses the array of operands of $and or $or.
func (p *parser) list(sc scope, name, value string, depth int) (node, error) {
	nd := node{op: opAnd}
	if name == "$or" {
		nd.op = opOr
	}
	if kindOf(value) != kindArray {
		return node{}, invalid("%s%s must be an array", name, sc)
	}
	for element := range elements(value) {
		child, err := p.part(sc, name, element, depth)
		if err != nil {
			return node{}, err
		}
		nd.children = append(nd.children, child)
	}
	if len(nd.children) == 0 {
		return node{}, invalid("%s%s must not be empty", name, sc)
	}
	return nd, nil
}

// part parses one operand of $and, $or or $not. name is the operator.
func (p *parser) part(sc scope, name, value string, depth int) (node, error) {
	if !sc.field {
		if kindOf(value) != kindObject {
			return node{}, invalid("%s takes filters, and filters are objects", name)
		}
		return p.filter(value, depth)
	}
	operators, err := hasOperators(sc.path, value)
	switch {
	case err != nil:
		return node{}, err
	case !operators:
		return node{}, invalid("%s%s takes objects of operators", name, sc)
	}
	return p.operators(sc.path, value, depth)
}

func invalid(format string, args ...any) error {
	return fault.New(fault.InvalidArgument, format, args...)
}

// quote quotes a name from the client for an error message.
func quote(name string) string { return chars.Quote(clip(name)) }

// quoteOperator truncates and escapes an operator name like quote, but omits the quotation marks.
func quoteOperator(name string) string {
	quoted := quote(name)
	return quoted[1 : len(quoted)-1]
}

// clip truncates a part of a filter for an error message.
func clip(text string) string {
	const limit = 60
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}
