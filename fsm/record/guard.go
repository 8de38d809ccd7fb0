package record

import (
	"strings"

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

// The verbs.
const (
	Read   Verbs = 1 << 0
	Create Verbs = 1 << 1
	Update Verbs = 1 << 2
	Delete Verbs = 1 << 3

	Write = Create | Update | Delete
)

// Rule allows verbs on the items of a collection that match a filter.
type Rule struct {
	Model      Model
	Collection string
	Allow      Verbs
	Where      []byte // compact JSON; empty = all items
}

// FormatGuarded is the format of KindGuarded.
const FormatGuarded = 7

// Guarded is a record that may change the items of some collections only as their rules allow.
// Collections without a rule are not restricted. A delete or update by filter must have the rules
// in its filter. Layout: kind, record as a byte string, number, then for each rule: model, verbs,
// collection, filter.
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

// RefOfKey returns what a key with DocumentPrefix belongs to. Unlike SplitDocumentKey it accepts
// any names, so that no such key evades the rules of its collection.
func RefOfKey(key string) (_ Ref, ok bool) {
	rest, ok := strings.CutPrefix(key, DocumentPrefix)
	collection, id, _ := strings.Cut(rest, ":")
	return Ref{Documents, collection, id}, ok
}

// Guard evaluates the rules of a Guarded.
type Guard interface {
	// Allows reports whether the item's collection has no rules, or one that allows verb and
	// matches all the versions, which are documents or metadata.
	Allows(item Ref, verb Verbs, versions ...string) bool
	// AmbiguousPath returns a path of the collection's rules that has two readings in a new version.
	AmbiguousPath(item Ref, version string) (path string, ok bool)
	// Conceals reports whether the existence of an item is a secret: it may not be read, and creating
	// an item would not reveal it.
	Conceals(item Ref, version string) bool
}

// Authorize returns an error unless guard allows a write. versions has the item before it, unless
// verb is Create, and then after it, if that is known. An item that may not be read is reported as
// not found.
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

// checkAmbiguity refuses a new version in which programs may read another value than the rules did.
func checkAmbiguity(guard Guard, item Ref, verb Verbs, versions []string) *fault.Error {
	if verb != Create && len(versions) == 1 {
		return nil
	}
	if path, ok := guard.AmbiguousPath(item, versions[len(versions)-1]); ok {
		return fault.New(fault.Forbidden,
			"a member with a dot in its name makes the path %q of a rule ambiguous: rename it", path)
	}
	return nil
}
