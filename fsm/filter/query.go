package filter

import (
	"math"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// query is one evaluation of a filter on an index, with its scratch memory.
//
// If the cache had no room to index a row, each condition is assumed to have whichever outcome lets that
// row match. The result can therefore contain false positives, but only among the rows from query.exact on.
type query struct {
	index  *Index
	rows   uint32 // the number of rows to evaluate
	source Source

	// exact is the number of leading rows that are covered by every column used so far.
	exact   uint32
	negated bool // the current node is below an odd number of opNot

	free    []Bitmap
	scratch Bitmap // buffer for posting.addTo
}

// add adds the rows that match nd to dst.
func (q *query) add(dst Bitmap, nd *node) {
	switch nd.op {
	case opNothing:
	case opOr:
		for i := range nd.children {
			q.add(dst, &nd.children[i])
		}
	case opAnd, opText:
		all := q.eval(&nd.children[0])
		for i := range nd.children[1:] {
			q.narrow(all, &nd.children[1+i])
		}
		dst.Or(all)
		q.free = append(q.free, all)
	case opNot:
		all := q.newBitmap()
		all.fill(0, q.rows)
		q.narrow(all, nd)
		dst.Or(all)
		q.free = append(q.free, all)
	case opWord:
		q.addWord(dst, nd)
	default:
		q.addCondition(dst, nd)
	}
}

// narrow removes from dst the rows that do not match nd.
func (q *query) narrow(dst Bitmap, nd *node) {
	if nd.op == opNot {
		q.negated = !q.negated
		not := q.eval(&nd.children[0])
		q.negated = !q.negated
		dst.AndNot(not)
		q.free = append(q.free, not)
		return
	}
	only := q.eval(nd)
	dst.And(only)
	q.free = append(q.free, only)
}

// eval returns the rows that match nd. The caller returns the bitmap to q.free after use.
func (q *query) eval(nd *node) Bitmap {
	b := q.newBitmap()
	q.add(b, nd)
	return b
}

// newBitmap returns an empty bitmap.
func (q *query) newBitmap() Bitmap {
	var b Bitmap
	if last := len(q.free) - 1; last >= 0 {
		b, q.free = q.free[last], q.free[:last]
	}
	return b.sized(q.rows)
}

// assume handles the rows that are not indexed, which are all rows >= covered. To avoid losing a match, it
// treats the current condition as true for them, or as false under a negation.
func (q *query) assume(dst Bitmap, covered uint32) {
	if covered < q.rows {
		q.exact = min(q.exact, covered)
		if !q.negated {
			dst.fill(covered, q.rows)
		}
	}
}

// addWord adds the rows that have the word of an opWord.
func (q *query) addWord(dst Bitmap, nd *node) {
	word, isPrefix := strings.CutSuffix(nd.values[0], prefixMark)
	blocks := q.index.Words(nd.path, q.rows, q.source)
	for _, b := range blocks {
		if b.First >= q.rows {
			break
		}
		var rows text.Set
		from, to := b.Word(word, isPrefix)
		b.AddTo(&rows, from, to)
		dst[b.First/text.WindowRows*uint32(len(rows)):].Or(rows[:])
	}
	dst.trim(q.rows)
	q.assume(dst, blocks.End())
}

// addCondition adds to dst the rows that satisfy the condition nd.
func (q *query) addCondition(dst Bitmap, nd *node) {
	c := q.index.column(columnOf(nd), q.rows, q.source)
	defer c.mu.RUnlock()
	q.assume(dst, c.rows.Load())
	switch nd.op {
	case opObject, opExists:
		dst.Or(c.present)
		dst.trim(q.rows)
	case opEqual, opIn, opContains:
		for _, value := range nd.values {
			if id, ok := c.ids[value]; ok {
				c.postings[id].addTo(dst, q.rows, &q.scratch)
			}
		}
	case opElement:
		for i := range c.postings {
			if p := &c.postings[i]; nd.element.Match("", p.value) {
				p.addTo(dst, q.rows, &q.scratch)
			}
		}
	default:
		for i := range c.postings {
			p := &c.postings[i]
			holds, sure := nd.decideByRank(p.rank)
			if !sure {
				holds = nd.holds(p.value, &meter{limit: math.MaxInt64})
			}
			if holds {
				p.addTo(dst, q.rows, &q.scratch)
			}
		}
	}
}

// columnOf returns the column that answers a condition.
func columnOf(nd *node) columnKey {
	switch nd.op {
	case opObject:
		return columnKey{facet: facetObject}
	case opContains, opElement:
		return columnKey{facet: facetElement, path: nd.path}
	}
	return columnKey{facet: facetValue, path: nd.path}
}
