package filter

import (
	"math"
	"slices"
	"strings"
	"sync/atomic"
)

// maxMemoLists is the number of distinct lists of paths for which a Memo keeps values.
const maxMemoLists = 3

// Memo keeps the values that filters have looked up in one document, so that other filters with the same paths
// need not scan the document again. The zero Memo is empty. It is safe for concurrent use.
type Memo struct{ newest atomic.Pointer[Values] }

// Values holds the values of one document at the paths of a filter. It is immutable.
type Values struct {
	paths   []string
	values  []string
	object  bool
	longest int // the length of the longest value
	older   *Values
}

// Find returns the values that f needs, or nil if m does not have them.
func (m *Memo) Find(f *Filter) *Values {
	for v := m.newest.Load(); v != nil; v = v.older {
		if slices.EqualFunc(v.paths, f.paths, func(path string, q pathQuery) bool { return path == q.path }) {
			return v
		}
	}
	return nil
}

// Match returns f.Match(id, doc), and keeps the values that f has looked up if m has room for them. All calls
// must pass the same document. f must not be nil.
func (m *Memo) Match(f *Filter, id, doc string) bool {
	older := m.newest.Load()
	if older.count() >= maxMemoLists || !f.fitsMemo() {
		return f.Match(id, doc)
	}
	n := len(f.paths)
	texts := make([]string, 2*n)
	v := &Values{paths: texts[:n], values: texts[n:], older: older}
	v.object = findAll(v.values, f.paths, id, doc)
	for i, q := range f.paths {
		v.paths[i] = strings.Clone(q.path) // The path may be a part of the filter's whole text.
		v.longest = max(v.longest, len(v.values[i]))
	}
	m.newest.CompareAndSwap(older, v) // If another filter was faster, a later call adds the values.
	return v.Match(f)
}

// fitsMemo reports whether the paths of f are few and short enough to be kept for each document.
func (f *Filter) fitsMemo() bool {
	const maxPathBytes = 64
	isLong := func(q pathQuery) bool { return len(q.path) > maxPathBytes }
	return len(f.paths) <= fewPaths && !slices.ContainsFunc(f.paths, isLong)
}

// count returns the length of the list that starts with v.
func (v *Values) count() (n int) {
	for ; v != nil; v = v.older {
		n++
	}
	return n
}

// Work returns an upper bound on the work of v.Match(f).
func (v *Values) Work(f *Filter) int64 { return f.Work(v.longest) }

// Match reports whether f matches the document. v must be the result of Memo.Find for f.
func (v *Values) Match(f *Filter) bool {
	return f.root.match(v.values, v.object, &meter{limit: math.MaxInt64})
}
