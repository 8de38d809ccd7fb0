package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// ErrCorrupt is wrapped by every decoding error of this package.
var ErrCorrupt = errors.New("record: corrupt")

func corrupt(what string) error { return fmt.Errorf("%w: %s", ErrCorrupt, what) }

// AppendUint appends a varint to dst.
func AppendUint(dst []byte, v uint64) []byte { return binary.AppendUvarint(dst, v) }

// AppendBytes appends the length of b and then b.
func AppendBytes[T ~string | ~[]byte](dst []byte, b T) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

// sizeOfUint returns the number of bytes that AppendUint appends for v.
func sizeOfUint(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }

// sizeOfBytes returns the number of bytes that AppendBytes appends for b.
func sizeOfBytes(b []byte) int { return sizeOfUint(uint64(len(b))) + len(b) }

// appendStrings appends the number of strings, and then each as a byte string.
func appendStrings(dst []byte, list []string) []byte {
	dst = AppendUint(dst, uint64(len(list)))
	for _, s := range list {
		dst = AppendBytes(dst, s)
	}
	return dst
}

// sizeOfStrings returns an upper bound on the number of bytes that appendStrings appends for list.
func sizeOfStrings(list []string) int {
	size := binary.MaxVarintLen32 * (1 + len(list))
	for _, s := range list {
		size += len(s)
	}
	return size
}

// Reader decodes fields from the start of a buffer. Other packages use it for their own
// formats. After an error, all reads return zero values, so a decoder need only check
// Done. Errors contain the name that is passed to each read.
type Reader struct {
	b   []byte
	err error
}

// NewReader returns a Reader of b, which it does not change.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// Len returns the number of unread bytes, or 0 after an error.
func (r *Reader) Len() int { return len(r.b) }

// since returns the bytes that have been read since start was the unread input. No read must have failed.
func (r *Reader) since(start []byte) []byte {
	n := len(start) - len(r.b)
	return start[:n:n]
}

func (r *Reader) fail(what string) {
	if r.err == nil {
		r.err = corrupt(what)
	}
	r.b = nil
}

// Byte reads one byte.
func (r *Reader) Byte(what string) byte {
	if len(r.b) == 0 {
		r.fail(what)
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

// Uint reads a varint.
func (r *Reader) Uint(what string) uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 || n > 1 && r.b[n-1] == 0 { // The varint is incomplete, too large, or not the shortest encoding.
		r.fail(what)
		return 0
	}
	r.b = r.b[n:]
	return v
}

// strings reads what appendStrings wrote.
func (r *Reader) strings(what string) []string {
	var list []string
	n := r.Count(what)
	for list = slices.Grow(list, n); n > 0 && r.err == nil; n-- {
		list = append(list, string(r.Bytes(what)))
	}
	return list
}

// Bytes reads a byte string. It is a slice of the input.
func (r *Reader) Bytes(what string) []byte {
	n := r.Uint(what)
	if r.err != nil || n > uint64(len(r.b)) {
		r.fail(what)
		return nil
	}
	s := r.b[:n:n]
	r.b = r.b[n:]
	return s
}

// Count reads the length of a list whose items take at least one byte each. It fails if the length exceeds
// the remaining input, so that a corrupt length cannot cause a huge allocation.
func (r *Reader) Count(what string) int {
	n := r.Uint(what)
	if r.err != nil || n > uint64(len(r.b)) {
		r.fail(what)
		return 0
	}
	return int(n)
}

// Time reads a Unix time in ms.
func (r *Reader) Time(what string) int64 {
	v := r.Uint(what)
	if v > MaxTime {
		r.fail(what)
		return 0
	}
	return int64(v)
}

// flags reads a byte in which only the known bits may be set. Every decoder must read its flags with this method,
// because TestFormatOfEveryFlag finds them by its error.
func (r *Reader) flags(known byte, what string) byte {
	f := r.Byte(what)
	if f&^known != 0 {
		r.fail(fmt.Sprintf("%s: %#x has bits outside %#x", what, f, known))
		return 0
	}
	return f
}

func (r *Reader) optional(flags, bit byte, what string) Optional {
	if flags&bit == 0 {
		return Optional{}
	}
	return Some(r.Uint(what))
}

// Failed reports whether a read has failed, so that a decoding loop can stop early.
func (r *Reader) Failed() bool { return r.err != nil }

// Done returns the error of the first failed read. If no read has failed, it returns an error if unread
// bytes remain.
func (r *Reader) Done(what string) error {
	if r.err == nil && len(r.b) != 0 {
		return corrupt(what + ": trailing bytes")
	}
	return r.err
}

// MaxTime is the maximum Unix time in ms, in the year 287396: the largest integer that
// JSON parsers read exactly.
const MaxTime = 1<<53 - 1

// Optional is an optional unsigned number.
type Optional struct {
	Set   bool
	Value uint64
}

// Some returns an Optional that is set.
func Some(v uint64) Optional { return Optional{Set: true, Value: v} }

// flag returns bit if o is set.
func (o Optional) flag(bit byte) byte {
	if o.Set {
		return bit
	}
	return 0
}

// append appends the value if it is set.
func (o Optional) append(dst []byte) []byte {
	if o.Set {
		return AppendUint(dst, o.Value)
	}
	return dst
}

// Chain returns the next value of a hash chain, given its previous value. It hashes the previous value,
// encoded in little endian, followed by data.
func Chain(before uint64, data ...[]byte) uint64 {
	var (
		d    xxhash.Digest
		head [8]byte
	)
	binary.LittleEndian.PutUint64(head[:], before)
	d.Reset()
	_, _ = d.Write(head[:])
	for _, b := range data {
		_, _ = d.Write(b)
	}
	return d.Sum64()
}

// operations reads the number of operations in a batch.
func (r *Reader) operations(what string) int { return r.atMost(MaxBatch, what) }

// atMost reads a number of items that must not exceed limit.
func (r *Reader) atMost(limit int, what string) int {
	n := r.Count(what)
	if n > limit {
		r.fail(what)
		return 0
	}
	return n
}

func expectKind(r *Reader, want Kind) {
	if Kind(r.Byte("record kind")) != want && r.err == nil {
		r.fail("record kind")
	}
}

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// hasFlag reports whether any bit of mask is set in the flags of rec, which are its second byte.
func hasFlag(rec []byte, mask byte) bool { return len(rec) > 1 && rec[1]&mask != 0 }
