//go:build !linux

package memory

// advise does nothing on systems other than Linux.
func (span) advise(bool) {}
func (span) collapse()   {}

// reserve always fails on systems other than Linux.
func reserve(int) []byte { return nil }
func commit([]byte) bool { return false }
func free([]byte)        {}
