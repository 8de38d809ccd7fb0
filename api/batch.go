package api

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"slices"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// keysBody is the request body of /v1/state/batch_get.
type keysBody struct {
	Keys jsontext.Value `json:"keys"`
}

// decode returns the requested keys. It fails at the first key that is invalid or that the sender of r may not read.
func (b *keysBody) decode(l *limits, r *request) ([]string, error) {
	keys, err := wire.DecodeList(b.Keys, "keys", l.stateBatch, func(v jsontext.Value) (string, error) {
		if v.Kind() != '"' {
			return "", wire.Unprocessable("a key must be a string, not %s", wire.Clip(v))
		}
		return string(wire.Unquote(v)), nil
	})
	// All keys are checked, because a visitor's status depends on whether any of them has a gate.
	for i, key := range slices.Backward(keys) {
		if refused := cmp.Or(r.checkReadKey(key, i), l.checkKey(key)); refused != nil {
			err = fault.InOperation(refused, i)
		}
	}
	return keys, err
}

// checkReadKey authorizes the read of the key at the given index of a batch.
func (r *request) checkReadKey(key string, index int) error {
	if ref, ok := record.RefOfKey(key); ok {
		return r.checkReadOrGate(ref.Collection, index)
	}
	return r.bearer.checkRead(access.Key(key))
}

// batchBody is the request body of /v1/state/batch_put.
type batchBody struct {
	Atomic     wire.OptionalBool `json:"atomic"`
	Operations jsontext.Value    `json:"operations"`
}

func (b *batchBody) decode(l *limits) (batch, error) {
	puts, err := wire.DecodeList(b.Operations, "operations", l.stateBatch, decodeKeyPut)
	return batch{atomic: bool(b.Atomic), puts: puts, refused: make([]*fault.Error, len(puts))}, err
}

// batch is a decoded batch of puts. Unless the batch is atomic, each put succeeds or fails independently.
type batch struct {
	atomic bool
	puts   []record.StatePut
	// refused[i] is the reason why puts[i] was left out of the log record, or nil if it was included.
	refused []*fault.Error
}

// record validates the puts and returns a log record that contains the valid puts. If the batch is atomic,
// the first invalid put fails the whole batch.
func (b *batch) record(l *limits, r *request) (record.StateBatch, error) {
	rec := record.StateBatch{Atomic: b.atomic, Puts: make([]record.StatePut, 0, len(b.puts))}
	for i := range b.puts {
		put := &b.puts[i]
		err := checkPut(put, l)
		if err == nil {
			err = r.checkItemWrite(access.Key(string(put.Key)))
		}
		if !errors.As(err, &b.refused[i]) {
			rec.Puts = append(rec.Puts, *put)
		} else if b.atomic {
			return rec, fault.InOperation(err, i)
		}
	}
	return rec, nil
}

// batchResult is the result of one put: a version or an error.
type batchResult struct {
	Status string `json:"status"`
	Key    string `json:"key"`
	*version
	Error *errorSummary `json:"error,omitzero"`
}

// results returns one result for each put, and the number of keys written. A put that failed validation
// gets its error from b.refused. All other puts get their results from the applied slice, which holds the
// results of the log record.
func (b *batch) results(applied []record.Result) (results []batchResult, written int) {
	results = make([]batchResult, len(b.puts))
	for i, refused := range b.refused {
		result := batchResult{Status: "error", Key: string(b.puts[i].Key)}
		if refused == nil {
			res := &applied[0]
			applied, refused = applied[1:], res.Fault
			if refused == nil {
				result.Status, result.version = "ok", new(versionOf(res))
				written++
			}
		}
		result.Error = summarize(refused)
		results[i] = result
	}
	return results, written
}
