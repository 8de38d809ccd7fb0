package state

import (
	"unsafe"

	"github.com/kissvdb/kissvdb/internal/alloc"
)

// slotBytes is the approximate memory of an item's slot in a B-tree, whose nodes are partly empty.
const slotBytes = 16

// Memory returns the approximate heap size of the items in bytes. It must not run concurrently with Commit.
func (s *Store) Memory() int64 { return s.memory }

// memory returns the approximate heap size of the item in a store, or 0 if i is nil.
func (i *Item) memory() int64 {
	if i == nil {
		return 0
	}
	bytes := int64(slotBytes)
	if i.ExpiresAt != 0 {
		bytes += slotBytes
	}
	if i.dataLen != indirect {
		return bytes + alloc.Size(headerBytes+int(i.dataLen))
	}
	return bytes + alloc.Size(int(unsafe.Sizeof(largeItem{}))) + alloc.Size(len(i.Key())+len(i.Value()))
}

// account updates the sizes of the store after item has replaced old. Either may be nil.
func (s *Store) account(old, item *Item) {
	s.size.Items += item.size() - old.size()
	s.memory += item.memory() - old.memory()
}
