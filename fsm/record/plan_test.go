package record_test

import (
	"reflect"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func samplePlan() *record.Plan {
	return &record.Plan{Offset: 300, Time: sampleTime, Steps: []record.PlanStep{
		{},
		{Collection: record.Ref{Model: record.Vectors, Collection: "c"}, IDs: []string{"b", "a"}, Complete: true, Writes: 1},
	}}
}

func planSamples() []sample {
	update := record.DocUpdate{Collection: []byte("c"), Filter: []byte(`{"a":1}`), Set: []byte(`{"a":2}`), Add: []byte(`{}`), Limit: 2, Expect: record.Some(2)}
	planned := record.Versioned{Format: record.FormatPlans, Record: record.Encode(&update), Plan: samplePlan().Append(nil)}
	index := record.DocIndex{Op: record.EnableIndex, Collection: "c", Order: []string{"+a", "-b"}, Bytes: 300}
	return []sample{
		sampleOf("expectation", update, record.DecodeDocUpdate),
		sampleOf("planned", planned, record.DecodeVersioned),
		sampleOf("index", index, record.DecodeDocIndex),
		sampleOf("indexed", record.Result{Kind: record.KindDocIndex, Offset: 301}, record.DecodeResult),
	}
}

func FuzzDecodePlan(f *testing.F) {
	f.Add(samplePlan().Append(nil))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if p, err := record.DecodePlan(encoded); err == nil && !reflect.DeepEqual(p.Append(nil), encoded) {
			t.Errorf("%x is encoded again as %x", encoded, p.Append(nil))
		}
	})
}
