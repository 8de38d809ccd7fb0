package filter

import (
	"cmp"
	"slices"
	"strings"
)

// Limits of a filter. The cost of matching is proportional to its size.
const (
	maxDepth      = 32   // nesting depth of filters and operators
	maxConditions = 1024 // number of conditions, plus the values of $in and $nin
	maxPaths      = 64   // number of distinct paths
)

// ParseOptional is like Parse, but if raw is empty it returns a nil Filter, which matches everything.
func ParseOptional(raw []byte) (*Filter, error) { return ParseStored(raw, false) }

// ParseStored is like ParseOptional, for a filter that is stored in a log record. If legacy is set, $text
// splits words by the rules of record formats up to 5, and the filter must not be passed to an Index.
func ParseStored(raw []byte, legacy bool) (*Filter, error) {
	if len(raw) == 0 {
		return nil, nil
	}
	return parse(raw, legacy)
}

// Parse parses a filter. The caller must have checked that raw is valid JSON and UTF-8, without duplicate
// member names. Anything but an object yields a Filter that matches nothing. The error is a *fault.Error
// with code InvalidArgument.
func Parse(raw []byte) (*Filter, error) { return parse(raw, false) }

func parse(raw []byte, legacy bool) (*Filter, error) {
	s := scanner{text: string(raw)}
	if s.peek() != '{' {
		f := &Filter{}
		f.boundWork()
		return f, nil
	}
	p := parser{legacy: legacy}
	root, err := p.filter(s.value(), 1)
	if err != nil {
		return nil, err
	}
	f := &Filter{root: root, paths: p.paths, hasNow: p.hasNow}
	f.texts = f.root.appendTexts(nil)
	f.boundWork()
	return f, nil
}

type parser struct {
	paths      []pathQuery // the distinct paths seen so far
	conditions int
	hasNow     bool
	legacy     bool // whether $text uses text.SplitLegacy
	element    bool // whether the parser is inside $elemMatch
}

// filter reads an object whose names are paths, $and, $or and $not.
func (p *parser) filter(object string, depth int) (node, error) {
	if depth > maxDepth {
		return node{}, invalid("filter nests more than %d deep", maxDepth)
	}
	var all []node
	for s := (scanner{text: object}); s.next(); {
		var (
			name  = s.name()
			value = s.value()
			nd    node
			err   error
		)
		if isOperator(name) && (name != IDPath || p.element) {
			nd, err = p.combination(scope{}, name, value, depth)
		} else {
			nd, err = p.field(name, value, depth)
		}
		if err != nil {
			return node{}, err
		}
		all = append(all, nd)
	}
	if len(all) == 0 {
		all = append(all, node{op: opObject})
		if err := p.count(); err != nil {
			return node{}, err
		}
	}
	return and(all), nil
}

// field reads the condition on a path: an object of operators, or a value.
func (p *parser) field(path, value string, depth int) (node, error) {
	operators, err := hasOperators(path, value)
	switch {
	case err != nil:
		return node{}, err
	case operators:
		return p.operators(path, value, depth)
	}
	return p.equal(path, value)
}

// hasOperators reports whether value is an object of operators. It returns an error if the object mixes
// operators with other names.
func hasOperators(path, value string) (bool, error) {
	if kindOf(value) != kindObject {
		return false, nil
	}
	var operator, other string
	// plain is set once a name that is not an operator has been seen. Testing other != "" would not work,
	// because the empty string is a valid name.
	plain := false
	for s := (scanner{text: value}); s.next(); s.value() {
		if name := s.name(); isOperator(name) {
			operator = name
		} else {
			other, plain = name, true
		}
	}
	if operator != "" && plain {
		return false, invalid("filter mixes operator %s and name %s at %s",
			quoteOperator(operator), quote(other), quote(path))
	}
	return operator != "", nil
}

func isOperator(name string) bool { return strings.HasPrefix(name, "$") }

// operators reads an object of operators, all of which must hold at path.
func (p *parser) operators(path, object string, depth int) (node, error) {
	if depth > maxDepth {
		return node{}, invalid("filter nests more than %d deep at %s", maxDepth, quote(path))
	}
	var all []node
	for s := (scanner{text: object}); s.next(); {
		name := s.name()
		nd, err := p.operator(path, name, s.value(), depth)
		if err != nil {
			return node{}, err
		}
		all = append(all, nd)
	}
	if len(all) > 1 && !slices.ContainsFunc(all, func(nd node) bool { return !nd.compares() }) {
		return node{op: opRange, children: all, path: path, slot: all[0].slot}, nil
	}
	return and(all), nil
}

// compares reports whether a node is a comparison.
func (nd *node) compares() bool { return nd.op >= opGreater && nd.op <= opLessEqual }

func (p *parser) operator(path, name, value string, depth int) (node, error) {
	switch name {
	case "$eq":
		return p.equal(path, value)
	case "$ne":
		return not(p.equal(path, value))
	case "$gt":
		return p.order(opGreater, path, value)
	case "$gte":
		return p.order(opGreaterEqual, path, value)
	case "$lt":
		return p.order(opLess, path, value)
	case "$lte":
		return p.order(opLessEqual, path, value)
	case "$in":
		return p.in(path, name, value)
	case "$nin":
		return not(p.in(path, name, value))
	case "$exists":
		return p.exists(path, value)
	case "$contains":
		nd, err := p.condition(opContains, path)
		nd.values = []string{canonical(value)}
		return nd, err
	case "$elemMatch":
		return p.elementMatch(path, value, depth+1)
	case "$text":
		return p.text(path, value)
	}
	return p.combination(scope{path: path, field: true}, name, value, depth)
}

// condition returns a node for one condition on the value at path.
func (p *parser) condition(op op, path string) (node, error) {
	if err := p.count(); err != nil {
		return node{}, err
	}
	if path == IDPath && (op == opContains || op == opElement) {
		return node{}, invalid("%s is a string, not an array", IDPath)
	}
	slot := 0
	for slot < len(p.paths) && p.paths[slot].path != path {
		slot++
	}
	if slot == maxPaths {
		return node{}, invalid("filter names more than %d fields, such as %s", maxPaths, quote(path))
	}
	if slot == len(p.paths) {
		p.paths = append(p.paths, pathQuery{path: path, slot: slot})
	}
	return node{op: op, path: path, slot: slot}, nil
}

// count counts one more condition or $in value, and returns an error if the total exceeds maxConditions.
func (p *parser) count() error {
	p.conditions++
	if p.conditions > maxConditions {
		return invalid("filter has more than %d conditions and values", maxConditions)
	}
	return nil
}

func (p *parser) equal(path, value string) (node, error) {
	nd, err := p.condition(opEqual, path)
	nd.values = []string{canonical(value)}
	return nd, cmp.Or(err, checkOperand(path, value))
}

// checkOperand returns an error if $id is compared with anything but a string. With $ne, such a mistake
// would match everything.
func checkOperand(path, value string) error {
	if path == IDPath && kindOf(value) != kindString {
		return invalid("%s is a string and cannot be compared with %s", IDPath, clip(value))
	}
	return nil
}

func (p *parser) order(op op, path, value string) (node, error) {
	nd, err := p.condition(op, path)
	nd.operand, nd.values = newOperand(value), []string{canonical(value)}
	p.hasNow = p.hasNow || find(value, nowOperator) != ""
	return nd, cmp.Or(err, checkOperand(path, value))
}

func (p *parser) exists(path, value string) (node, error) {
	if kindOf(value) != kindBool {
		return node{}, invalid("$exists at %s must be true or false", quote(path))
	}
	nd, err := p.condition(opExists, path)
	if value == "false" {
		return not(nd, err)
	}
	return nd, err
}

// elementMatch reads the condition on an element of the array at path.
func (p *parser) elementMatch(path, value string, depth int) (node, error) {
	if kindOf(value) != kindObject {
		return node{}, invalid("$elemMatch at %s must be a filter or an object of operators", quote(path))
	}
	nd, err := p.condition(opElement, path)
	if err != nil {
		return node{}, err
	}
	inner := parser{conditions: p.conditions, legacy: p.legacy, element: true}
	nd.element = &Filter{}
	if nd.element.whole, _ = isOperatorObject(value); nd.element.whole {
		nd.element.root, err = inner.operators("", value, depth)
	} else {
		nd.element.root, err = inner.filter(value, depth)
	}
	nd.element.paths, p.conditions, p.hasNow = inner.paths, inner.conditions, p.hasNow || inner.hasNow
	return nd, err
}

// isOperatorObject reports whether object is a set of operators, such as {"$gt":1}, rather than a filter,
// such as {"a":1}. The names $and, $or, $not and $text can occur in both. If the object and its operands
// contain no other name, the object could be either, and the second result is false.
func isOperatorObject(object string) (yes, known bool) {
	if kindOf(object) != kindObject {
		return false, false
	}
	for s := (scanner{text: object}); s.next() && !known; {
		name, value := s.name(), s.value()
		switch name {
		case "$text":
		case "$not":
			yes, known = isOperatorObject(value)
		case "$and", "$or":
			for element := range elements(value) {
				if yes, known = isOperatorObject(element); known {
					break
				}
			}
		default:
			return isOperator(name), true
		}
	}
	return yes, known
}

func (p *parser) in(path, name, value string) (node, error) {
	if kindOf(value) != kindArray {
		return node{}, invalid("%s at %s must be an array", name, quote(path))
	}
	nd, err := p.condition(opIn, path)
	if err != nil {
		return node{}, err
	}
	nd.set = make(map[string]struct{})
	for element := range elements(value) {
		if err := cmp.Or(p.count(), checkOperand(path, element)); err != nil {
			return node{}, err
		}
		form := canonical(element)
		if _, duplicate := nd.set[form]; !duplicate {
			nd.set[form] = struct{}{}
			nd.values = append(nd.values, form)
		}
	}
	return nd, nil
}

func and(all []node) node {
	if len(all) == 1 {
		return all[0]
	}
	return node{op: opAnd, children: all}
}

func not(nd node, err error) (node, error) {
	return node{op: opNot, children: []node{nd}}, err
}
