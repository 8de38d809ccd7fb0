// Package access decides what the bearer of a token may read and write. It is
// independent of HTTP: package api queries it about resources.
//
// A resource is named like its path in the API, without /v1: state/KEY, doc/COLLECTION,
// vector/COLLECTION, sql, cluster, metrics. Documents can also be reached as keys, doc:...
// and docidx:..., so those keys belong to the resource of their collection.
package access

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// Resource is something to which a token can give access.
type Resource struct {
	kind string // with a slash if a name follows
	name string // decoded
}

// Everything is the resource of operations on all data, such as a backup. Only the pattern
// * grants it.
var Everything = Resource{kind: "*"}

// SQL is the resource of the SQL database.
var SQL = Resource{kind: "sql"}

const (
	kindState  = "state/"
	kindDoc    = "doc/"
	kindVector = "vector/"
)

// Documents returns the resource of a collection of documents.
func Documents(collection string) Resource { return Resource{kindDoc, collection} }

// Vectors returns the resource of a collection of vectors.
func Vectors(collection string) Resource { return Resource{kindVector, collection} }

// documentPrefixes begin the keys that belong to documents.
var documentPrefixes = [...]string{record.DocumentPrefix, doc.KeyPrefix}

// Key returns the resource of a key.
func Key(key string) Resource {
	for _, prefix := range documentPrefixes {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			collection, _, _ := strings.Cut(rest, ":")
			return Documents(collection)
		}
	}
	return Resource{kindState, key}
}

// Named returns the resource of a kind, such as sql or vector/, with a name.
func Named(kind, name string) Resource {
	if kind == kindState {
		return Key(name)
	}
	return Resource{kind, name}
}

// Event returns the resource that a change belongs to.
func Event(e *record.Event) Resource {
	switch e.Type {
	case record.StateUpdated, record.StateDeleted, record.StateTouched:
		return Key(string(e.Key))
	case record.VectorCollectionCreated, record.VectorCollectionDeleted,
		record.VectorAdded, record.VectorUpserted, record.VectorUpdated, record.VectorDeleted:
		return Vectors(string(e.Collection))
	case record.SQLExecuted:
		return SQL
	}
	return Everything
}

// String returns the resource as it is written in a token, but not encoded.
func (r Resource) String() string { return r.kind + r.name }

// pattern selects resources: one, or all that begin with text.
type pattern struct {
	text string // decoded
	open bool   // it ended with *
}

// parsePattern parses a pattern of a token. It is written like a path, so a name may be
// percent-encoded. Only a * at the end has a meaning.
func parsePattern(text string) pattern {
	text, open := strings.CutSuffix(text, "*")
	if decoded, err := url.PathUnescape(text); err == nil && utf8.ValidString(decoded) {
		text = decoded
	}
	return pattern{text, open}
}

// within returns the part of the pattern that selects names of a kind.
func (p pattern) within(kind string) (names pattern, ok bool) {
	if name, ok := strings.CutPrefix(p.text, kind); ok {
		return pattern{name, p.open}, true
	}
	return pattern{open: true}, p.open && strings.HasPrefix(kind, p.text)
}

func (p pattern) matches(r Resource) bool {
	if r == Everything {
		return p == pattern{open: true}
	}
	names, ok := p.within(r.kind)
	return ok && (r.name == names.text || names.open && strings.HasPrefix(r.name, names.text))
}

// CheckPattern returns an error if a pattern cannot match anything, or has a * that looks as
// if it had a meaning.
func CheckPattern(text string) error {
	if strings.Contains(strings.TrimSuffix(text, "*"), "*") {
		return fmt.Errorf(
			"%q has a * that is not at its end: a wildcard must come last, and a literal * is written %%2A", text)
	}
	p := parsePattern(text)
	kind, name, _ := strings.Cut(p.text, "/")
	var valid bool
	switch kind + "/" {
	case kindState:
		valid = (name != "" || p.open) && Key(name).kind == kindState
	case kindDoc, kindVector:
		valid = record.CollectionName(name) || name == "" && p.open
	default:
		valid = p == pattern{open: true} || !p.open && slices.Contains([]string{"sql", "cluster", "metrics"}, p.text)
	}
	if !valid {
		return fmt.Errorf("%q is not a valid resource: "+
			"resources are state/KEY, doc/COLLECTION, vector/COLLECTION, sql, cluster and metrics, "+
			"and * stands for any text at the end", text)
	}
	return nil
}

func matchesAny(patterns []pattern, r Resource) bool {
	for _, p := range patterns {
		if p.matches(r) {
			return true
		}
	}
	return false
}
