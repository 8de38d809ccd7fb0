package node

import (
	"cmp"
	"context"
	"strings"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/host"
)

// MaxListLimit is the maximum number of items that State.List returns.
const MaxListLimit = 1000

// State is the key-value model.
type State struct {
	n      *Node
	memory *host.Memory
}

// Get returns the item of a key and the offset at which it was read. The item must not
// be changed. If the key does not exist or has expired, the error is fault.NotFound.
func (s *State) Get(ctx context.Context, key string, r Read) (*state.Item, uint64, error) {
	items, offset, err := s.GetAll(ctx, []string{key}, r)
	if err != nil {
		return nil, offset, err
	}
	if items[0] == nil {
		return nil, offset, fault.New(fault.NotFound, "key not found").At(offset)
	}
	return items[0], offset, nil
}

// GetAll is Get for several keys, which are read at one offset. The item of a key that does not
// exist is nil.
func (s *State) GetAll(ctx context.Context, keys []string, r Read) ([]*state.Item, uint64, error) {
	var (
		items = make([]*state.Item, len(keys))
		// A key with the prefix "docidx:" is answered from the index of a document collection. indexes holds a
		// reader for each collection that such a key names.
		indexes = map[string]*doc.Reader{}
		offset  uint64
	)
	scope, err := s.n.LookUp(ctx, r, func(v *fsm.View, now int64) {
		offset = v.Offset
		for i, key := range keys {
			if strings.HasPrefix(key, doc.KeyPrefix) {
				collection, _, _ := strings.Cut(key[len(doc.KeyPrefix):], ":")
				indexes[collection] = v.Docs.Reader(collection, offset, now)
			} else {
				items[i], _ = v.State.Get(key, now)
			}
		}
	})
	if err != nil {
		return nil, 0, err
	}
	for i, key := range keys {
		if items[i] != nil && !scope.HasKey(key, items[i].Value()) {
			items[i] = nil
		}
	}
	if len(indexes) == 0 {
		return items, offset, nil
	}
	turn, err := s.n.awaitScanTurn(ctx, r.scoped(lookupKind(indexes, len(keys))), r.Meter)
	if err != nil {
		return nil, 0, err
	}
	defer turn.End()
	room := s.indexRoom(len(keys))
	for _, reader := range indexes {
		found, err := reader.Within(scope).Lookup(turn, keys, room)
		if err != nil {
			return nil, offset, scanFault(err).At(offset)
		}
		for i, key := range keys {
			items[i] = cmp.Or(items[i], found[key])
		}
	}
	return items, offset, nil
}

// List returns up to limit items in the byte order of their keys, and the offset at which they were read. Each
// returned key starts with prefix, is greater than the key "after", and lies in one of the key ranges listed in
// "within". These ranges must be sorted and disjoint.
func (s *State) List(
	ctx context.Context, prefix, after string, limit int, within []state.Span, r Read,
) ([]*state.Item, uint64, error) {
	clock, err := s.n.beginRead(ctx, r)
	if err != nil {
		return nil, 0, err
	}
	// Listing stored keys is cheap, unless some of them have to be examined and left out.
	if r.Scope != nil || strings.HasPrefix(prefix, doc.KeyPrefix) || strings.HasPrefix(doc.KeyPrefix, prefix) {
		turn, err := s.n.awaitTurn(ctx, r.scoped(keyListKind(prefix, limit)), r.Meter)
		if err != nil {
			return nil, 0, err
		}
		defer turn.End()
		ctx = turn
	}
	return s.list(ctx, prefix, after, min(limit, MaxListLimit), within, r.Scope, clock)
}

// Len returns the number of keys, including the keys that hold documents.
func (s *State) Len() (keys int) {
	s.n.fsm.View(func(v *fsm.View) { keys = v.State.Len() })
	return keys
}

// Bytes returns the approximate size of all keys and their values.
func (s *State) Bytes() (bytes int64) {
	s.n.fsm.View(func(v *fsm.View) { bytes = v.State.Size().Items })
	return bytes
}

// Put writes a key. The result has the new revision and expiry.
func (s *State) Put(ctx context.Context, p record.StatePut, w *Write) (record.Result, error) {
	return s.n.write(ctx, &p, w)
}

// Delete removes a key. The result reports whether it existed.
func (s *State) Delete(ctx context.Context, d record.StateDelete, w *Write) (record.Result, error) {
	return s.n.write(ctx, &d, w)
}

// Batch writes several keys in one record. Result.Batch holds one result for each put.
func (s *State) Batch(ctx context.Context, b record.StateBatch, w *Write) (record.Result, error) {
	return s.n.write(ctx, &b, w)
}

// Add adds to a counter. Result.Value holds the counter's new value.
func (s *State) Add(ctx context.Context, a record.StateAdd, w *Write) (record.Result, error) {
	return s.n.write(ctx, &a, w)
}

// Touch sets the expiry of a key.
func (s *State) Touch(ctx context.Context, t record.StateTouch, w *Write) (record.Result, error) {
	return s.n.write(ctx, &t, w)
}
