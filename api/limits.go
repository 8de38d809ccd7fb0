package api

import (
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// limits holds the configured limits, and checks names against them.
type limits struct {
	json, key, collection, id     wire.Limit
	stateBatch, vectorBatch       wire.Limit
	vectorDim, k, findDocs, conns int
	timeout                       time.Duration
}

func newLimits(cfg *Config) *limits {
	return &limits{
		json:        wire.Limit{Max: cfg.MaxJSONBytes, Setting: "MAX_JSON_BYTES"},
		key:         wire.Limit{Max: cfg.MaxKeyLen, Setting: "MAX_KEY_LEN"},
		collection:  wire.Limit{Max: cfg.MaxCollectionLen, Setting: "MAX_COLLECTION_LEN"},
		id:          wire.Limit{Max: cfg.MaxIDLen, Setting: "MAX_ID_LEN"},
		stateBatch:  wire.Limit{Max: cfg.MaxStateBatch, Setting: "MAX_STATE_BATCH"},
		vectorBatch: wire.Limit{Max: cfg.MaxVectorBatch, Setting: "MAX_VECTOR_BATCH"},
		vectorDim:   cfg.MaxVectorDim,
		k:           cfg.MaxK,
		findDocs:    cfg.MaxDocFind,
		conns:       cfg.MaxConns,
		timeout:     cfg.RequestTimeout,
	}
}

func (l *limits) checkKey(key string) error {
	if key == "" {
		return fault.New(fault.InvalidArgument, "key is empty")
	}
	return l.key.CheckLength("key", len(key))
}

func (l *limits) checkWritableKey(key string) error {
	if err := l.checkKey(key); err != nil {
		return err
	}
	if isIndexKey(key) {
		return fault.New(fault.InvalidArgument,
			"keys that begin with %s belong to the document index and cannot be written", doc.KeyPrefix)
	}
	return nil
}

func (l *limits) checkCollection(name string) error {
	if err := l.collection.CheckLength("collection", len(name)); err != nil {
		return err
	}
	if !record.CollectionName(name) {
		return fault.New(fault.InvalidArgument,
			"collection %q is not a valid name: only A-Z a-z 0-9 _ . - are allowed, and no leading dot",
			wire.Clip(name))
	}
	return nil
}

// checkID validates the id of a document, a vector point or a cluster member.
func (l *limits) checkID(id string) error {
	if id == "" {
		return fault.New(fault.InvalidArgument, "id is empty")
	}
	return l.id.CheckLength("id", len(id))
}
