package record_test

import (
	"math"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func updateSamples() []sample {
	key, jobs := []byte("k"), []byte("jobs")
	put := record.Encode(&record.StatePut{Key: key, Value: []byte("1")})
	return []sample{
		sampleOf("add", record.StateAdd{Key: key, By: -2, Min: math.MinInt64, Max: 100, TTL: record.Some(300)}, record.DecodeStateAdd),
		sampleOf("touch", record.StateTouch{Key: key, TTL: 300, IfRevision: record.Some(2)}, record.DecodeStateTouch),
		sampleOf("insert", record.DocInsert{Collection: jobs, Value: []byte("{}"), Nonce: math.MaxUint32, TTL: record.Some(1)}, record.DecodeDocInsert),
		sampleOf("update", record.DocUpdate{
			Collection: jobs, Filter: []byte(`{"a":1}`), Sort: []string{"-b", "c"}, Set: []byte(`{"d":{"$now":0}}`), Unset: []string{"e"},
			Add: []byte(`{"f":1}`), Limit: 1000, Upsert: true, MaxBytes: 1 << 20,
		}, record.DecodeDocUpdate),
		sampleOf("guarded", record.Guarded{Record: put, Rules: []record.Rule{
			{Model: record.Vectors, Collection: "v", Allow: record.Read | record.Delete, Where: []byte(`{"owner":"ann"}`)},
		}}, record.DecodeGuarded),
		sampleOf("added", record.Result{Kind: record.KindStateAdd, Offset: 42, Revision: 2, Value: []byte("-7")}, record.DecodeResult),
		sampleOf("touched", record.Result{Kind: record.KindStateTouch, Offset: 42, Revision: 2, ExpiresAt: sampleTime}, record.DecodeResult),
		sampleOf("inserted", record.Result{Kind: record.KindDocInsert, Offset: 42, Revision: 1, Value: []byte("id")}, record.DecodeResult),
		sampleOf("updated", record.Result{Kind: record.KindDocUpdate, Offset: 42, Documents: []record.Document{
			{ID: "1", Value: []byte("{}"), Revision: 3, ExpiresAt: sampleTime},
		}}, record.DecodeResult),
		sampleOf("event of a touch", record.Event{Offset: 42, Time: sampleTime, Type: record.StateTouched, Key: key, ExpiresAt: sampleTime}, record.DecodeEvent),
	}
}

func TestGeneratedIDs(t *testing.T) {
	high, low := record.DocInsert{Nonce: math.MaxUint32}, record.DocInsert{}
	if got, want := high.ID(0x017f22e279b0, 1<<30|2), "017f22e2-79b0-7001-8000-0002ffffffff"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for bit := range 42 {
		if before, after := high.ID(5, 1<<bit-1), low.ID(5, 1<<bit); before >= after {
			t.Errorf("%s is followed by %s", before, after)
		}
	}
}
