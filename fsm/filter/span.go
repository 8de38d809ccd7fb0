package filter

import (
	"slices"
	"strconv"
	"strings"
)

// Span is a range of an ordered index that contains all matches of a filter, in the order of a
// sort. The index is ordered by the fields that the filter requires to equal a value, and then by
// the sort, whose first field the filter may bound.
type Span struct {
	Order    *Sort // of the index
	From, To Place // inclusive; they may have fewer values than Order has fields
}

// Span returns the span of an update. It has no Order if no index would help.
func (u *Update) Span() Span {
	if _, ok := u.ID(); ok {
		return Span{}
	}
	f, by := u.Filter, u.Sort
	var equal []*node
	for nd := range f.root.conjuncts {
		if nd.op == opEqual && len(equal) < maxSort {
			equal = append(equal, nd)
		}
	}
	if equal == nil && by == nil {
		return Span{}
	}
	slices.SortFunc(equal, func(a, b *node) int { return strings.Compare(a.path, b.path) })
	s := Span{Order: &Sort{}}
	for _, nd := range equal {
		s.Order.name += strconv.Quote(nd.path)
		s.Order.fields = append(s.Order.fields, sortField{path: nd.path})
		s.From = append(s.From, newPlaceValue(nd.values[0]))
	}
	s.To = slices.Clone(s.From)
	if by == nil {
		return s
	}
	s.Order.name += " " + by.name
	s.Order.fields = append(s.Order.fields, by.fields...)
	for nd := range f.root.conjuncts {
		if !nd.compares() || nd.path != by.fields[0].path {
			continue
		}
		bound := &s.To
		if (nd.op == opGreater || nd.op == opGreaterEqual) != by.fields[0].descending {
			bound = &s.From
		}
		*bound = append((*bound)[:len(equal)], newPlaceValue(nd.values[0]))
	}
	return s
}

// conjuncts yields the conditions that must all hold for nd.
func (nd *node) conjuncts(yield func(*node) bool) { nd.eachConjunct(yield) }

func (nd *node) eachConjunct(yield func(*node) bool) bool {
	if nd.op != opAnd && nd.op != opRange {
		return yield(nd)
	}
	for i := range nd.children {
		if !nd.children[i].eachConjunct(yield) {
			return false
		}
	}
	return true
}
