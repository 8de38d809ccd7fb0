package api

import (
	"cmp"
	"errors"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// keysBody is a batch of gets.
type keysBody struct {
	Keys jsontext.Value `json:"keys"`
}

// decode returns the keys. It fails for the first one that is invalid, or that sender may not read.
func (b *keysBody) decode(l *limits, sender bearer) ([]string, error) {
	return wire.DecodeList(b.Keys, "keys", l.stateBatch, func(v jsontext.Value) (string, error) {
		if v.Kind() != '"' {
			return "", wire.Unprocessable("a key must be a string, not %s", wire.Clip(v))
		}
		key := string(wire.Unquote(v))
		return key, cmp.Or(sender.checkRead(access.Key(key)), l.checkKey(key))
	})
}

// batchBody is a batch of puts.
type batchBody struct {
	Atomic     wire.OptionalBool `json:"atomic"`
	Operations jsontext.Value    `json:"operations"`
}

func (b *batchBody) decode(l *limits) (batch, error) {
	puts, err := wire.DecodeList(b.Operations, "operations", l.stateBatch, decodeKeyPut)
	return batch{atomic: bool(b.Atomic), puts: puts, refused: make([]*fault.Error, len(puts))}, err
}

// batch is a batch of puts. Unless it is atomic, they succeed or fail independently.
type batch struct {
	atomic  bool
	puts    []record.StatePut
	refused []*fault.Error // by put: why it is not in the record
}

// record checks the puts, and returns the record of the valid ones. An atomic batch is
// refused with the first error.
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

// results merges the refusals with the results of the record, and counts the keys that were
// written.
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
