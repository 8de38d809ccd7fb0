package filter

import (
	"strconv"
	"strings"
)

// spreadMark begins a path that Spread has returned. No user can name such a path.
const spreadMark = "$*"

// Spread returns a path that passes through arrays of objects: with it, the value at authors.name is
// an array of the names of all authors.
func Spread(path string) string {
	if !hasDot(path) {
		return path
	}
	return spreadMark + path
}

// spreadValues returns an array of the values that spread finds, with the elements of those that are
// arrays. It is empty if there are none.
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

// spread calls visit for the values at a path of an object. name is the path of the object, with a
// dot before each name or index; visit gets that of the value.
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
