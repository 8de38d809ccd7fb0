package watch

import (
	"bytes"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A Key is a hash that stands for a set of rows. Commits report the keys of the rows that they change, and queries the
// keys of the rows that they depend on. A collision only causes a needless run.
//
//	key                     a commit has it if it                      a query has it if it
//	TreeKey(root).Then(v)   changes a row whose entry begins with v    has looked for v in that tree
//	someRowKey(table)       changes any row of the table               has scanned the table
//	unknownRowKey(table)    changes rows without reporting their keys  has looked for anything in the table
//	unknownTableKey         changes tables without reporting them      has any keys
type Key uint32

const unknownTableKey Key = math.MaxUint32

// maxHashedBytes is how many leading bytes of a text or blob a key depends on.
const maxHashedBytes = 256

func someRowKey(table string) Key { return Key(xxhash.Sum64String(syntax.FoldName(table))) }

func unknownRowKey(table string) Key { return someRowKey(table).mix(0) }

// TreeKey returns the key of the empty prefix in the B-tree with the given root page.
func TreeKey(root uint32) Key { return Key(0).mix(uint64(root)) }

// KnowsCollation reports whether Key.Then gives the same key to all values that are equal under the named collation.
func KnowsCollation(name string) bool {
	return slices.Contains([]string{"binary", "nocase", "rtrim"}, syntax.FoldName(name))
}

// Then returns the key of the entries that begin with the values of k, followed by v.
func (k Key) Then(v record.SQLValue) Key {
	switch v.Type {
	case record.SQLInteger:
		return k.mix(math.Float64bits(float64(v.Int)))
	case record.SQLReal:
		if v.Real == 0 { // The number may be -0.0.
			return k.mix(0)
		}
		return k.mix(math.Float64bits(v.Real))
	case record.SQLText:
		return k.mix(hashText(v.Bytes))
	case record.SQLBlob:
		// SQLite does not always store the trailing zeros of a value in its memory.
		return k.mix(xxhash.Sum64(bytes.TrimRight(leadingBytes(v.Bytes), "\x00")))
	default:
		return k.mix(1)
	}
}

func hashText(text []byte) uint64 {
	text, _, _ = bytes.Cut(leadingBytes(text), []byte{0}) // NOCASE compares nothing after a NUL.
	text = bytes.TrimRight(text, " ")
	var folded [maxHashedBytes]byte
	for i, c := range text {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		folded[i] = c
	}
	return xxhash.Sum64(folded[:len(text)])
}

func leadingBytes(b []byte) []byte { return b[:min(len(b), maxHashedBytes)] }

// mix returns a hash of k and x. It uses the constants of SplitMix64.
func (k Key) mix(x uint64) Key {
	x += (uint64(k) + 1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return Key(x ^ x>>31)
}
