package api

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/wire"
)

// meantBy returns the optional fields for which name is a foreign name, that is, the name that other databases use. It
// returns nil for any other name. Required fields need no entry, because a request without them fails anyway.
func meantBy(name string) []string {
	switch strings.ToLower(name) {
	case "metadata", "metadatas", "meta_data", "payload", "properties", "attributes":
		return []string{"meta", "meta_patch"}
	case "metadata_patch":
		return []string{"meta_patch"}
	case "embedding", "values":
		return []string{"vector", "vector_b64"}
	case "where":
		return []string{"filter", "filters"}
	case "ttl_seconds", "expires_in":
		return []string{"ttl_ms"}
	}
	return nil
}

// seenMembers records the fields of one JSON object.
type seenMembers struct {
	known        uint64 // bit i is set if the object has a value other than null for Members[i] of its shape
	foreignNames []string
}

// hasForeignName reports whether name has been recorded as a foreign name, in upper or lower case.
func (m *seenMembers) hasForeignName(name string) bool {
	return slices.ContainsFunc(m.foreignNames, func(seen string) bool { return strings.EqualFold(seen, name) })
}

// checkForeignNames rejects an object of shape s that has a foreign name instead of a field, because the value would be
// lost. If the object has the proper field too, the other name is ordinary extra data.
func (m *seenMembers) checkForeignNames(s *wire.Shape) error {
	for _, name := range m.foreignNames {
		var meant uint64
		for _, field := range meantBy(name) {
			if i := slices.Index(s.Members, field); i >= 0 {
				meant |= 1 << i
			}
		}
		if meant != 0 && meant&m.known == 0 {
			return errUnknown("member", name, s.Members)
		}
	}
	return nil
}
