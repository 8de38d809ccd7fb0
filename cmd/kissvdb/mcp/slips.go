package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

// maxCheckedFields limits the requests that the check of one call makes, and the size of its note.
const maxCheckedFields = 8

const (
	noteNoDocuments = "This collection has no documents that you may read. Check its name with describe."
	noteVectors     = "This is a collection of vectors, whose points these tools cannot read."
	noteTable       = "This is an SQL table, not a collection. Read it with query."
	noteNoField     = "No document has the fields %.64q. Check their names with describe. $id is the id, " +
		"and a path does not descend into an array."
	noteArrays = "The fields %.64q hold arrays, whose elements only $contains and $elemMatch compare."
)

// noteSlips adds a note to r if the call names a collection or a field that does not exist, or compares an array with
// one of its elements. Documents have no schema, so the API answers such a call as if nothing were wrong. The docs are
// those that the call has found.
func (s *Server) noteSlips(ctx context.Context, a *arguments, r result, docs []json.RawMessage) error {
	if len(docs) == 0 {
		if note := s.explainEmpty(ctx, a.Collection); note != "" {
			r.addNote(note)
			return nil
		}
	}
	var missing, arrays []string
	uses := a.fieldUses()
	for _, use := range uses[:min(len(uses), maxCheckedFields)] {
		switch example, exists := s.example(ctx, a.Collection, use.path, docs); {
		case !exists && use.sorts && strings.ContainsAny(use.path, " :,+"):
			return errArguments(`no document has the field %.100q; sort takes a list of names, `+
				`in which a leading minus reverses the order, as in ["-total","name"]`, use.path)
		case !exists:
			missing = append(missing, use.path)
		case use.comparesWhole && bytes.HasPrefix(example, []byte("[")):
			arrays = append(arrays, use.path)
		}
	}
	if slices.Sort(missing); missing != nil {
		r.addNote(fmt.Sprintf(noteNoField, slices.Compact(missing)))
	}
	if arrays != nil {
		r.addNote(fmt.Sprintf(noteArrays, arrays))
	}
	return nil
}

// explainEmpty says what a name stands for, or returns "" if it names a collection that has documents.
// The note is optional, so an error does not fail the call.
func (s *Server) explainEmpty(ctx context.Context, name string) string {
	if count, err := s.Client.Documents(name).Count(ctx, nil); err != nil || count > 0 {
		return ""
	}
	if _, err := s.Client.Vectors(name).Describe(ctx); err == nil {
		return noteVectors
	}
	if found, err := s.Client.Query(ctx, "SELECT 1 FROM ("+tablesQuery+") WHERE name = ?", name); err == nil && len(found.Rows) > 0 {
		return noteTable
	}
	return noteNoDocuments
}

// A fieldUse is a place where a call names a field.
type fieldUse struct {
	path  string
	sorts bool
	// comparesWhole means that a filter compares the whole value with something other than an array.
	comparesWhole bool
}

func (a *arguments) fieldUses() (uses []fieldUse) {
	for _, path := range a.Sort {
		uses = append(uses, fieldUse{path: strings.TrimPrefix(path, "-"), sorts: true})
	}
	uses = appendFilterUses(uses, map[string]any(a.Filter))
	for _, path := range a.Fields {
		uses = append(uses, fieldUse{path: path})
	}
	return slices.DeleteFunc(uses, func(use fieldUse) bool { return use.path == "$id" || use.path == "$score" })
}

// appendFilterUses appends the fields of a filter, or of a list of filters.
func appendFilterUses(uses []fieldUse, filter any) []fieldUse {
	list, _ := filter.([]any)
	for _, element := range list {
		uses = appendFilterUses(uses, element)
	}
	conditions, _ := filter.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(conditions)) {
		switch {
		case name == "$and" || name == "$or" || name == "$not":
			uses = appendFilterUses(uses, conditions[name])
		case !strings.HasPrefix(name, "$"):
			uses = append(uses, fieldUse{path: name, comparesWhole: comparesWhole(conditions[name])})
		}
	}
	return uses
}

func comparesWhole(condition any) bool {
	switch condition := condition.(type) {
	case nil, []any:
		return false
	case map[string]any:
		in, _ := condition["$in"].([]any)
		notIn, _ := condition["$nin"].([]any)
		operands := slices.Concat(in, notIn, []any{condition["$eq"], condition["$ne"]})
		return condition["$not"] == nil && slices.ContainsFunc(operands, comparesWhole)
	}
	return true
}

// example returns a value that a document has at path, and whether any document has one. It asks the cluster only if
// none of docs does. After an error, it assumes that the field exists.
func (s *Server) example(ctx context.Context, collection, path string, docs []json.RawMessage) (json.RawMessage, bool) {
	for _, doc := range docs {
		if value := valueAt(doc, path); value != nil {
			return value, true
		}
	}
	having := client.Filter{path: client.Filter{"$exists": true}}
	for doc, err := range s.Client.Documents(collection).Find(ctx, having, client.Fields(path), client.Limit(1)) {
		if err != nil {
			return nil, true
		}
		return valueAt(doc.Doc, path), true
	}
	return nil, false
}

// valueAt returns the value at a dotted path, or nil.
func valueAt(value json.RawMessage, path string) json.RawMessage {
	for name := range strings.SplitSeq(path, ".") {
		var members map[string]json.RawMessage
		_ = json.Unmarshal(value, &members) // Only an object has members.
		value = members[name]
	}
	return value
}
