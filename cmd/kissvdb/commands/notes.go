package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

// The API returns an empty result for a mistyped name, too. These notes name the likely cause.

// explainNoMatch writes a note on why no document of a collection matches, if it finds a reason. It
// reports whether the collection is empty.
func (s *Session) explainNoMatch(ctx context.Context, collection string, filter client.Filter) (empty bool) {
	if found, err := s.anyMatch(ctx, collection, nil); !found && err == nil { // a token may write what it cannot read
		fmt.Fprintf(s.Stderr,
			"note: the collection %s has no documents; kissvdb doc list shows the others\n", collection)
		return true
	}
	s.noteArrays(ctx, collection, filter)
	return false
}

// noteArrays writes a note for each equality of a filter whose value is in arrays of that field.
func (s *Session) noteArrays(ctx context.Context, collection string, filter client.Filter) {
	for _, field := range slices.Sorted(maps.Keys(filter)) {
		value := filter[field]
		if operators, ok := value.(map[string]any); ok {
			value = operators["$eq"]
		}
		if value == nil || strings.HasPrefix(field, "$") {
			continue
		}
		contains := client.Filter{field: client.Filter{"$contains": value}}
		if found, _ := s.anyMatch(ctx, collection, contains); found {
			text, _ := json.Marshal(contains) // it was JSON
			fmt.Fprintf(s.Stderr, "note: %s holds arrays, which equal no element; %s finds it in them\n", field, text)
		}
	}
}

// noteUnknownFields writes a note for each of the fields of a flag that no document has.
func (s *Session) noteUnknownFields(ctx context.Context, collection, flag string, fields []string) {
	const maxDots = 4 // each doubles the filter
	for _, field := range fields {
		if strings.Count(field, ".") > maxDots {
			continue
		}
		if found, err := s.anyMatch(ctx, collection, exists(field)); !found && err == nil {
			fmt.Fprintf(s.Stderr, "note: %s: no document of %s has the field %s\n", flag, collection, field)
		}
	}
}

// exists returns the filter for documents that have a path, which may pass through arrays.
func exists(path string) client.Filter {
	ways := []client.Filter{{path: client.Filter{"$exists": true}}}
	for i := range len(path) {
		if path[i] == '.' {
			ways = append(ways, client.Filter{path[:i]: client.Filter{"$elemMatch": exists(path[i+1:])}})
		}
	}
	if len(ways) == 1 {
		return ways[0]
	}
	return client.Filter{"$or": ways}
}

// anyMatch reports whether a document of a collection matches a filter.
func (s *Session) anyMatch(ctx context.Context, collection string, filter client.Filter) (bool, error) {
	for _, err := range s.Documents(collection).Find(ctx, filter, client.Limit(1)) {
		return err == nil, err
	}
	return false, nil
}
