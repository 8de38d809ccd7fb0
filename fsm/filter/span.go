package filter

import (
	"slices"
	"strings"
)

// maxEqualities is the maximum number of a filter's equality conditions that become fields of an ordered
// index.
const maxEqualities = 4

// Span is a range of an ordered index that contains all matches of a filter, in the requested sort order.
// The index is ordered first by the fields that the filter tests for equality, and then by the sort fields.
// Comparisons on the first sort field narrow the range.
type Span struct {
	// Order is the order of the index.
	Order *Sort
	// From and To are the inclusive bounds of the range, as prefixes of order keys.
	From, To string

	// equal holds the values that the filter requires for the leading fields of Order.
	equal []string
}

// Beyond reports whether an order key sorts after the span.
func (s *Span) Beyond(key string) bool { return key > s.To && !strings.HasPrefix(key, s.To) }

// KeyOf returns the order key of a document in the span, from the output of Sort.AppendKey.
func (s *Span) KeyOf(id, sortKey string) string {
	values := make([]string, len(s.Order.fields))
	findAll(values, s.Order.queries, id, sortKey)
	copy(values, s.equal)
	return string(s.Order.appendOrderKey(nil, values))
}

// Span returns the index range that contains the documents to update. Its Order is nil if no index would
// help.
func (u *Update) Span() Span {
	if _, ok := u.Filter.ID(); ok {
		return Span{}
	}
	return SpanOf(u.Sort, u.Filter)
}

// SpanOf returns the index range of the documents that match all filters, in the given sort order, which
// must not be a sort by score. Nil filters are ignored. The span's Order is nil if there is neither a sort
// nor an equality condition.
func SpanOf(by *Sort, filters ...*Filter) Span {
	var conditions, equal []*node
	for _, f := range filters {
		if f != nil {
			conditions = slices.AppendSeq(conditions, f.root.conjuncts)
		}
	}
	for _, nd := range conditions {
		if nd.op == opEqual && kindOf(nd.values[0]) < kindArray && len(equal) < maxEqualities {
			equal = append(equal, nd)
		}
	}
	if equal == nil && by == nil {
		return Span{}
	}
	slices.SortStableFunc(equal, func(a, b *node) int { return strings.Compare(a.path, b.path) })
	s := Span{Order: &Sort{}}
	for _, nd := range equal {
		s.Order.add(sortField{path: nd.path})
		s.equal = append(s.equal, nd.values[0])
	}
	var first, last []string
	if by != nil {
		for _, field := range by.fields {
			s.Order.add(field)
		}
		first, last = bounds(conditions, by.fields[0])
	}
	s.From = string(s.Order.appendOrderKey(nil, slices.Concat(s.equal, first)))
	s.To = string(s.Order.appendOrderKey(nil, slices.Concat(s.equal, last)))
	return s
}

// bounds returns the limits that conditions place on field, in the field's sort direction. Each result
// holds one value, or is empty if that end is unbounded.
func bounds(conditions []*node, field sortField) (first, last []string) {
	for _, nd := range conditions {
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

// Fields returns the sort fields, each prefixed with "+" or "-". OrderOf turns them back into a Sort.
func (s *Sort) Fields() []string {
	fields := make([]string, len(s.fields))
	for i, field := range s.fields {
		fields[i] = field.String()
	}
	return fields
}

// OrderOf reconstructs a Span's Order from the result of Sort.Fields.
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
