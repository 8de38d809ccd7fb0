package record

// HasResult reports whether results of this kind exist.
func HasResult(kind Kind) bool { return kinds[kind].result != borrowed }
