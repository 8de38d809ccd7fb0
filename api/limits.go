package api

import (
	"fmt"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// limit is an inclusive maximum.
type limit struct {
	max     int
	setting string // that changes it; empty = it is a constant
}

// String returns the last part of an error message about the limit.
func (l limit) String() string {
	if l.setting == "" {
		return fmt.Sprintf("at most %d are allowed", l.max)
	}
	return fmt.Sprintf("at most %d are allowed (%s)", l.max, l.setting)
}

// checkLength returns an error if a text of n bytes exceeds the limit.
func (l limit) checkLength(what string, n int) error {
	if n > l.max {
		return fault.New(fault.InvalidArgument, "%s too long: %d bytes, %s", what, n, l)
	}
	return nil
}

// checkSize returns an error if a value in compact JSON exceeds the limit.
func (l limit) checkSize(what string, compact []byte) error {
	if len(compact) > l.max {
		return fault.New(fault.PayloadTooLarge, "%s too large: %d bytes of compact JSON, %s", what, len(compact), l)
	}
	return nil
}

// limits holds the configured limits, and checks names against them.
type limits struct {
	json, key, collection, id     limit
	stateBatch, vectorBatch       limit
	vectorDim, k, findDocs, conns int
	timeout                       time.Duration
}

func newLimits(cfg *Config) *limits {
	return &limits{
		json:        limit{cfg.MaxJSONBytes, "MAX_JSON_BYTES"},
		key:         limit{cfg.MaxKeyLen, "MAX_KEY_LEN"},
		collection:  limit{cfg.MaxCollectionLen, "MAX_COLLECTION_LEN"},
		id:          limit{cfg.MaxIDLen, "MAX_ID_LEN"},
		stateBatch:  limit{cfg.MaxStateBatch, "MAX_STATE_BATCH"},
		vectorBatch: limit{cfg.MaxVectorBatch, "MAX_VECTOR_BATCH"},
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
	return l.key.checkLength("key", len(key))
}

func (l *limits) checkWritableKey(key string) error {
	if err := l.checkKey(key); err != nil {
		return err
	}
	if strings.HasPrefix(key, doc.KeyPrefix) {
		return fault.New(fault.InvalidArgument, "keys that begin with %s belong to the document index and cannot be written", doc.KeyPrefix)
	}
	return nil
}

func (l *limits) checkCollection(name string) error {
	if err := l.collection.checkLength("collection", len(name)); err != nil {
		return err
	}
	if !record.CollectionName(name) {
		return fault.New(fault.InvalidArgument, "collection %q is no name: only A-Z a-z 0-9 _ . - are allowed, and no leading dot", clip(name))
	}
	return nil
}

// checkID checks the id of a document, a point or a member.
func (l *limits) checkID(id string) error {
	if id == "" {
		return fault.New(fault.InvalidArgument, "id is empty")
	}
	return l.id.checkLength("id", len(id))
}
