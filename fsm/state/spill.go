package state

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/spill"
)

// itemMap holds items by their keys.
type itemMap = spill.Map[string, *Item]

// NewSpilled returns an empty Store whose items, tombstones and indexes are in a file; nil = in
// memory. In a file, only the writer may use it, and it can be neither copied nor frozen.
func NewSpilled(file *spill.File) *Store {
	s := &Store{file: file, staged: newStaging(), tombstones: newTombstones(file), interval: 1}
	s.items = spill.NewMap(file, spill.MapCodec[string, *Item]{Encode: encodeItem, Decode: decodeItem})
	s.expiry.byDeadline = spill.NewSet(file, expiresBefore, spill.SetCodec[*Item]{
		Append: appendDeadline, Decode: s.decodeDeadline,
	})
	return s
}

func encodeItem(item *Item) []byte {
	encoded := make([]byte, 0, 16+len(item.Value()))
	encoded = binary.BigEndian.AppendUint64(encoded, item.Revision)
	encoded = binary.BigEndian.AppendUint64(encoded, item.ExpiresAt)
	return append(encoded, item.Value()...)
}

func decodeItem(key string, encoded []byte) *Item {
	item := newItem([]byte(key), encoded[16:])
	item.Revision, item.ExpiresAt = binary.BigEndian.Uint64(encoded), binary.BigEndian.Uint64(encoded[8:])
	return item
}

func appendDeadline(dst []byte, item *Item) []byte {
	return append(binary.BigEndian.AppendUint64(dst, item.ExpiresAt), item.Key()...)
}

func (s *Store) decodeDeadline(encoded []byte) (*Item, bool) {
	item := s.latest(string(encoded[8:]))
	return item, item != nil
}

// The key of an index entry ends with keyEnd, which sorts before every byte of a longer key.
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

func (s *Store) decodeIndexEntry(encoded []byte) (indexEntry, bool) {
	key, itemKey, _ := bytes.Cut(encoded, []byte(keyEnd))
	e := indexEntry{strings.ReplaceAll(string(key), escapedZero, "\x00"), s.latest(string(itemKey))}
	return e, e.item != nil
}

func encodeTombstone(t tombstone) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, t.revision), t.position)
}

func decodeTombstone(_ string, encoded []byte) tombstone {
	return tombstone{revision: binary.BigEndian.Uint64(encoded), position: binary.BigEndian.Uint64(encoded[8:])}
}

func encodeKey(key string) []byte { return []byte(key) }

func decodeKey(_ uint64, encoded []byte) string { return string(encoded) }
