package session

import (
	"encoding/binary"
	"errors"
	"slices"
)

// AppendList appends items to dst: first the number of items, and then each item's length followed by its bytes.
func AppendList(dst []byte, items [][]byte) []byte {
	size := binary.MaxVarintLen32 * (1 + len(items))
	for _, item := range items {
		size += len(item)
	}
	dst = binary.AppendUvarint(slices.Grow(dst, size), uint64(len(items)))
	for _, item := range items {
		dst = binary.AppendUvarint(dst, uint64(len(item)))
		dst = append(dst, item...)
	}
	return dst
}

// DecodeList decodes a list that AppendList has encoded, and that must fill all of b. The returned items alias b.
func DecodeList(b []byte) ([][]byte, error) {
	items, rest, err := takeList(b)
	if err == nil && len(rest) != 0 {
		err = ErrMalformed
	}
	return items, err
}

// takeList reads a list, and returns the rest of b.
func takeList(b []byte) (items [][]byte, rest []byte, err error) {
	n, b, err := TakeUvarint(b)
	if err != nil || n > min(uint64(len(b)), MaxRecords) {
		return nil, nil, ErrMalformed
	}
	items = make([][]byte, n)
	for i := range items {
		var size uint64
		if size, b, err = TakeUvarint(b); err != nil || size > uint64(len(b)) {
			return nil, nil, ErrMalformed
		}
		items[i], b = b[:size:size], b[size:]
	}
	return items, b, nil
}

// TakeUvarint reads a number, and returns the rest of b.
func TakeUvarint(b []byte) (uint64, []byte, error) {
	v, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, ErrMalformed
	}
	return v, b[n:], nil
}

// TakeUvarints reads several numbers, and returns the rest of b.
func TakeUvarints(b []byte, to ...*uint64) (rest []byte, err error) {
	for _, v := range to {
		if *v, b, err = TakeUvarint(b); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// ErrMalformed means that a message or an entry cannot be decoded.
var ErrMalformed = errors.New("replication: malformed message")
