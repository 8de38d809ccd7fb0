package doc

import "unsafe"

// Memory returns about how many bytes of the heap the rows take, with the replaced documents that
// they retain, and without the entries of the cache. The caller excludes changes.
func (x *Index) Memory() (bytes int64) {
	x.collections.Scan(func(_ string, c *collection) bool {
		bytes += int64(unsafe.Sizeof(*c))
		for _, s := range c.segments {
			bytes += s.memory()
		}
		return true
	})
	return bytes
}

func (s *segment) memory() int64 {
	rows := cap(s.rows) * int(unsafe.Sizeof(row{}))
	replaced := s.deadBytes + s.dead*int(unsafe.Sizeof(*row{}.item))
	return int64(int(unsafe.Sizeof(*s)) + rows + replaced)
}
