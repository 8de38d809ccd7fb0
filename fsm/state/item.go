package state

import (
	"sync"
	"unsafe"
)

// Item is a key with its value. It is immutable except for Row: each write creates a new Item, so readers
// may retain it.
//
// An Item is only the header of a larger allocation, and must not be copied. The key and the value of a
// small item directly follow the header. The allocation then has no pointers, so the garbage collector need
// not scan it.
type Item struct {
	_ noCopy

	Revision  uint64
	ExpiresAt uint64 // the expiry time in Unix ms, or zero if the item never expires

	// Row is the position of the item in the index of documents. It is only used by the
	// applying goroutine.
	Row uint32

	// interval is the value of Store.interval when the item was written. Incremental snapshots use it to
	// find the items that have changed.
	interval uint32

	// keyLen is the length of a small item's key, and dataLen is the combined length of its key and value.
	// In a largeItem, dataLen has the special value indirect.
	keyLen, dataLen uint16
}

// largeItem is an Item whose key and value are allocated separately, so that a change of its expiry can
// share them instead of copying them.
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

// newItem returns an Item with copies of key and value, so that the item does not keep the memory of the
// Raft log entry alive.
func newItem[K, V string | []byte](key K, value V) *Item {
	size := len(key) + len(value)
	if size > maxSmallBytes {
		data := append(append(make([]byte, 0, size), key...), value...)
		both := unsafe.String(&data[0], size)
		return newLargeItem(both[:len(key)], both[len(key):])
	}
	const wordBytes = 8
	words := make([]uint64, (headerBytes+size+wordBytes-1)/wordBytes) // A []uint64 has the alignment of an Item.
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

// Derived returns an Item for a key that is not in the store but is computed on each read, such as a
// "docidx:" key.
func Derived(key, value string) *Item {
	item := newLargeItem(key, value)
	item.Revision = 1
	return item
}

// pivot returns a placeholder item for searching a B-tree for key.
func pivot(key string) *Item { return newLargeItem(key, "") }

// pivots is a pool of placeholder items. It saves an allocation per lookup, because any value passed to the
// B-tree escapes to the heap.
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

// withExpiry returns a copy of the item that expires at expiresAt.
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

// size returns the approximate size of the item in a snapshot, or 0 if i is nil.
func (i *Item) size() int64 {
	if i == nil {
		return 0
	}
	return int64(len(i.Key())+len(i.Value())) + itemOverhead
}

// Expired reports whether the item has expired at now, which is the store's time in Unix ms.
func (i *Item) Expired(now int64) bool {
	return i.ExpiresAt != 0 && i.ExpiresAt <= uint64(max(now, 0))
}
