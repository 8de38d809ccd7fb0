package doc

import "unsafe"

// Memory returns the approximate heap size of the rows in bytes. It includes the replaced documents that
// dead rows keep alive, but not the cached indexes. It must not run concurrently with changes to the index.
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
