package filter

import (
	"slices"
	"strings"
)

// maxEqualities is how many of a filter's equalities an index covers.
const maxEqualities = 4

// Span is a range of an ordered index that contains all matches of a filter, in the order of a
// sort. The index is ordered by the fields that the filter requires to equal a value, and then by
// the sort, whose first field the filter may bound.
type Span struct {
	Order    *Sort  // of the index
	From, To string // prefixes of order keys, both included
}

// Beyond reports whether an order key sorts after the span.
func (s *Span) Beyond(key string) bool { return key > s.To && !strings.HasPrefix(key, s.To) }

// Span returns the span of an update. It has no Order if no index would help.
func (u *Update) Span() Span {
	if _, ok := u.Filter.ID(); ok {
		return Span{}
	}
	var equal []*node
	for nd := range u.Filter.root.conjuncts {
		if nd.op == opEqual && kindOf(nd.values[0]) < kindArray && len(equal) < maxEqualities {
			equal = append(equal, nd)
		}
	}
	if equal == nil && u.Sort == nil {
		return Span{}
	}
	slices.SortStableFunc(equal, func(a, b *node) int { return strings.Compare(a.path, b.path) })
	order := &Sort{}
	var from []string
	for _, nd := range equal {
		order.add(sortField{path: nd.path})
		from = append(from, nd.values[0])
	}
	to := slices.Clone(from)
	if u.Sort != nil {
		for _, field := range u.Sort.fields {
			order.add(field)
		}
		first, last := u.Filter.bounds(u.Sort.fields[0])
		from, to = append(from, first...), append(to, last...)
	}
	return Span{Order: order, From: string(order.appendOrderKey(nil, from)), To: string(order.appendOrderKey(nil, to))}
}

// bounds returns the first and the last value in the order of a field that f allows: one or none.
func (f *Filter) bounds(field sortField) (first, last []string) {
	for nd := range f.root.conjuncts {
		switch {
		case !nd.compares() || nd.path != field.path:
		case (nd.op == opGreater || nd.op == opGreaterEqual) != field.descending:
			first = nd.values
		default:
			last = nd.values
		}
	}
	return first, last
}

// Fields returns the fields of the order of a Span, for OrderOf.
func (s *Sort) Fields() []string {
	fields := make([]string, len(s.fields))
	for i, field := range s.fields {
		fields[i] = field.String()
	}
	return fields
}

// OrderOf returns the order of a Span that has these Fields.
func OrderOf(fields []string) *Sort {
	order := &Sort{}
	for _, field := range fields {
		path, descending := strings.CutPrefix(field, "-")
		if !descending {
			path = strings.TrimPrefix(field, "+")
		}
		order.add(sortField{path: path, descending: descending})
	}
	return order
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
