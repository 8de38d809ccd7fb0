package record_test

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func floats(v ...float32) []byte { return record.AppendVector(nil, v) }

func decodeVectorDeleteMatching(rec []byte) (record.VectorDeleteMatching, error) {
	d, err := record.DecodeDeleteByFilter(rec)
	return record.VectorDeleteMatching(d), err
}

func vectorSamples() []sample {
	docs, id := []byte("docs"), []byte("ñ:1")
	vector, meta := floats(0.1, -1.5, float32(math.Copysign(0, -1))), []byte(`{"x":1}`)
	put := record.VectorPut{Collection: docs, ID: id, Vector: vector, Meta: meta}
	add := put
	add.Add, add.Meta = true, nil
	update := record.VectorUpdate{Collection: docs, ID: id}
	moved, relabelled, both := update, update, update
	moved.Vector = vector
	relabelled.SetMeta = true
	both.Vector, both.Meta, both.SetMeta = vector, meta, true
	items := []record.VectorPut{{ID: id, Vector: vector, Meta: meta}, {ID: []byte("2"), Vector: floats(math.MaxFloat32)}}
	return []sample{
		sampleOf("vector create", record.VectorCreate{Collection: docs, Dim: 384, Metric: record.Cosine}, record.DecodeVectorCreate),
		sampleOf("vector create of the most dimensions", record.VectorCreate{Collection: docs, Dim: record.MaxDim, Metric: record.Dot}, record.DecodeVectorCreate),
		sampleOf("vector drop", record.VectorDrop{Collection: docs}, record.DecodeVectorDrop),
		sampleOf("vector put", put, record.DecodeVectorPut),
		sampleOf("vector add without meta", add, record.DecodeVectorPut),
		sampleOf("vector update of nothing", update, record.DecodeVectorUpdate),
		sampleOf("vector update of the vector", moved, record.DecodeVectorUpdate),
		sampleOf("vector update of meta to null", relabelled, record.DecodeVectorUpdate),
		sampleOf("vector update of both", both, record.DecodeVectorUpdate),
		sampleOf("vector delete", record.VectorDelete{Collection: docs, ID: id}, record.DecodeVectorDelete),
		sampleOf("vector put batch", record.VectorPutBatch{Collection: docs, Items: items}, record.DecodeVectorPutBatch),
		sampleOf("empty vector put batch", record.VectorPutBatch{Collection: docs, Items: []record.VectorPut{}}, record.DecodeVectorPutBatch),
		sampleOf("vector delete batch", record.VectorDeleteBatch{Collection: docs, IDs: [][]byte{id, []byte("2")}}, record.DecodeVectorDeleteBatch),
		sampleOf("empty vector delete batch", record.VectorDeleteBatch{Collection: docs, IDs: [][]byte{}}, record.DecodeVectorDeleteBatch),
		sampleOf("vector vacuum", record.VectorVacuum{Collection: docs}, record.DecodeVectorVacuum),
	}
}

func vectorResultSamples() []sample {
	result := func(name string, r record.Result) sample { return sampleOf(name, r, record.DecodeResult) }
	missing := func(offset uint64) *fault.Error {
		return fault.New(fault.NotFound, "collection docs has no vector 2").At(offset)
	}
	written := record.Result{Kind: record.KindVectorPut, Offset: 42}
	deleted := record.Result{Kind: record.KindVectorDelete, Offset: 43, Deleted: true}
	refused := record.Result{Kind: record.KindVectorDelete, Offset: 43, Fault: missing(43)}
	return []sample{
		result("vector created", record.Result{Kind: record.KindVectorCreate, Offset: 41}),
		result("vector dropped", record.Result{Kind: record.KindVectorDrop, Offset: 99}),
		result("vector put", written),
		result("vector updated", record.Result{Kind: record.KindVectorUpdate, Offset: 300}),
		result("vector update refused", record.Result{Kind: record.KindVectorUpdate, Offset: 7, Fault: missing(7)}),
		result("vector deleted", deleted),
		result("vector batch put", record.Result{Kind: record.KindVectorPutBatch, Offset: 42, Batch: []record.Result{written, {
			Kind: record.KindVectorPut, Offset: 42, Fault: fault.New(fault.DimMismatch, "vector has 3 values, collection docs needs 384").At(42),
		}}}),
		result("vector batch deleted", record.Result{Kind: record.KindVectorDeleteBatch, Offset: 43, Batch: []record.Result{deleted, refused}}),
		result("vector batch refused", record.Result{Kind: record.KindVectorPutBatch, Offset: 43, Fault: missing(43)}),
		result("vector vacuumed", record.Result{Kind: record.KindVectorVacuum, Offset: 50}),
	}
}

func vectorEventSamples() []sample {
	event := func(name string, e record.Event) sample {
		e.Time = sampleTime
		return sampleOf(name, e, record.DecodeEvent)
	}
	docs, id := []byte("docs"), []byte("ñ:1")
	vector, meta := floats(0.1, -1.5, float32(math.Copysign(0, -1))), []byte(`{"x":1}`)
	return []sample{
		event("vector collection created", record.Event{Offset: 42, Type: record.VectorCollectionCreated, Collection: docs, Dim: 384, Metric: record.Dot}),
		event("vector collection deleted", record.Event{Offset: 43, Type: record.VectorCollectionDeleted, Collection: docs}),
		event("vector added", record.Event{Offset: 44, Type: record.VectorAdded, Collection: docs, ID: id, Meta: meta, Vector: vector}),
		event("vector upserted in a transaction", record.Event{
			Offset: 300, TxFirst: 299, TxLast: 301, Type: record.VectorUpserted, Collection: docs, ID: id, Vector: vector,
		}),
		event("vector updated", record.Event{Offset: 45, Type: record.VectorUpdated, Collection: docs, ID: id, Meta: meta, Vector: floats(1)}),
		event("vector deleted", record.Event{Offset: 46, Type: record.VectorDeleted, Collection: docs, ID: id}),
	}
}

// TestDecodeVectorRefuses checks that invalid vector records, which Append encodes without checking, fail
// to decode.
func TestDecodeVectorRefuses(t *testing.T) {
	docs, id, one := []byte("docs"), []byte("1"), floats(1)
	nan, inf := float32(math.NaN()), float32(math.Inf(-1))
	for _, s := range []sample{
		sampleOf("create without a name", record.VectorCreate{Dim: 1, Metric: record.Dot}, record.DecodeVectorCreate),
		sampleOf("create above its directory", record.VectorCreate{Collection: []byte(".."), Dim: 1, Metric: record.Dot}, record.DecodeVectorCreate),
		sampleOf("create in a directory", record.VectorCreate{Collection: []byte("a/b"), Dim: 1, Metric: record.Dot}, record.DecodeVectorCreate),
		sampleOf("create without dimensions", record.VectorCreate{Collection: docs, Metric: record.Dot}, record.DecodeVectorCreate),
		sampleOf("create of too many dimensions", record.VectorCreate{Collection: docs, Dim: record.MaxDim + 1, Metric: record.Dot}, record.DecodeVectorCreate),
		sampleOf("create without a metric", record.VectorCreate{Collection: docs, Dim: 1}, record.DecodeVectorCreate),
		sampleOf("create of an unknown metric", record.VectorCreate{Collection: docs, Dim: 1, Metric: 4}, record.DecodeVectorCreate),
		sampleOf("drop without a name", record.VectorDrop{}, record.DecodeVectorDrop),
		sampleOf("put without a collection", record.VectorPut{ID: id, Vector: one}, record.DecodeVectorPut),
		sampleOf("put without a vector", record.VectorPut{Collection: docs, ID: id}, record.DecodeVectorPut),
		sampleOf("put of half a float", record.VectorPut{Collection: docs, ID: id, Vector: one[:3]}, record.DecodeVectorPut),
		sampleOf("put of too many dimensions", record.VectorPut{Collection: docs, ID: id, Vector: make([]byte, 4*record.MaxDim+4)}, record.DecodeVectorPut),
		sampleOf("put of a NaN", record.VectorPut{Collection: docs, ID: id, Vector: floats(0, 0, nan)}, record.DecodeVectorPut),
		sampleOf("update to an infinity", record.VectorUpdate{Collection: docs, ID: id, Vector: floats(0, inf)}, record.DecodeVectorUpdate),
		sampleOf("update without a collection", record.VectorUpdate{ID: id}, record.DecodeVectorUpdate),
		sampleOf("delete without a collection", record.VectorDelete{ID: id}, record.DecodeVectorDelete),
		sampleOf("batch without a collection", record.VectorPutBatch{Items: []record.VectorPut{{ID: id, Vector: one}}}, record.DecodeVectorPutBatch),
		sampleOf("batch with a point of no vector", record.VectorPutBatch{Collection: docs, Items: []record.VectorPut{{ID: id}}}, record.DecodeVectorPutBatch),
		sampleOf("batch with a NaN", record.VectorPutBatch{Collection: docs, Items: []record.VectorPut{{ID: id, Vector: floats(nan)}}}, record.DecodeVectorPutBatch),
		sampleOf("batch of too many points", record.VectorDeleteBatch{Collection: docs, IDs: make([][]byte, record.MaxBatch+1)}, record.DecodeVectorDeleteBatch),
		sampleOf("delete batch without a collection", record.VectorDeleteBatch{IDs: [][]byte{id}}, record.DecodeVectorDeleteBatch),
		sampleOf("vacuum without a name", record.VectorVacuum{}, record.DecodeVectorVacuum),
		sampleOf("event with a key", record.Event{Type: record.VectorDeleted, Key: id, Collection: docs, ID: id}, record.DecodeEvent),
		sampleOf("event without a collection", record.Event{Type: record.VectorCollectionDeleted}, record.DecodeEvent),
		sampleOf("event without a metric", record.Event{Type: record.VectorCollectionCreated, Collection: docs, Dim: 1}, record.DecodeEvent),
		sampleOf("event without dimensions", record.Event{Type: record.VectorCollectionCreated, Collection: docs, Metric: record.Dot}, record.DecodeEvent),
		sampleOf("event without a vector", record.Event{Type: record.VectorUpdated, Collection: docs, ID: id}, record.DecodeEvent),
		sampleOf("event with a NaN", record.Event{Type: record.VectorAdded, Collection: docs, ID: id, Vector: floats(nan)}, record.DecodeEvent),
	} {
		if v, _, err := s.decode(s.bytes); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: got %+v, %v", s.name, v, err)
		}
	}
}

// TestDecodeVectorBytes checks that encodings which Append never produces fail to decode.
func TestDecodeVectorBytes(t *testing.T) {
	put, update := decoder(record.DecodeVectorPut), decoder(record.DecodeVectorUpdate)
	for _, tc := range []struct {
		name   string
		bytes  []byte
		decode func([]byte) (any, []byte, error)
	}{
		{"put with an unknown flag", []byte{8, 2, 1, 'c', 1, 'i', 4, 0, 0, 0, 0, 0}, put},
		{"put of another kind", []byte{9, 0, 1, 'c', 1, 'i', 4, 0, 0, 0, 0, 0}, put},
		{"put with meta in the longer form of null", []byte{8, 0, 1, 'c', 1, 'i', 4, 0, 0, 0, 0, 4, 'n', 'u', 'l', 'l'}, put},
		{"update with an unknown flag", []byte{9, 4, 1, 'c', 1, 'i'}, update},
		{"update to an empty vector", []byte{9, 1, 1, 'c', 1, 'i', 0}, update},
		{"put batch with a forged count", []byte{11, 1, 'c', 0xff, 0x7f, 1, 'i', 4, 0, 0, 0, 0, 0}, decoder(record.DecodeVectorPutBatch)},
		{"delete batch with a forged count", []byte{12, 1, 'c', 0xff, 0x7f, 1, 'i'}, decoder(record.DecodeVectorDeleteBatch)},
	} {
		if v, _, err := tc.decode(tc.bytes); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: got %+v, %v", tc.name, v, err)
		}
	}
}

// TestMetaNull checks that empty metadata and the JSON text "null" have the same encoding.
func TestMetaNull(t *testing.T) {
	put := record.VectorPut{Collection: []byte("docs"), ID: []byte("1"), Vector: floats(1)}
	short := put.Append(nil)
	put.Meta = []byte("null")
	if long := put.Append(nil); !bytes.Equal(short, long) {
		t.Errorf("%x and %x", short, long)
	}
}

// vectorTTLSamples returns the vector records that record format 4 added.
func vectorTTLSamples() []sample {
	docs, id, vector := []byte("docs"), []byte("1"), floats(1, 2)
	put := record.VectorPut{Collection: docs, ID: id, Vector: vector, Meta: []byte(`{"x":1}`), TTL: record.Some(60000), Add: true}
	return []sample{
		sampleOf("vector put with ttl", put, record.DecodeVectorPut),
		sampleOf("vector put batch with ttl", record.VectorPutBatch{Collection: docs, Items: []record.VectorPut{
			{ID: id, Vector: vector, TTL: record.Some(0)}, {ID: []byte("2"), Vector: vector},
		}}, record.DecodeVectorPutBatch),
		sampleOf("vector delete what matches", record.VectorDeleteMatching{Collection: docs, Filter: []byte(`{"x":1}`), All: true}, decodeVectorDeleteMatching),
	}
}

// vectorTTLOutcomes returns the results and events that record format 4 added.
func vectorTTLOutcomes() (results, events []sample) {
	upserted := record.Event{
		Offset: 42, Time: sampleTime, Type: record.VectorUpserted, Collection: []byte("docs"), ID: []byte("1"),
		Vector: floats(1, 2), ExpiresAt: sampleTime + 60000,
	}
	expired := record.Event{Offset: 43, Time: sampleTime, Type: record.VectorDeleted, Collection: []byte("docs"), ID: []byte("1"), Reason: record.TTL}
	deleted := record.Result{Kind: record.KindVectorDeleteMatching, Offset: 10_042, Count: 10_000, More: true}
	return []sample{sampleOf("vectors deleted", deleted, record.DecodeResult)}, []sample{
		sampleOf("vector upserted with ttl", upserted, record.DecodeEvent),
		sampleOf("vector expired", expired, record.DecodeEvent),
	}
}

func vectorFormat7Samples() []sample {
	point := record.VectorUpdate{Collection: []byte("docs"), ID: []byte("1")}
	both := point
	both.Vector, both.Meta, both.SetMeta = floats(1, -2), []byte(`{"x":1}`), true
	return []sample{
		sampleOf("vector create for distances", record.VectorCreate{Collection: point.Collection, Dim: 3, Metric: record.Euclidean}, record.DecodeVectorCreate),
		sampleOf("vector patch", record.VectorPatch{VectorUpdate: point, Patch: []byte(`{"x":null}`), MaxBytes: 65536}, record.DecodeVectorPatch),
		sampleOf("vector patch that replaces", record.VectorPatch{VectorUpdate: both, MaxBytes: 1}, record.DecodeVectorPatch),
		sampleOf("vector patched", record.Result{Kind: record.KindVectorPatch, Offset: 300}, record.DecodeResult),
	}
}

func TestFormatOfMetrics(t *testing.T) {
	for metric, want := range map[record.Metric]uint64{record.Cosine: 0, record.Dot: 0, record.Euclidean: 7} {
		create := record.Encode(&record.VectorCreate{Collection: []byte("c"), Dim: 3, Metric: metric})
		if got := record.FormatOf(record.Encode(&record.Idempotent{Key: []byte("k"), Record: create})); got != want {
			t.Errorf("%v has format %d, want %d", metric, got, want)
		}
	}
}

func vectorPutAllSamples() []sample {
	return []sample{
		sampleOf("vector put all", record.VectorPutAll{Collection: []byte("docs"), Items: []record.VectorPut{
			{ID: []byte("1"), Vector: floats(1, 2), Meta: []byte(`{"x":1}`)},
			{ID: []byte("2"), Vector: floats(3, 4), TTL: record.Some(60000)},
		}}, record.DecodeVectorPutAll),
		sampleOf("all vectors put", record.Result{Kind: record.KindVectorPutAll, Offset: 42}, record.DecodeResult),
	}
}
