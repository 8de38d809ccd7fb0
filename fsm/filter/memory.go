package filter

import "unsafe"

// Sizes for the estimates of this file.
const (
	nodeBytes   = int(unsafe.Sizeof(node{}))
	stringBytes = int(unsafe.Sizeof(""))
	// setEntryBytes is the memory that an element takes in node.set, including the free room of the map.
	setEntryBytes = 2 * stringBytes
)

// Overhead estimates the memory that f takes besides the copies of its names and values. It can be a hundred times as
// large as the filter's text.
func (f *Filter) Overhead() int {
	if f == nil {
		return 0
	}
	return int(unsafe.Sizeof(*f)) + cap(f.paths)*int(unsafe.Sizeof(pathQuery{})) + f.root.overhead()
}

func (nd *node) overhead() int {
	n := cap(nd.children)*nodeBytes + cap(nd.values)*stringBytes + len(nd.set)*setEntryBytes + nd.element.Overhead()
	for i := range nd.children {
		n += nd.children[i].overhead()
	}
	return n
}

// Overhead is like Filter.Overhead for the whole update.
func (u *Update) Overhead() int {
	return u.Filter.Overhead() + cap(u.edits)*int(unsafe.Sizeof(edit{}))
}
