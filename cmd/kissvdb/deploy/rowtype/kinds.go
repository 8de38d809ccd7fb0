package rowtype

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// Kinds is a set of SQL values.
type Kinds uint8

// These are the elements of Kinds. They divide SQLite's numbers by what JSON and a float64 can represent.
const (
	Null         Kinds = 1 << iota
	SmallInteger       // an integer up to 2^53 in magnitude
	LargeInteger
	FiniteReal
	InfiniteReal
	Text
	Blob
	// bare is the NULL that a column has in an aggregate of no rows. It exists only while a SELECT is examined.
	bare

	// Any contains all values.
	Any = Null | number | Text | Blob

	integer = SmallInteger | LargeInteger
	float   = FiniteReal | InfiniteReal
	number  = integer | float
	nulls   = Null | bare
)

// only reports whether all values of k, apart from NULL, are among allowed.
func (k Kinds) only(allowed Kinds) bool { return k&^(allowed|nulls) == 0 }

// mix returns the kinds of values in a column that has two origins. SQLite may convert the values of either origin to
// the other origin's affinity.
func mix(a, b Kinds) Kinds {
	switch all := a | b; {
	case all&Text != 0 && all&number != 0:
		return all | number
	case all&integer != 0 && all&float != 0:
		return all | integer | FiniteReal
	default:
		return all
	}
}

// affinityKinds returns the values that belong to the affinity of a type, by SQLite's rules.
func affinityKinds(typeName string) Kinds {
	typeName = syntax.FoldName(typeName)
	contains := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(typeName, part) })
	}
	switch {
	case contains("int"):
		return integer
	case contains("char", "clob", "text"):
		return Text
	case contains("blob"):
		return Blob
	case contains("real", "floa", "doub"): //nolint:misspell // SQLite looks for these four letters.
		return float
	}
	return number
}

// declaredKinds returns the values of a stored column that may be NULL.
func declaredKinds(typeName string, isStrict bool) Kinds {
	switch kinds := affinityKinds(typeName); {
	case typeName == "", kinds == number && isStrict: // The latter is ANY.
		return Any
	case kinds == number: // Types such as DATETIME and JSON hold text.
		return number | Text | Null
	default:
		return kinds | Null
	}
}
