package record_test

import (
	"errors"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// idempotentSamples are records with an idempotency key, and their results.
func idempotentSamples() []sample {
	put := record.StatePut{Key: []byte("job:1"), Value: []byte(`{"x":1}`)}
	named := record.Idempotent{Principal: []byte{}, Key: []byte("k"), Record: put.Append(nil)}
	owned := named
	owned.Principal, owned.Key = []byte{0xde, 0xad, 0xbe, 0xef, 1, 2, 3, 4}, []byte("0198c0de-0000-7000-8000-000000000001")
	return append([]sample{
		sampleOf("named", named, record.DecodeIdempotent),
		sampleOf("named by a principal", owned, record.DecodeIdempotent),
	}, replayedSamples()...)
}

func replayedSamples() []sample {
	refusal := fault.New(fault.IdempotencyMismatch, "the key was used for another write").At(50)
	conflict := fault.New(fault.RevisionMismatch, "if_revision is 3, the key is at revision 5").At(41)
	return []sample{
		sampleOf("replayed", record.Result{Kind: record.KindStatePut, Offset: 42, Revision: 5, Replayed: true}, record.DecodeResult),
		sampleOf("refusal replayed", record.Result{Kind: record.KindStatePut, Offset: 41, Fault: conflict, Replayed: true}, record.DecodeResult),
		sampleOf("another write", record.Result{Kind: record.KindIdempotent, Offset: 50, Fault: refusal}, record.DecodeResult),
	}
}

func TestDecodeIdempotentRefuses(t *testing.T) {
	put := (&record.StatePut{Key: []byte("k"), Value: []byte("1")}).Append(nil)
	named := record.Idempotent{Key: []byte("k"), Record: put}
	for name, rec := range map[string]record.Idempotent{
		"no key":                        {Record: put},
		"no record":                     {Key: []byte("k")},
		"a named record in a named one": {Key: []byte("k"), Record: named.Append(nil)},
	} {
		if got, err := record.DecodeIdempotent(rec.Append(nil)); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
	batch := record.Result{Kind: record.KindStateBatch, Batch: []record.Result{{Kind: record.KindStatePut, Replayed: true}}}
	if got, err := record.DecodeResult(batch.Append(nil)); !errors.Is(err, record.ErrCorrupt) {
		t.Errorf("a part of a batch that was replayed: %+v, %v", got, err)
	}
}
