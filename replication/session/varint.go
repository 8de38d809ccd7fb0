package session

import (
	"encoding/binary"
	"errors"
	"slices"
)

// AppendList writes the number of items, then each as its length and bytes.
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

// DecodeList reads a list, whose items are slices of b.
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
