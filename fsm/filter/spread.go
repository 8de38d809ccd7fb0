package filter

import (
	"strconv"
	"strings"
)

// spreadMark is the prefix with which Spread marks a path. Paths from users cannot have this prefix.
const spreadMark = "$*"

// Spread returns a variant of path that also descends into arrays of objects. For example, the value at
// Spread("authors.name") is an array of the names of all authors.
func Spread(path string) string {
	if !hasDot(path) {
		return path
	}
	return spreadMark + path
}

// spreadValues returns a JSON array of the values that spread finds, or "" if there are none. Values that
// are themselves arrays are flattened by one level.
func spreadValues(doc, path string) string {
	var all []string
	spread(doc, path, nil, func(_ []byte, value string) {
		if kindOf(value) != kindArray {
			all = append(all, value)
		}
		for element := range elements(value) {
			all = append(all, element)
		}
	})
	if all == nil {
		return ""
	}
	return "[" + strings.Join(all, ",") + "]"
}

// spread calls visit for each value at path in object, descending into arrays on the way. name is the
// location of object in the document, such as ".authors.0", and visit receives the location of the value in
// the same form.
func spread(object, path string, name []byte, visit func(name []byte, value string)) {
	if value := find(object, path); value != "" {
		visit(appendName(name, path), value)
		return
	}
	for at := range len(path) {
		if path[at] != '.' {
			continue
		}
		value := find(object, path[:at])
		if kindOf(value) == kindObject {
			continue
		}
		index := 0
		for element := range elements(value) {
			spread(element, path[at+1:], appendName(appendName(name, path[:at]), strconv.Itoa(index)), visit)
			index++
		}
		return
	}
}

func appendName(path []byte, name string) []byte { return append(append(path, '.'), name...) }
