package filter

import "strings"

// The cost of evaluating a filter is counted in units of work, each about a nanosecond. The count depends
// only on the filter and the item. It affects the outcome of applying log entries, so these constants must
// not change.
const (
	workPerItem      = 60
	workPerNode      = 5
	workPerCondition = 15

	// The following costs are per byte of input.
	workToWalk    = 2 // scanning a document; walkWork adds a cost for the paths
	workToParse   = 4 // parsing a number, or a string with escapes
	workToCompare = 12
	workToSplit   = 24 // splitting text into words

	pathsPerWork = 2
	// plainBytesPerWork is the number of bytes compared per unit of work in a string without escapes, which
	// needs no parsing.
	plainBytesPerWork = 16
)

// A filter may spend at most MaxWork on one item, plus maxWorkPerByte for each byte of the item. The
// per-byte allowance is enough for any single condition, however large the item is.
const (
	MaxWork        = 250_000_000
	maxWorkPerByte = 32
)

// meter counts the work spent on matching one item against a filter.
type meter struct{ work, limit int64 }

// spend adds work that is about to be done, and reports whether it is within the limit.
func (m *meter) spend(work int64) bool {
	m.work += work
	return m.work <= m.limit
}

// MatchWithin is like Match, but also returns the work counted. It gives up before any step that would
// exceed limit; work is then greater than limit, and matches is meaningless.
func (f *Filter) MatchWithin(id, doc string, limit int64) (matches bool, work int64) {
	m := meter{limit: limit}
	matches = f.match(id, doc, &m)
	return matches, m.work
}

// Check is like Match, but limits the work, as is necessary for a filter from a request. If the work
// exceeds MaxWork plus an allowance for the size of doc, it returns a *fault.Error with code
// InvalidArgument.
func (f *Filter) Check(id, doc string) (matches bool, err error) {
	limit := MaxWork + maxWorkPerByte*int64(len(doc))
	matches, work := f.MatchWithin(id, doc, limit)
	if work > limit {
		return false, invalid("the filter exceeds the limit of %d million steps of work on one item, "+
			"at %s with %d bytes: use fewer conditions on its large arrays and texts",
			MaxWork/1_000_000, quote(id), len(doc))
	}
	return matches, nil
}

// Work returns an upper bound on the work of matching an item of itemBytes bytes.
func (f *Filter) Work(itemBytes int) int64 {
	if f == nil {
		return 0
	}
	return f.fixedWork + f.workPerByte*int64(itemBytes)
}

// boundWork computes f.fixedWork and f.workPerByte, which Work uses.
func (f *Filter) boundWork() {
	f.fixedWork, f.workPerByte = workPerItem, walkWork(len(f.paths))
	f.root.boundWork(f)
}

func (nd *node) boundWork(f *Filter) {
	f.fixedWork += workPerNode + workPerCondition
	switch nd.op {
	case opText:
		f.workPerByte += workToSplit
	case opElement:
		nd.element.boundWork()
		// The nested filter's fixed cost is paid once per array element. An element and its comma take at
		// least two bytes, so half of that cost per byte is an upper bound.
		f.workPerByte += workToWalk + nd.element.workPerByte + nd.element.fixedWork/2
	case opAnd, opOr, opNot, opRange:
		for i := range nd.children {
			nd.children[i].boundWork(f)
		}
	default:
		f.workPerByte += workToCompare
	}
}

// walkWork returns the work per document byte of looking up the given number of paths.
func walkWork(paths int) int64 { return workToWalk + int64(paths/pathsPerWork) }

// work returns the cost of evaluating nd on value, excluding nested conditions.
func (nd *node) work(value string) int64 {
	size, kind := int64(len(value)), kindOf(value)
	switch {
	case nd.op == opText:
		return workPerCondition + workToSplit*size
	case nd.op == opContains && kind == kindArray:
		return workPerCondition + workToCompare*size
	case nd.op == opElement && kind == kindArray:
		return workPerCondition + workToWalk*size
	case nd.op == opIn, nd.op == opEqual && kind == kindOf(nd.values[0]), nd.compares() && kind == nd.operand.kind:
		return workPerCondition + readWork(value)
	}
	return workPerCondition
}

// readWork returns the work of comparing a value with another of its kind.
func readWork(value string) int64 {
	size := int64(len(value))
	switch kind := kindOf(value); {
	case kind == kindArray, kind == kindObject:
		return workToCompare * size
	case kind == kindString && strings.IndexByte(value, '\\') < 0:
		return size / plainBytesPerWork
	}
	return workToParse * size
}

// Work returns the cost of computing and comparing the sort key of a document of itemBytes bytes.
func (s *Sort) Work(itemBytes int) int64 {
	if s == nil {
		return 0
	}
	return int64(len(s.fields)) * (workPerItem + (workToWalk+workToParse)*int64(itemBytes))
}
