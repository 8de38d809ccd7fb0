package record_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestWrap checks that Wrap nests the wrapper records in the order that released versions expect, and that
// Unwrap recovers each header field.
func TestWrap(t *testing.T) {
	operation := record.Encode(&record.StateDelete{Key: []byte("k")})
	principal, key, plan := []byte("ann"), []byte("key"), samplePlan().Append(nil)
	rules := []record.Rule{{Collection: "c", Allow: record.Write, Where: []byte(`{"a":1}`)}}
	guarded := (&record.Guarded{Record: operation, Rules: rules}).Append(nil)
	keyed := record.Encode(&record.Idempotent{Principal: principal, Key: key, Record: guarded})
	versioned := record.Encode(&record.Versioned{Format: 8, Record: keyed, Plan: plan})
	queued := record.Encode(&record.Queued{Waiter: 7, WaitMS: 9, Record: versioned, Progress: record.SQLProgress{Done: record.Some(2)}})

	var h record.Header
	check := func(want []byte) {
		t.Helper()
		wrapped := record.Wrap(h, operation)
		if !bytes.Equal(wrapped.Encoded, want) {
			t.Errorf("%+v is encoded as %x, want %x", h, wrapped.Encoded, want)
		}
		if got, err := record.Unwrap(want); err != nil || !reflect.DeepEqual(got, wrapped) {
			t.Errorf("unwrapped to %+v, %v, want %+v", got, err, wrapped)
		}
	}
	check(operation)
	h.Rules = rules
	check(guarded)
	h.Principal, h.Key = principal, key
	check(keyed)
	h.Format = record.FormatCaptureRowChanges
	check(record.CaptureRowChanges(keyed))
	h.Format, h.Plan = 8, plan
	check(versioned)
	h.Waiter, h.WaitMS, h.Progress.Done = 7, 9, record.Some(2)
	check(queued)
}
