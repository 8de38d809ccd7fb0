package state

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/spill"
	"github.com/kissvdb/kissvdb/fsm/tree"
)

// itemSet holds items in the order of their keys.
type itemSet = tree.Set[*Item]

// NewSpilled returns an empty Store that keeps its items, tombstones and indexes in file, or in memory if
// file is nil. A Store in a file may be used only by the writer, and can be neither copied nor frozen.
func NewSpilled(file *spill.File) *Store {
	s := &Store{file: file, staged: newStaging(), tombstones: newTombstones(file), interval: 1}
	s.indexes.cache, s.indexes.byCollection = cache.New(), map[string][]*index{}
	s.items = spill.NewSet(file, keyBefore, spill.Codec[*Item]{
		AppendKey: appendItemKey, Value: encodeItem, Decode: decodeItem,
	})
	s.expiry.byDeadline = spill.NewSet(file, expiresBefore, spill.Codec[*Item]{
		AppendKey: appendDeadline, Decode: s.decodeDeadline,
	})
	return s
}

func appendItemKey(dst []byte, item *Item) []byte { return append(dst, item.Key()...) }

func encodeItem(item *Item) []byte {
	encoded := make([]byte, 0, 16+len(item.Value()))
	encoded = binary.BigEndian.AppendUint64(encoded, item.Revision)
	encoded = binary.BigEndian.AppendUint64(encoded, item.ExpiresAt)
	return append(encoded, item.Value()...)
}

func decodeItem(key, encoded []byte) (*Item, bool) {
	item := newItem(key, encoded[16:])
	item.Revision, item.ExpiresAt = binary.BigEndian.Uint64(encoded), binary.BigEndian.Uint64(encoded[8:])
	return item, true
}

func appendDeadline(dst []byte, item *Item) []byte {
	return append(binary.BigEndian.AppendUint64(dst, item.ExpiresAt), item.Key()...)
}

func (s *Store) decodeDeadline(encoded, _ []byte) (*Item, bool) {
	item := s.latest(string(encoded[8:]))
	return item, item != nil
}

// In a spill file, the order key of an index entry is terminated by keyEnd, and its zero bytes are written
// as escapedZero. So a key sorts before every longer key that begins with it.
const (
	keyEnd      = "\x00\x00"
	escapedZero = "\x00\x01"
)

func appendIndexEntry(dst []byte, e indexEntry) []byte {
	dst = append(dst, strings.ReplaceAll(e.key, "\x00", escapedZero)...)
	dst = append(dst, keyEnd...)
	if e.item == nil {
		return dst
	}
	return append(dst, e.item.Key()...)
}

func (s *Store) decodeIndexEntry(encoded, _ []byte) (indexEntry, bool) {
	key, itemKey, _ := bytes.Cut(encoded, []byte(keyEnd))
	e := indexEntry{strings.ReplaceAll(string(key), escapedZero, "\x00"), s.latest(string(itemKey))}
	return e, e.item != nil
}

// tombstoneCodec returns a codec for tombstones that are sorted by the keys that appendKey produces.
func tombstoneCodec(appendKey func(dst []byte, t tombstone) []byte) spill.Codec[tombstone] {
	return spill.Codec[tombstone]{AppendKey: appendKey, Value: encodeTombstone, Decode: decodeTombstone}
}

func appendTombstoneKey(dst []byte, t tombstone) []byte { return append(dst, t.key...) }

func appendPosition(dst []byte, t tombstone) []byte {
	return binary.BigEndian.AppendUint64(dst, t.position)
}

func encodeTombstone(t tombstone) []byte {
	encoded := appendPosition(nil, t)
	encoded = binary.BigEndian.AppendUint64(encoded, t.revision)
	return appendTombstoneKey(encoded, t)
}

func decodeTombstone(_, encoded []byte) (tombstone, bool) {
	position, revision := binary.BigEndian.Uint64(encoded), binary.BigEndian.Uint64(encoded[8:])
	return tombstone{key: string(encoded[16:]), revision: revision, position: position}, true
}
