package record

import (
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Limits that no setting can raise.
const (
	MaxKeyLen        = 64 << 10 // the maximum length of a key, in bytes
	MaxCollectionLen = 200      // the maximum length of a collection's name, in bytes
	MaxIDLen         = 64 << 10 // the maximum length of a point's id, in bytes
)

func checkKey(key []byte) error { return checkText("key", key, MaxKeyLen) }
func checkID(id []byte) error   { return checkText("id", id, MaxIDLen) }

func checkText(what string, text []byte, limit int) error {
	switch {
	case len(text) == 0:
		return fault.New(fault.InvalidArgument, "%s is empty", what)
	case len(text) > limit:
		return fault.New(fault.InvalidArgument, "%s has %d bytes, at most %d are allowed", what, len(text), limit)
	case !utf8.Valid(text):
		return fault.New(fault.InvalidArgument, "%s is not valid UTF-8", what)
	}
	return nil
}

func checkCollection(name []byte) error {
	if len(name) > MaxCollectionLen || !CollectionName(name) {
		return fault.New(fault.InvalidArgument, "a collection's name is 1 to %d of the characters A-Z a-z 0-9 _ . - "+
			"without a leading dot", MaxCollectionLen)
	}
	return nil
}

func checkBatch(operations int) error {
	switch {
	case operations == 0:
		return fault.New(fault.InvalidArgument, "a batch needs at least one operation")
	case operations > MaxBatch:
		return fault.New(fault.PayloadTooLarge, "batch has %d operations, at most %d are allowed", operations, MaxBatch)
	}
	return nil
}

func checkVector(b []byte) error {
	switch n := len(b) / 4; {
	case len(b)%4 != 0:
		return fault.New(fault.InvalidArgument, "vector has %d bytes, which is not a multiple of 4", len(b))
	case n == 0:
		return fault.New(fault.DimMismatch, "vector has 0 values, every collection needs at least 1")
	case n > MaxDim:
		return fault.New(fault.InvalidArgument, "vector has %d values, at most %d are allowed", n, MaxDim)
	case !FiniteVector(b):
		return fault.New(fault.InvalidArgument, "vector has a value that is not a finite 32-bit float")
	}
	return nil
}

func checkDocumentKey(key []byte) error {
	if _, _, ok := SplitDocumentKey(string(key)); !ok {
		return fault.New(fault.InvalidArgument, "this is not the key of a document")
	}
	return checkKey(key)
}
