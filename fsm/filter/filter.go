// Package filter implements the filter language for documents and vectors, and an
// inverted index for it. It also sorts documents (Sort), projects them (Fields) and
// changes them (Merge, Update). Records contain filters and changes, so their meaning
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
//	$gt $gte $lt $lte             both are numbers, or both are strings, and in that order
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
// Equality is that of JSON values: numbers are equal when they are the same
// decimal number (1, 1.0 and 10e-1), whatever their size, strings when they
// have the same bytes after unescaping, objects whatever the order of
// their members. Order is that of decimal numbers, and that of the bytes of
// strings. What equality compares with is always a plain value: $eq, $ne, $in,
// $nin and $contains take objects with names that start with $, too.
//
// An object value is a set of operators if one of its names starts with $; then all of
// them must.
//
// A name is a path: field names joined by dots. If an object has a field whose name is
// the entire rest of the path, dots included, that field is used; otherwise the path
// descends by its first name. Paths do not descend into arrays, and cannot begin with $.
// The exception is $id, the id of the document as a string, which an element does not have.
//
// The files:
//
//	filter.go, parse.go, combine.go          filters: matching and parsing
//	scope.go                                 the filters that limit a reader
//	empty.go, key.go, ambiguity.go           properties of a filter
//	keyindex.go                              finds the filters that an item may match
//	work.go                                  the work of a match, and its limit
//	scan.go, path.go, text.go                reading JSON without decoding it
//	value.go, number.go, order.go            canonical forms, exact numbers, comparison
//	words.go                                 $text
//	index.go, query.go, column.go            the inverted index of values
//	posting.go, bitmap.go                    its sets of rows
//	wordindex.go, terms.go, facets.go        its words, terms and counts of values
//	selection.go, idorder.go                 pages of its matches in the order of their ids
//	sort.go, fields.go, merge.go             Sort, Fields and Merge
//	update.go, now.go                        Update and its $now
//	span.go, orderkey.go                     the range of an ordered index that has a filter's matches; its keys
package filter

import (
	"math"
	"slices"
)

// Filter is a parsed filter. It is immutable: any number of goroutines may use
// it. A nil Filter matches every document, the zero Filter none.
type Filter struct {
	root   node
	paths  []pathQuery // a value per path that root names
	texts  []*node     // $text conditions, without those below $not and $elemMatch
	hasNow bool
	whole  bool // the conditions are about the document itself, as that of an array's element

	fixedWork, workPerByte int64 // see Work
}

// op is the operator of a node. Complements are an opNot around another node.
type op uint8

const (
	opNothing op = iota // matches no document: the node of a zero Filter

	// Of nodes below.
	opAnd
	opOr
	opNot // of one node

	// Of the document.
	opObject // it is an object

	// Of the value at a path. None holds where there is no value.
	opExists
	opEqual
	opIn
	opContains
	opElement // an element of the array matches
	opText    // all of its words occur; it has a child for each
	opWord    // a word occurs
	opGreater
	opGreaterEqual
	opLess
	opLessEqual
	opRange // all of its children hold, which compare this value
)

// node is one condition, or a combination of nodes.
type node struct {
	op       op
	children []node // of opAnd, opOr, opNot and opRange

	path string // of conditions on a value
	slot int    // index of path in Filter.paths

	values  []string            // canonical: one for opEqual, opContains and comparisons, any number for opIn; or words
	set     map[string]struct{} // the values of opIn
	operand operand             // of the operators that compare
	element *Filter             // of opElement
	legacy  bool                // opText uses text.SplitLegacy
}

// HasID reports whether $id occurs in the filter.
func (f *Filter) HasID() bool {
	return f != nil && slices.ContainsFunc(f.paths, func(q pathQuery) bool { return q.path == IDPath })
}

// ID returns the id of the only item that the filter can match, if it names one.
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

// Match reports whether the document with an id matches. It is valid JSON, or empty for null.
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

// match evaluates a node on a document: the value of each slot, empty where
// there is none, and whether the document is an object.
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

// holds evaluates a condition on a value; empty = there is none. It alone defines the operators:
// the index calls it, too.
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
