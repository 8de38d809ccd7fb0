//go:build !linux

package memory

// advise does nothing on other systems.
func (span) advise(bool) {}
func (span) collapse()   {}

// reserve returns nil on other systems.
func reserve(int) []byte { return nil }
func commit([]byte) bool { return false }
func free([]byte)        {}
