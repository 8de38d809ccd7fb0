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

// The API returns an empty result rather than an error for a mistyped collection or field name. The
// functions in this file print notes on the likely cause of an empty result.

// explainNoMatch prints a note on why filter matches no document in collection, if it can find a reason. It
// reports whether the collection is empty.
func (s *Session) explainNoMatch(ctx context.Context, collection string, filter client.Filter) (empty bool) {
	// Errors are ignored, because the note is optional. The lookup fails, for example, if the user's token
	// allows writing to the collection but not reading it.
	if found, err := s.anyMatch(ctx, collection, nil); !found && err == nil {
		fmt.Fprintf(s.Stderr,
			"note: the collection %s has no documents; kissvdb doc list shows the others\n", collection)
		return true
	}
	s.noteArrays(ctx, collection, filter)
	return false
}

// noteArrays prints a note for each condition {"field": value} in filter if some document has an array in
// that field that contains the value. An equality condition does not match array elements, so the note
// suggests $contains.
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
			// Marshaling cannot fail, because the value was decoded from JSON.
			text, _ := json.Marshal(contains)
			fmt.Fprintf(s.Stderr, "note: %s holds arrays, which equal no element; %s finds it in them\n", field, text)
		}
	}
}

// noteUnknownFields prints a note for each name in fields that no document in collection has. flag is the
// command-line flag that listed the names.
func (s *Session) noteUnknownFields(ctx context.Context, collection, flag string, fields []string) {
	// Field paths with more than maxDots dots are not checked, because each dot doubles the size of the
	// filter that exists(field) builds.
	const maxDots = 4
	for _, field := range fields {
		if strings.Count(field, ".") > maxDots {
			continue
		}
		if found, err := s.anyMatch(ctx, collection, exists(field)); !found && err == nil {
			fmt.Fprintf(s.Stderr, "note: %s: no document of %s has the field %s\n", flag, collection, field)
		}
	}
}

// exists returns a filter that matches documents with a field at the given dotted path. The path may pass
// through arrays.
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

// anyMatch reports whether any document in collection matches filter.
func (s *Session) anyMatch(ctx context.Context, collection string, filter client.Filter) (bool, error) {
	for _, err := range s.Documents(collection).Find(ctx, filter, client.Limit(1)) {
		return err == nil, err
	}
	return false, nil
}
