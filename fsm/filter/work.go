package filter

import "strings"

// Work is counted in units of about a nanosecond. It depends only on the filter and the item, and
// apply decides by it, so the counts must not change.
const (
	workPerItem      = 60
	workPerNode      = 5
	workPerCondition = 15

	// Per byte.
	workToWalk    = 2 // a document, plus 1 for every pathsPerWork paths
	workToParse   = 4 // a number, or a string with escapes
	workToCompare = 12
	workToSplit   = 24 // text into words

	pathsPerWork = 2
	// plainBytesPerWork is for strings without escapes, which are compared as they are.
	plainBytesPerWork = 16
)

// MaxWork limits the work of a filter on one item, together with maxWorkPerByte of the item. The
// latter suffices for any one condition, however large items may be.
const (
	MaxWork        = 250_000_000
	maxWorkPerByte = 32
)

// meter counts the work of a match.
type meter struct{ work, limit int64 }

// spend adds work that is about to be done, and reports whether it is within the limit.
func (m *meter) spend(work int64) bool {
	m.work += work
	return m.work <= m.limit
}

// MatchWithin is Match, and also returns its work. If that exceeds limit, the match was abandoned
// before it did, and its result is meaningless.
func (f *Filter) MatchWithin(id, doc string, limit int64) (matches bool, work int64) {
	m := meter{limit: limit}
	matches = f.match(id, doc, &m)
	return matches, m.work
}

// Check is Match for the filter of a request. The error is a *fault.Error with code InvalidArgument
// if the work exceeds MaxWork.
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

// Work returns an upper bound of the work on any item of a size.
func (f *Filter) Work(itemBytes int) int64 {
	if f == nil {
		return 0
	}
	return f.fixedWork + f.workPerByte*int64(itemBytes)
}

// boundWork prepares f for Work.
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
		f.workPerByte += workToWalk + nd.element.workPerByte + nd.element.fixedWork/2 // an element takes two bytes
	case opAnd, opOr, opNot, opRange:
		for i := range nd.children {
			nd.children[i].boundWork(f)
		}
	default:
		f.workPerByte += workToCompare
	}
}

// walkWork returns the work per byte of finding a number of paths in a document.
func walkWork(paths int) int64 { return workToWalk + int64(paths/pathsPerWork) }

// work returns the work of a condition on a value, without that of the conditions in it.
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

// Work returns the work of computing the Place of a document of a size, and of sorting by it.
func (s *Sort) Work(itemBytes int) int64 {
	if s == nil {
		return 0
	}
	return int64(len(s.fields)) * (workPerItem + (workToWalk+workToParse)*int64(itemBytes))
}
