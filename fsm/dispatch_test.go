package fsm

import (
	"reflect"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// kindSamples returns a record of every kind. Applied in order, all succeed, and set as
// many fields of their results as they can.
func kindSamples() [][]byte {
	key, doc, name, one := []byte("k"), []byte("doc:c:1"), []byte("c"), []byte("1")
	put := record.StatePut{Key: key, Value: one}
	point := record.VectorPut{Collection: name, ID: one, Vector: record.AppendVector(nil, []float32{1, 2})}
	expiring := point
	expiring.ID, expiring.TTL = key, record.Some(0)
	sql := func(script bool, text string) *record.SQLExec {
		if script {
			return record.NewSQLScript(record.SQLStatement{SQL: []byte(text)})
		}
		return record.NewSQLExec(record.SQLStatement{SQL: []byte(text)})
	}
	insert := record.Encode(sql(false, "INSERT INTO t VALUES (1) RETURNING x"))
	var samples [][]byte
	for _, r := range []interface{ Append([]byte) []byte }{
		&record.StatePut{Key: doc, Value: []byte("{}"), TTL: record.Some(1000)},
		&record.StateCheck{Key: doc, Revision: 1},
		&record.StateBatch{Puts: []record.StatePut{put}},
		&record.StateDelete{Key: key},
		&record.DocPatch{Key: doc, Patch: []byte(`{"a":1}`), MaxBytes: 100},
		&record.StateAdd{Key: key, By: 1, Max: 1},
		&record.StateTouch{Key: doc, TTL: 1000},
		&record.DocInsert{Collection: name, Value: one},
		&record.DocUpdate{Collection: name, Filter: []byte(`{"a":1}`), Unset: []string{"a"}, Limit: 1, MaxBytes: 100},
		&record.Guarded{Record: record.Encode(&put), Rules: []record.Rule{{Collection: "c"}}},
		&record.Selection{},
		&record.DocIndex{Collection: "c", Order: []string{"+a"}},
		&record.DocDelete{Collection: name},
		&record.VectorCreate{Collection: name, Dim: 2, Metric: record.Dot},
		&point,
		&record.VectorDelete{Collection: name, ID: one},
		&record.VectorPutBatch{Collection: name, Items: []record.VectorPut{point}},
		&record.VectorPutAll{Collection: name, Items: []record.VectorPut{point}},
		&record.VectorUpdate{Collection: name, ID: one, Meta: one, SetMeta: true},
		&record.VectorPatch{VectorUpdate: record.VectorUpdate{Collection: name, ID: one}, Patch: []byte(`{"a":1}`), MaxBytes: 100},
		&record.VectorDeleteBatch{Collection: name, IDs: [][]byte{one}},
		&record.VectorPutBatch{Collection: name, Items: []record.VectorPut{point, expiring}},
		&record.StatePut{Key: key, Value: one, TTL: record.Some(0)},
		&record.StateExpire{Max: 10},
		&record.VectorDeleteMatching{Collection: name},
		&record.VectorVacuum{Collection: name},
		&record.VectorDrop{Collection: name},
		sql(true, "CREATE TABLE t(x)"),
		sql(false, "INSERT INTO t VALUES (1)"),
		record.NewSQLExec(record.SQLStatement{SQL: []byte("INSERT INTO t VALUES (1)"), ExpectRows: record.Some(1)}),
		&record.Queued{Waiter: 1, Record: record.Encode(&record.Versioned{Format: record.FormatQueued, Record: insert})},
		&record.SQLBegin{Mode: record.SQLDeferred},
		// The id belongs to the transaction that the SQLBegin above starts.
		&record.SQLStep{Transaction: sqlite.Seed(sqlite.Seed(1, 1), 1000) | 1<<63, Op: record.StepRead},
		&record.SQLAdvance{},
		&record.Bounds{Tombstones: 1 << 20},
		record.Checksum{},
		record.Noop{},
		&record.SQLAbort{},
		&record.Tx{Operations: [][]byte{record.Encode(&put), insert}},
		&record.Idempotent{Key: key, Record: record.Encode(&put)},
		&record.Versioned{Format: record.FormatVersioned, Record: insert},
	} {
		samples = append(samples, r.Append(nil))
	}
	return append(samples, record.CaptureRowChanges(insert))
}

// TestEveryKindIsApplied checks that every kind of record reaches its store, and that encoding the result
// preserves every field that the store has set.
func TestEveryKindIsApplied(t *testing.T) {
	t.Parallel()
	samples := kindSamples()
	for _, kind := range record.Kinds() {
		if !slices.ContainsFunc(samples, func(rec []byte) bool { return record.KindOf(rec) == kind }) {
			t.Errorf("kindSamples has no %v", kind)
		}
	}
	f := stagingFSM(t)
	for _, rec := range samples {
		res, err := f.applyRequest(1, rec)
		if err != nil || res.Fault != nil {
			t.Fatalf("%v: error %v, refusal %v", record.KindOf(rec), err, res.Fault)
		}
		if decoded, err := record.DecodeResult(res.Append(nil)); err != nil || !reflect.DeepEqual(decoded, res) {
			t.Errorf("%v: the result\n%+v decodes to\n%+v, %v", record.KindOf(rec), res, decoded, err)
		}
	}
}

func TestDispatchDoesNotAllocate(t *testing.T) {
	if testing.CoverMode() != "" {
		t.Skip("coverage counters may keep stage from being inlined")
	}
	f, rec := stagingFSM(t), record.Encode(&record.StateCheck{Key: []byte("k")})
	if n := testing.AllocsPerRun(100, func() { _, _ = f.applyRequest(1, rec) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// stagingFSM returns an FSM that is staging its first entry.
func stagingFSM(t *testing.T) *FSM {
	f, err := Open(Config{SQL: sqlite.Config{Open: true}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		f.view.Vectors.Abort()
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := f.startStores(); err != nil {
		t.Fatal(err)
	}
	f.change.Reset(1000, 0)
	return f
}
