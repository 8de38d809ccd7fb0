package state

import "strings"

// Item is a key with its value. It does not change, except for Row: each write creates
// a new one, so readers may keep it.
type Item struct {
	data   string // the key and the value in one allocation
	keyLen uint32

	// interval is the interval between two snapshots in which the item was written.
	interval uint32

	Revision  uint64
	ExpiresAt uint64 // Unix ms; 0 = never

	// Row is the position of the item in the index of documents. It is only used by the
	// applying goroutine, and fits into the allocation without making it larger.
	Row uint64
}

// Derived returns an item that is computed when it is read, not stored.
func Derived(key, value string) *Item {
	return &Item{data: key + value, keyLen: uint32(len(key)), Revision: 1}
}

// newItem copies key and value, so that the item does not keep the memory of the entry
// alive.
func newItem(key, value []byte) *Item {
	var b strings.Builder
	b.Grow(len(key) + len(value))
	b.Write(key)
	b.Write(value)
	return &Item{data: b.String(), keyLen: uint32(len(key))}
}

// Key returns the item's key.
func (i *Item) Key() string { return i.data[:i.keyLen] }

// Value returns the item's value in compact JSON.
func (i *Item) Value() string { return i.data[i.keyLen:] }

// size returns the approximate size of the item in a snapshot; 0 for nil.
func (i *Item) size() int64 {
	if i == nil {
		return 0
	}
	return int64(len(i.data)) + itemOverhead
}

// Expired reports whether the item is due at the store's time now.
func (i *Item) Expired(now int64) bool {
	return i.ExpiresAt != 0 && i.ExpiresAt <= uint64(max(now, 0))
}
