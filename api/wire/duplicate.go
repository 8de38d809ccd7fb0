package wire

import (
	"bytes"
	"hash/maphash"
	"slices"
	"strconv"
)

// CheckNames returns a fault.Unprocessable error if an object in text, which must be valid JSON of less than 4 GiB,
// has a name twice.
//
// The decoders of package jsontext can check this too, but they copy the names of a large object into a map, which
// takes more than ten times the size of the text. CheckNames takes ten bytes for each name.
func CheckNames(text []byte) error {
	var (
		seed   = maphash.MakeSeed()
		names  = make([]nameRef, 0, 64) // the names of all open objects
		starts = make([]int, 0, 16)     // the index in names at which each open object begins
		quoted []byte                   // the most recent string
		offset int                      // the offset of that string in text
	)
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			offset, quoted = i, leadingString(text[i:])
			i += len(quoted) - 1
		case ':':
			if len(names) == cap(names) {
				names = slices.Grow(names, roomForNames(text[i:], len(names)))
			}
			names = append(names, newNameRef(maphash.Bytes(seed, Unquote(quoted)), offset))
		case '{':
			starts = append(starts, len(names))
		case '}':
			start := starts[len(starts)-1]
			if name, found := firstDuplicate(text, names[start:]); found {
				return Unprocessable("a name appears twice in one object: %s", Clip(strconv.Quote(string(name))))
			}
			names, starts = names[:start], starts[:len(starts)-1]
		}
	}
	return nil
}

// roomForNames returns by how much to grow a full list of n names, given the rest of the text. A long list grows
// only once, so that it leaves no garbage.
func roomForNames(rest []byte, n int) int {
	if n < 4096 {
		return n
	}
	return min(bytes.Count(rest, []byte(":")), len(rest)/len(`"":0,`)+1)
}

// nameRef refers to a name in a text. Its upper half is a hash of the name, and its lower half is the offset.
type nameRef uint64

func newNameRef(hash uint64, offset int) nameRef { return nameRef(hash<<32 | uint64(offset)) }

func (r nameRef) hash() uint32   { return uint32(r >> 32) }
func (r nameRef) offset() uint32 { return uint32(r) }

func (r nameRef) in(text []byte) []byte { return Unquote(leadingString(text[r.offset():])) }

// firstDuplicate returns the first name of an object that repeats an earlier name. It overwrites names.
func firstDuplicate(text []byte, names []nameRef) (name []byte, found bool) {
	if len(names) >= manyNames {
		names = suspects(names)
	}
	slices.Sort(names)
	first := uint32(len(text))
	for i, ref := range names {
		for j := i - 1; j >= 0 && names[j].hash() == ref.hash() && ref.offset() < first; j-- {
			if bytes.Equal(names[j].in(text), ref.in(text)) {
				name, first, found = ref.in(text), ref.offset(), true
			}
		}
	}
	return name, found
}

// manyNames is the number of names from which it pays to sort only the suspects.
const manyNames = 256

// suspects removes most of the names whose hashes are unique, and returns the rest. It spreads the hashes over eight
// buckets for each name, and keeps the names that share a bucket, which are about an eighth.
func suspects(names []nameRef) []nameRef {
	type buckets struct{ occupied, shared uint8 } // one bit for each of eight buckets
	table := make([]buckets, len(names))
	locate := func(r nameRef) (*buckets, uint8) {
		return &table[uint64(r.hash())*uint64(len(table))>>32], 1 << (r.hash() % 8)
	}
	for _, r := range names {
		b, bit := locate(r)
		b.shared |= b.occupied & bit
		b.occupied |= bit
	}
	return slices.DeleteFunc(names, func(r nameRef) bool {
		b, bit := locate(r)
		return b.shared&bit == 0
	})
}
