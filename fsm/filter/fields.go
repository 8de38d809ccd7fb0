package filter

// Fields is a projection: it selects members of documents by their paths.
type Fields struct{ queries []pathQuery }

// ParseFields returns the projection that selects the given paths.
func ParseFields(paths []string) (*Fields, error) {
	if len(paths) == 0 || len(paths) > maxPaths {
		return nil, invalid("fields must name 1 to %d fields, not %d", maxPaths, len(paths))
	}
	f := &Fields{}
	for _, path := range paths {
		f.queries = append(f.queries, pathQuery{path: path})
	}
	return f, nil
}

// Append appends the projection of a compact document. Members keep their order and their
// bytes. Without any selected member, the result is {}.
func (f *Fields) Append(dst []byte, doc string) []byte {
	s := scanner{text: doc}
	if s.peek() != '{' {
		return append(dst, "{}"...)
	}
	return appendFields(dst, &s, f.queries)
}

// appendFields consumes the object that starts at s and appends its selected members.
func appendFields(dst []byte, s *scanner, queries []pathQuery) []byte {
	dst = append(dst, '{')
	empty := len(dst)
	for s.next() {
		start := s.at
		name := s.name()
		if isWanted(queries, name) {
			s.value()
			dst = append(appendComma(dst, empty), s.text[start:s.at]...)
			continue
		}
		inner := appendNested(nil, queries, name)
		if len(inner) == 0 || s.peek() != '{' {
			s.value()
			continue
		}
		before := len(dst)
		dst = append(appendComma(dst, empty), s.text[start:s.at]...)
		value := len(dst)
		if dst = appendFields(dst, s, inner); len(dst) == value+len("{}") {
			dst = dst[:before]
		}
	}
	return append(dst, '}')
}

func isWanted(queries []pathQuery, name string) bool {
	for i := range queries {
		if queries[i].path == name {
			return true
		}
	}
	return false
}
