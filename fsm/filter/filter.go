// Package filter implements the filter language for documents and vectors, and an
// inverted index for it. It also sorts documents (Sort), projects them (Fields) and
// changes them (Merge, Update). The log stores filters and changes, so their meaning
// must not change; an operator that is added or corrected needs a new record.Format.
//
// A filter is a JSON object. Each of its members is a condition, and all of
// them must hold:
//
//	{"name": value}               the field exists and equals value
//	{"name": {"$op": value, ...}} all of the operators hold for the field
//	{"$and": [filter, ...]}       every filter matches; at least one is given
//	{"$or":  [filter, ...]}       one of the filters matches; at least one is given
//	{"$not": filter}              the filter does not match
//	{"$text": "word other"}       all words occur in strings of the document
//	{}                            the document is an object
//
// The operators of a field:
//
//	$eq $ne                       equal to the value, or not
//	$gt $gte $lt $lte             both are numbers, or both are strings, and the comparison holds
//	$in $nin                      equal to an element of the array, or to none
//	$exists                       true: the field exists (it may be null); false: it does not
//	$contains                     the field is an array with an element equal to the value
//	$text                         all words of a string occur in the field, or in strings inside it
//	$elemMatch                    filter or {"$op": value, ...}: the field is an array with an element that matches
//	$not                          {"$op": value, ...} does not hold
//	$and $or                      [{"$op": value, ...}, ...]: all of them hold, or one of them
//
// $ne, $nin and $not are complements: they also match a document without the field,
// whether it is an object or not.
//
// Equality compares JSON values. Numbers are equal if they are the same decimal number
// (1, 1.0 and 10e-1), whatever their size. Strings are equal if they have the same bytes
// after unescaping. The order of an object's members does not matter. Numbers are ordered
// numerically, and strings by their bytes. The operands of $eq, $ne, $in, $nin and $contains
// are always literal values, even if they are objects with names that start with $.
//
// An object that is given for a field is a set of operators if any of its names starts
// with $. In that case, all its names must start with $.
//
// A name is a path: field names joined by dots. If an object has a field whose name is
// the entire rest of the path, dots included, that field is used; otherwise the path
// descends by its first name. Paths do not descend into arrays, and cannot begin with $.
// The exception is $id, the id of the document as a string. It is not available inside
// $elemMatch.
//
// The files:
//
//	filter.go, parse.go, combine.go          filters: matching and parsing
//	scope.go                                 the filters that limit a reader
//	rename.go                                a filter for the same values at other paths
//	empty.go, key.go, ambiguity.go, shape.go properties of a filter
//	keyindex.go                              finds the filters that an item may match
//	memory.go                                the memory of a parsed filter
//	memo.go                                  shares the scan of a document among filters
//	work.go                                  the cost of evaluating a filter, and its limit
//	scan.go, path.go, quote.go               reading JSON without decoding it
//	value.go, number.go, order.go            canonical forms, exact numbers, comparison
//	words.go                                 $text
//	index.go, query.go, column.go            the inverted index of values
//	posting.go, bitmap.go                    sets of rows
//	wordindex.go, terms.go, facets.go        indexes of words and terms; counts of values
//	selection.go, idorder.go                 pages of matches, ordered by id
//	sort.go, fields.go, merge.go             Sort, Fields and Merge
//	update.go, now.go                        Update and its $now
//	span.go, orderkey.go                     ranges and keys of ordered indexes
package filter

import (
	"math"
	"slices"
)

// Filter is a parsed filter. It is immutable: any number of goroutines may use
// it. A nil Filter matches every document, the zero Filter none.
type Filter struct {
	root node
	// paths lists the distinct paths that the conditions in root refer to.
	paths []pathQuery
	// texts lists the $text conditions that are not inside $not or $elemMatch.
	texts  []*node
	hasNow bool
	// whole is set if the conditions apply to the whole value instead of its fields, as they do to each
	// array element in {"$elemMatch":{"$gt":1}}.
	whole bool

	// fixedWork and workPerByte are the coefficients of the cost bound that Work returns.
	fixedWork, workPerByte int64
}

// op is the operator of a node. Negated operators such as $ne are represented as an opNot around another
// node.
type op uint8

const (
	// opNothing matches no document. It is the root of the zero Filter.
	opNothing op = iota

	// These operators combine child nodes.
	opAnd
	opOr
	opNot // has exactly one child

	// opObject holds if the document is an object.
	opObject

	// The remaining operators test the value at a path. They are all false if the value is missing.
	opExists
	opEqual
	opIn
	opContains
	opElement // an element of the array matches
	opText    // all search words occur; each word is an opWord child
	opWord    // a single search word occurs
	opGreater
	opGreaterEqual
	opLess
	opLessEqual
	opRange // all children hold; each is a comparison on the same path
)

// node is one condition, or a combination of nodes.
type node struct {
	op op
	// children holds the operands of opAnd, opOr, opNot, opRange and opText.
	children []node

	// path locates the value that the condition tests.
	path string
	// slot is the index of path in Filter.paths.
	slot int

	// values holds the operands in canonical form: one for opEqual, opContains and comparisons, and any
	// number for opIn. For opText and opWord it holds the search words.
	values []string
	// set holds the values of an opIn, for fast lookup.
	set map[string]struct{}
	// operand is the right-hand side of a comparison.
	operand operand
	// element is the filter that an opElement applies to each array element.
	element *Filter
	// legacy makes an opText split words with text.SplitLegacy.
	legacy bool
}

// HasID reports whether $id occurs in the filter.
func (f *Filter) HasID() bool {
	return f != nil && slices.ContainsFunc(f.paths, func(q pathQuery) bool { return q.path == IDPath })
}

// ID returns the id that the filter requires $id to equal. ok is false if the filter has no such condition.
func (f *Filter) ID() (id string, ok bool) {
	if f == nil {
		return "", false
	}
	for nd := range f.root.conjuncts {
		if nd.op == opEqual && nd.path == IDPath {
			return textOf(nd.values[0]), true
		}
	}
	return "", false
}

// Match reports whether the document with the given id matches. doc must be valid JSON, or empty for null.
func (f *Filter) Match(id, doc string) bool { return f.match(id, doc, &meter{limit: math.MaxInt64}) }

func (f *Filter) match(id, doc string, m *meter) bool {
	switch {
	case f == nil:
		return m.spend(workPerItem)
	case !m.spend(workPerItem + walkWork(len(f.paths))*int64(len(doc))):
		return false
	case f.whole:
		return f.root.match([]string{doc}, false, m)
	}
	var buffer [fewPaths]string
	values := append(buffer[:0], make([]string, len(f.paths))...)
	object := findAll(values, f.paths, id, doc)
	return f.root.match(values, object, m)
}

// match evaluates nd on a document. values holds the document's value for each of the filter's paths, or ""
// if the value is missing. object says whether the document is an object.
func (nd *node) match(values []string, object bool, m *meter) bool {
	m.spend(workPerNode)
	switch nd.op {
	case opNothing:
		return false
	case opObject:
		return object
	case opNot:
		return !nd.children[0].match(values, object, m)
	case opAnd, opOr:
		for i := range nd.children {
			if nd.children[i].match(values, object, m) == (nd.op == opOr) {
				return nd.op == opOr
			}
		}
		return nd.op == opAnd
	}
	return nd.holds(values[nd.slot], m)
}

// holds evaluates the condition nd on value, which is empty if the field is missing. It defines the meaning
// of the operators, for Match as well as for the index.
func (nd *node) holds(value string, m *meter) bool {
	if !m.spend(nd.work(value)) || value == "" {
		return false
	}
	switch nd.op {
	case opExists:
		return true
	case opEqual:
		return equals(value, nd.values[0])
	case opIn:
		_, ok := nd.set[canonical(value)]
		return ok
	case opContains:
		for element := range elements(value) {
			if equals(element, nd.values[0]) {
				return true
			}
		}
		return false
	case opElement:
		for element := range elements(value) {
			if matches := nd.element.match("", element, m); matches || m.work > m.limit {
				return matches
			}
		}
		return false
	case opText:
		return nd.score(value) > 0
	case opRange:
		for i := range nd.children {
			if !nd.children[i].holds(value, m) {
				return false
			}
		}
		return true
	}
	order, ok := nd.operand.compare(value)
	return ok && nd.acceptsOrder(order)
}

// acceptsOrder reports whether a comparison holds, given the result of comparing a value
// with its operand: negative for less.
func (nd *node) acceptsOrder(order int) bool {
	switch nd.op {
	case opGreater:
		return order > 0
	case opGreaterEqual:
		return order >= 0
	case opLess:
		return order < 0
	case opLessEqual:
		return order <= 0
	}
	return false
}
