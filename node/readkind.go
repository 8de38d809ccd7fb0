package node

import (
	"strings"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/admission"
)

// The kind of a read includes what decides its cost, and leaves out the values that change from one call to the next.
// Every search computes its kind, so the functions in this file must not allocate.

// readKind returns the kind of an operation on a collection, which may be empty.
func readKind(operation, collection string) admission.Kind {
	return admission.Kind(0).With(operation).With(collection)
}

func sqlKind(sql []byte) admission.Kind {
	k := readKind("query", "")
	text := unsafe.String(unsafe.SliceData(sql), len(sql)) // The string does not outlive this call.
	values := syntax.Shape(text, func(token string) { k = k.With(token) })
	return k.WithSize(values)
}

func findKind(collection string, q *doc.Query, count bool) admission.Kind {
	k := withFilter(readKind("find", collection), q.Filter)
	return k.With(q.Sort.String()).WithSize(q.Limit).WithFlag(count)
}

func textSearchKind(collection string, q *doc.Search) admission.Kind {
	k := withFilter(readKind("search", collection), q.Filter)
	k = withText(k, q.Text)
	for _, path := range q.Facets {
		k = k.With(path)
	}
	return k.With(q.Sort.String()).WithSize(q.Offset + q.Limit).WithFlag(q.Highlight)
}

func vectorFindKind(collection string, q *vector.FindQuery) admission.Kind {
	k := withFilter(readKind("find vectors", collection), q.Filter)
	return k.WithSize(q.Limit).WithFlag(q.Count).WithFlag(q.WithVectors)
}

func vectorSearchKind(collection string, queries ...*vector.Query) admission.Kind {
	k := readKind("search vectors", collection)
	for _, q := range queries {
		k = withFilter(k, q.Filter)
		k = withText(k, q.Text)
		k = k.WithSize(q.K).WithSize(q.Ef).WithFlag(q.Exact).With(q.GroupBy)
	}
	return k
}

func planKind(queries []*plan.Query) admission.Kind {
	k := readKind("plan", "")
	for _, q := range queries {
		sort, matches := q.Page()
		k = k.WithCode(byte(q.Collection.Model)).With(q.Collection.Collection)
		k = withFilter(k, q.Filter).With(sort.String()).WithSize(matches)
	}
	return k
}

// keyListKind returns the kind of a list of keys. Only the first two parts of the prefix count, which name the
// collection in the keys of documents and of their index.
func keyListKind(prefix string, limit int) admission.Kind {
	space, rest, _ := strings.Cut(prefix, ":")
	collection, rest, _ := strings.Cut(rest, ":")
	return readKind("list keys", collection).With(space).WithFlag(rest == "").WithSize(limit)
}

// lookupKind returns the kind of a get of so many keys from the indexes of the given collections.
func lookupKind(collections map[string]*doc.Reader, keys int) admission.Kind {
	var k admission.Kind
	for name := range collections {
		k += readKind("get index keys", name) // A sum does not depend on the order of the map.
	}
	return k.WithSize(keys)
}

func withFilter(k admission.Kind, f *filter.Filter) admission.Kind {
	f.Shape(func(operator byte, path string, operands int) { k = k.WithCode(operator).With(path).WithSize(operands) })
	return k
}

func withText(k admission.Kind, q *search.Query) admission.Kind {
	if q == nil {
		return k
	}
	words, prefixes, phrases := q.Shape(func(path string) { k = k.With(path) })
	return k.WithSize(words).WithSize(prefixes).WithSize(phrases)
}
