package filter

import "strings"

// AmbiguousPath returns a path of the filter that could refer to more than one value in doc. That happens
// when several members of one object match the beginning of the path, as for "a.b" in
// {"a.b":1,"a":{"b":2}}.
func (f *Filter) AmbiguousPath(doc string) (path string, ok bool) {
	if f == nil {
		return "", false
	}
	for _, q := range f.paths {
		if hasDot(q.path) && isAmbiguous(doc, q.path) {
			return q.path, true
		}
	}
	return f.ambiguousInElements(&f.root, doc)
}

// ambiguousInElements is like AmbiguousPath, but checks the paths inside the $elemMatch conditions at or
// below nd.
func (f *Filter) ambiguousInElements(nd *node, doc string) (path string, ok bool) {
	for i := range nd.children {
		if path, ok := f.ambiguousInElements(&nd.children[i], doc); ok {
			return path, true
		}
	}
	if nd.op != opElement {
		return "", false
	}
	array := doc
	if !f.whole {
		array = find(doc, nd.path)
	}
	for element := range elements(array) {
		if path, ok := nd.element.AmbiguousPath(element); ok {
			return path, true
		}
	}
	return "", false
}

func isAmbiguous(object, path string) bool {
	if kindOf(object) != kindObject {
		return false
	}
	var inner, rest string
	for s := (scanner{text: object}); s.next(); {
		name, value := s.name(), s.value()
		after, ok := strings.CutPrefix(path, name)
		if !ok || after != "" && after[0] != '.' {
			continue
		}
		if inner != "" {
			return true
		}
		inner, rest = value, after
	}
	return rest != "" && isAmbiguous(inner, rest[1:])
}
