package state

import (
	"sync"
	"unsafe"
)

// Item is a key with its value. It does not change, except for Row: each write creates
// a new one, so readers may keep it.
//
// An Item is only the header of its allocation, and so must not be copied. The key and the value of a
// small item follow it, without a pointer, so that the garbage collector does not read the item.
type Item struct {
	_ noCopy

	Revision  uint64
	ExpiresAt uint64 // Unix ms; 0 = never

	// Row is the position of the item in the index of documents. It is only used by the
	// applying goroutine.
	Row uint32

	// interval is the interval between two snapshots in which the item was written.
	interval uint32

	keyLen, dataLen uint16 // of a small item; dataLen is indirect for a largeItem
}

// largeItem refers to its key and value, which a touch can then share instead of copying them.
type largeItem struct {
	Item
	key, value string
}

// noCopy makes go vet report copies.
type noCopy struct{}

func (*noCopy) Lock()   {}
func (*noCopy) Unlock() {}

const (
	// headerBytes is the size of an Item without its padding.
	headerBytes = int(unsafe.Offsetof(Item{}.dataLen) + unsafe.Sizeof(Item{}.dataLen))
	// maxSmallBytes is the largest size of the key and the value of a small item.
	maxSmallBytes = 2048 - headerBytes
	indirect      = 1<<16 - 1
)

// newItem copies key and value, so that the item does not keep the memory of the entry
// alive.
func newItem[K, V string | []byte](key K, value V) *Item {
	size := len(key) + len(value)
	if size > maxSmallBytes {
		data := append(append(make([]byte, 0, size), key...), value...)
		both := unsafe.String(&data[0], size)
		return newLargeItem(both[:len(key)], both[len(key):])
	}
	const wordBytes = 8
	words := make([]uint64, (headerBytes+size+wordBytes-1)/wordBytes) // aligned like an Item
	item := (*Item)(unsafe.Pointer(&words[0]))
	item.keyLen, item.dataLen = uint16(len(key)), uint16(size)
	data := unsafe.Slice(item.data(), size)
	copy(data, key)
	copy(data[len(key):], value)
	return item
}

func newLargeItem(key, value string) *Item {
	large := &largeItem{Item: Item{dataLen: indirect}, key: key, value: value}
	return &large.Item
}

// Derived returns an item that is computed when it is read, not stored.
func Derived(key, value string) *Item {
	item := newLargeItem(key, value)
	item.Revision = 1
	return item
}

// pivot returns an item that sorts like those of a key.
func pivot(key string) *Item { return newLargeItem(key, "") }

// pivots saves lookups an allocation: what is passed to a B-tree escapes.
var pivots = sync.Pool{New: func() any { return pivot("") }}

// lookUp returns the item of key, or nil.
func lookUp(items itemSet, key string) *Item {
	sought := pivots.Get().(*Item)
	sought.large().key = key
	item, _ := items.Get(sought)
	sought.large().key = ""
	pivots.Put(sought)
	return item
}

// withExpiry returns a copy with another expiry.
func (i *Item) withExpiry(expiresAt uint64) *Item {
	copyOf := newItem[string, string]
	if i.dataLen == indirect {
		copyOf = newLargeItem
	}
	item := copyOf(i.Key(), i.Value())
	item.Revision, item.ExpiresAt = i.Revision, expiresAt
	return item
}

// data returns the address of the key of a small item.
func (i *Item) data() *byte { return (*byte)(unsafe.Add(unsafe.Pointer(i), headerBytes)) }

func (i *Item) large() *largeItem { return (*largeItem)(unsafe.Pointer(i)) }

// Key returns the item's key.
func (i *Item) Key() string {
	if i.dataLen == indirect {
		return i.large().key
	}
	return unsafe.String(i.data(), i.keyLen)
}

// Value returns the item's value in compact JSON.
func (i *Item) Value() string {
	if i.dataLen == indirect {
		return i.large().value
	}
	return unsafe.String(i.data(), i.dataLen)[i.keyLen:]
}

func keyBefore(a, b *Item) bool { return a.Key() < b.Key() }

// size returns the approximate size of the item in a snapshot; 0 for nil.
func (i *Item) size() int64 {
	if i == nil {
		return 0
	}
	return int64(len(i.Key())+len(i.Value())) + itemOverhead
}

// Expired reports whether the item is due at the store's time now.
func (i *Item) Expired(now int64) bool {
	return i.ExpiresAt != 0 && i.ExpiresAt <= uint64(max(now, 0))
}
