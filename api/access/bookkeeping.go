package access

import "regexp"

// bookkeeping matches the names in node/embedding/layout.go and api/hrana/storedpragma.go.
var bookkeeping = regexp.MustCompile(`^` + regexp.QuoteMeta(ReservedPrefix) +
	`(embed\.lease$|embed:[0-9a-f]{16}$|[0-9a-f]{16}\.\d+(:|$)|libsql:(key|[0-9a-f]{32})$)`)

// IsBookkeeping reports whether a key or a collection is one that the nodes maintain. Other names with ReservedPrefix
// may hold a user's data, because releases before 0.8 did not reserve the prefix.
func IsBookkeeping(name string) bool { return bookkeeping.MatchString(name) }
