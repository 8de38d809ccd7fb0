package spill

import (
	"encoding/binary"

	"github.com/tidwall/btree"
)

// Key is the type of the keys of a Map.
type Key interface{ string | uint64 }

// A MapCodec converts the values of a Map to bytes and back.
type MapCodec[K Key, V any] struct {
	Encode func(value V) []byte
	Decode func(key K, encoded []byte) V
}

// A Map is an ordered map. The methods that it only inherits see a Map in a File as empty.
type Map[K Key, V any] struct {
	*btree.Map[K, V]
	stored *storedMap[K, V] // nil = in memory
}

type storedMap[K Key, V any] struct {
	part
	MapCodec[K, V]
	len int
}

// NewMap returns an empty Map in a file; nil = in memory.
func NewMap[K Key, V any](f *File, codec MapCodec[K, V]) Map[K, V] {
	m := Map[K, V]{Map: &btree.Map[K, V]{}}
	if f != nil {
		m.stored = &storedMap[K, V]{part: f.newPart(), MapCodec: codec}
	}
	return m
}

func (s *storedMap[K, V]) encodeKey(key K) []byte {
	if text, ok := any(key).(string); ok {
		return append(s.prefix(), text...)
	}
	return binary.BigEndian.AppendUint64(s.prefix(), any(key).(uint64))
}

func decodeKey[K Key](encoded []byte) (key K) {
	switch p := any(&key).(type) {
	case *string:
		*p = string(encoded)
	case *uint64:
		*p = binary.BigEndian.Uint64(encoded)
	}
	return key
}

// Copy returns a copy in constant time. That of a Map in a File is the same Map.
func (m Map[K, V]) Copy() Map[K, V] { return Map[K, V]{m.Map.Copy(), m.stored} }

// Len returns the number of keys.
func (m Map[K, V]) Len() int {
	if m.stored == nil {
		return m.Map.Len()
	}
	return m.stored.len
}

// Get returns the value of a key.
func (m Map[K, V]) Get(key K) (value V, ok bool) {
	if m.stored == nil {
		return m.Map.Get(key)
	}
	at := m.stored.encodeKey(key)
	encoded, ok := m.stored.get(at)
	if ok {
		value = m.stored.Decode(decodeKey[K](at[prefixBytes:]), encoded) // key itself would escape to the heap
	}
	return value, ok
}

// Set sets the value of a key, and returns the one that it replaces.
func (m Map[K, V]) Set(key K, value V) (old V, replaced bool) {
	if m.stored == nil {
		return m.Map.Set(key, value)
	}
	if old, replaced = m.Get(key); !replaced {
		m.stored.len++
	}
	m.stored.put(m.stored.encodeKey(key), m.stored.Encode(value))
	return old, replaced
}

// Load adds a key that the Map lacks. It is fastest for one that is greater than all others.
func (m Map[K, V]) Load(key K, value V) {
	if m.stored == nil {
		m.Map.Load(key, value)
		return
	}
	m.stored.len++
	m.stored.put(m.stored.encodeKey(key), m.stored.Encode(value))
}

// Delete removes a key, and returns its value.
func (m Map[K, V]) Delete(key K) (old V, deleted bool) {
	if m.stored == nil {
		return m.Map.Delete(key)
	}
	if old, deleted = m.Get(key); deleted {
		m.stored.len--
		m.stored.delete(m.stored.encodeKey(key))
	}
	return old, deleted
}

// Ascend yields the entries from a key on.
func (m Map[K, V]) Ascend(from K, yield func(K, V) bool) {
	if m.stored == nil {
		m.Map.Ascend(from, yield)
		return
	}
	m.stored.ascend(m.stored.encodeKey(from), func(encodedKey, encoded []byte) bool {
		key := decodeKey[K](encodedKey)
		return yield(key, m.stored.Decode(key, encoded))
	})
}

// Min returns the first entry.
func (m Map[K, V]) Min() (key K, value V, ok bool) {
	m.Ascend(key, func(k K, v V) bool {
		key, value, ok = k, v, true
		return false
	})
	return key, value, ok
}
