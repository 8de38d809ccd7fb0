package record

import (
	"strings"

	"github.com/kissvdb/kissvdb/internal/chars"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Model is the kind of a collection. The numbers must not change.
type Model uint8

// The models that have collections.
const (
	Documents Model = 0
	Vectors   Model = 1
)

// Verbs is a set of operations on an item of a collection. The numbers must not change.
type Verbs uint8

// The operations that a Rule can allow.
const (
	Read   Verbs = 1 << 0
	Create Verbs = 1 << 1
	Update Verbs = 1 << 2
	Delete Verbs = 1 << 3

	Write = Create | Update | Delete
)

// Rule is an access rule of a token. It allows the operations in Allow on the items of a collection that
// match the filter Where.
type Rule struct {
	Model      Model
	Collection string
	Allow      Verbs
	Where      []byte // a filter in compact JSON; an empty filter matches all items
}

// Guarded wraps a record with the access rules of a token. The record may change items only as the rules of
// their collection allow; collections without a rule are unrestricted. For a delete or update by filter,
// the proposer must also include the rules in the filter.
//
// Layout: kind, record as a byte string, number of rules, then for each rule: model, verbs, collection,
// filter.
type Guarded struct {
	Record []byte
	Rules  []Rule
}

// Append appends the encoded record to dst.
func (g *Guarded) Append(dst []byte) []byte {
	dst = AppendUint(AppendBytes(append(dst, byte(KindGuarded)), g.Record), uint64(len(g.Rules)))
	for _, rule := range g.Rules {
		dst = AppendBytes(AppendBytes(append(dst, byte(rule.Model), byte(rule.Allow)), rule.Collection), rule.Where)
	}
	return dst
}

// DecodeGuarded parses a record of KindGuarded. Its byte slices are slices of rec.
func DecodeGuarded(rec []byte) (Guarded, error) {
	r := Reader{b: rec}
	expectKind(&r, KindGuarded)
	g := Guarded{Record: r.Bytes("guarded record")}
	if kind := KindOf(g.Record); kind == 0 || kind == KindGuarded || kind == KindIdempotent {
		r.fail("kind of a guarded record")
	}
	for n := r.Count("rules"); n > 0 && r.err == nil; n-- {
		g.Rules = append(g.Rules, Rule{
			Model: Model(r.flags(byte(Vectors), "rule model")), Allow: Verbs(r.flags(byte(Read|Write), "rule verbs")),
			Collection: string(r.Bytes("rule collection")), Where: r.Bytes("rule filter"),
		})
	}
	return g, r.Done("guarded record")
}

func splitGuarded(rec []byte) ([][]byte, error) {
	g, err := DecodeGuarded(rec)
	return [][]byte{g.Record}, err
}

// Ref names a document or a point.
type Ref struct {
	Model          Model
	Collection, ID string
}

// RefOfKey returns the collection and the id in key. ok is false unless key begins with DocumentPrefix.
// Unlike SplitDocumentKey, it accepts invalid names, so that no such key evades the access rules of its
// collection.
func RefOfKey(key string) (_ Ref, ok bool) {
	rest, ok := strings.CutPrefix(key, DocumentPrefix)
	collection, id, _ := strings.Cut(rest, ":")
	return Ref{Documents, collection, id}, ok
}

// Guard evaluates the access rules of a Guarded record. In its methods, a version is the JSON of a
// document, or the metadata of a point, before or after a write.
type Guard interface {
	// Allows reports whether verb is permitted on item. It is permitted if the item's collection has no
	// rules, or if a single rule allows verb and matches all the given versions of the item.
	Allows(item Ref, verb Verbs, versions ...string) bool
	// AmbiguousPath looks for a field path in the collection's rules that is ambiguous in the given new
	// version of the item. For example, the path "a.b" is ambiguous in {"a.b":1,"a":{"b":2}}.
	AmbiguousPath(item Ref, version string) (path string, ok bool)
	// Conceals reports whether the existence of item must be hidden from the client. That is the case if
	// the client may not read the item, and could not discover it by creating an item with the same id.
	Conceals(item Ref, version string) bool
}

// Authorize returns an error unless guard allows a write to item. versions holds the item's JSON before the
// write (omitted if verb is Create), followed by its JSON after the write, if known. An item that the
// client may not read is reported as not found.
func Authorize(guard Guard, item Ref, verb Verbs, versions ...string) *fault.Error {
	switch {
	case guard.Allows(item, verb, versions...):
		return checkAmbiguity(guard, item, verb, versions)
	case verb == Create:
		return fault.New(fault.Forbidden, "no rule allows you to create an item with this content")
	case !guard.Allows(item, Read, versions[0]):
		return fault.New(fault.NotFound, "%s not found", [...]string{Documents: "document", Vectors: "id"}[item.Model])
	case verb == Delete:
		return fault.New(fault.Forbidden, "no rule allows you to delete this item")
	}
	return fault.New(fault.Forbidden, "no rule allows you to update this item both as it is and as it would become")
}

// checkAmbiguity refuses a write if a path of the access rules is ambiguous in the item's new JSON, because
// an application might then read a different value than the rules have checked.
func checkAmbiguity(guard Guard, item Ref, verb Verbs, versions []string) *fault.Error {
	if verb != Create && len(versions) == 1 {
		return nil
	}
	if path, ok := guard.AmbiguousPath(item, versions[len(versions)-1]); ok {
		return fault.New(fault.Forbidden,
			"a member with a dot in its name makes the path %s of a rule ambiguous: rename it", chars.Quote(path))
	}
	return nil
}
