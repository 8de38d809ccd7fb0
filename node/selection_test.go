package node

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// fillCollections writes the collection c of documents and that of points, with {"n":0} and so on.
func fillCollections(t *testing.T, n *Node, documents, points int) {
	t.Helper()
	var docs record.StateBatch
	for i := range documents {
		docs.Puts = append(docs.Puts, put(fmt.Sprint("doc:c:", i), fmt.Sprintf(`{"n":%d}`, i)))
	}
	batch := record.VectorPutBatch{Collection: []byte("c")}
	for i := range points {
		batch.Items = append(batch.Items, record.VectorPut{ID: fmt.Append(nil, i), Meta: docs.Puts[i].Value, Vector: record.AppendVector(nil, []float32{1})})
	}
	for _, rec := range []record.Record{&docs, &record.VectorCreate{Collection: batch.Collection, Dim: 1, Metric: record.Dot}, &batch} {
		if _, err := n.write(timeout(t), rec); err != nil {
			t.Fatal(err)
		}
	}
}

func withKey(t *testing.T, key string) context.Context {
	ctx, _, err := WithIdempotency(timeout(t), nil, key)
	if err != nil {
		t.Fatal(err)
	}
	return ctx
}

func TestDeletesDoNotScanInApply(t *testing.T) {
	t.Parallel()
	n := open(t, func(s *settings) { s.Vectors.NoIndex = true })
	fillCollections(t, n, 2*cheapScanItems, 2*cheapScanItems)
	matching := func(i int) *record.DocDelete {
		return &record.DocDelete{Collection: []byte("c"), Filter: fmt.Appendf(nil, `{"n":%d}`, i)}
	}
	for range 2 { // the second round is replayed
		docs, err := n.Docs.DeleteMatching(withKey(t, "docs"), *matching(1))
		if err != nil || docs.Count != 1 {
			t.Fatal(docs, err)
		}
		points, err := n.Vectors.DeleteMatching(withKey(t, "points"), record.VectorDeleteMatching(*matching(1)))
		if err != nil || points.Count != 1 {
			t.Fatal(points, err)
		}
		tx, err := n.Transact(withKey(t, "tx"), []Operation{matching(2), (*record.VectorDeleteMatching)(matching(2))})
		if err != nil || tx.Batch[0].Count != 1 || tx.Batch[1].Count != 1 {
			t.Fatal(tx, err)
		}
	}
	n.fsm.View(func(v *fsm.View) {
		if v.Examined != 0 {
			t.Errorf("apply has examined %d items", v.Examined)
		}
	})
}

func TestIndexIsBuiltBeforeAnUpdate(t *testing.T) {
	t.Parallel()
	n := open(t, func(s *settings) { s.Vectors.NoIndex = true })
	fillCollections(t, n, 2*cheapScanItems, 1)
	u := record.DocUpdate{Collection: []byte("c"), Filter: []byte(`{"n":{"$gte":7}}`), Sort: []string{"n"}, Unset: []string{"n"}, Limit: 1, MaxBytes: 100}
	offset := n.Offset()
	if err := n.prepareUpdates(timeout(t), record.Encode(&record.Tx{Operations: [][]byte{record.Encode(&u)}})); err != nil || n.Offset() != offset {
		t.Fatal(err, n.Offset()-offset)
	}
	parsed, _ := filter.ParseUpdate(&u, 0)
	built, _ := n.indexFor("c", parsed.Span().Order)
	select {
	case <-built:
	default:
		t.Error("the index is left to apply")
	}
	u.Sort = []string{"n", "other"}
	for range 2 { // the second is replayed
		if res, err := n.Docs.Update(withKey(t, "update"), u); err != nil || len(res.Documents) != 1 || res.Documents[0].ID != "7" {
			t.Fatal(res, err)
		}
	}
}

// TestClaimOnLowMemory: a worker can drain a queue that has filled the memory, unless the index for
// its claims would exhaust that.
func TestClaimOnLowMemory(t *testing.T) {
	t.Parallel()
	const limit = 100 << 20
	var live atomic.Uint64
	n := open(t, func(s *settings) {
		s.Vectors.NoIndex, s.Memory = true, func() (uint64, uint64) { return live.Load(), limit }
	})
	fillCollections(t, n, 2*cheapScanItems, 1)
	use := func(bytes uint64) {
		live.Store(bytes)
		waitFor(t, func() error {
			_, err := n.State.Put(timeout(t), put("k", "1"))
			if measured := n.Reserves.Resources().MemoryLive; measured != bytes || !fault.Is(err, fault.InsufficientStorage) {
				return fmt.Errorf("with %d bytes in use, a put answers %v", measured, err)
			}
			return nil
		})
	}
	claim := record.DocUpdate{
		Collection: []byte("c"), Filter: []byte(`{"n":{"$lte":{"$now":0}}}`), Sort: []string{"n"},
		Set: []byte(`{"n":{"$now":60000}}`), Add: []byte(`{"attempts":1}`), Limit: 1, MaxBytes: 100,
	}
	use(limit / 100 * maxIndexedPercent)
	if _, err := n.Docs.Update(timeout(t), claim); !fault.Is(err, fault.InsufficientStorage) || !strings.Contains(err.Error(), "index") {
		t.Errorf("without room for the index: %v", err)
	}
	use(limit / 4 * 3)
	if res, err := n.Docs.Update(withKey(t, "claim"), claim); err != nil || len(res.Documents) != 1 {
		t.Errorf("a claim: %+v, %v", res, err)
	}
	many, large, upsert := claim, claim, claim
	many.Limit, large.Set = 2, []byte(`{"text":"`+strings.Repeat("x", 64)+`"}`)
	upsert.Filter, upsert.Upsert = []byte(`{"$id":"new"}`), true
	for _, u := range []record.DocUpdate{many, large, upsert} {
		if _, err := n.Docs.Update(timeout(t), u); !fault.Is(err, fault.InsufficientStorage) {
			t.Errorf("%+v: %v", u, err)
		}
	}
}

func TestUnreadableUpdateIsRefused(t *testing.T) {
	t.Parallel()
	n := open(t, nil)
	u := record.DocUpdate{Collection: []byte("c"), Filter: []byte(`{"n":{"$unknown":7}}`), Unset: []string{"n"}, Limit: 1, MaxBytes: 100}
	_, alone := n.Docs.Update(timeout(t), u)
	_, inTx := n.Transact(withKey(t, "tx"), []Operation{&u})
	if !fault.Is(alone, fault.InvalidArgument) || !fault.Is(inTx, fault.InvalidArgument) {
		t.Error(alone, inTx)
	}
}

func TestDropSteps(t *testing.T) {
	t.Parallel()
	for size, step := range map[int]uint64{record.MaxDocDelete: record.MaxDocDelete, record.MaxDocDelete + 1: record.DeleteStep} {
		n := open(t, func(s *settings) { s.Events.SegmentBytes = 64 << 20 })
		fillCollections(t, n, size, 1)
		before := n.Offset()
		for _, replayed := range []bool{false, true} {
			if res, err := n.Docs.Drop(withKey(t, "drop"), "c"); err != nil || res.Count != uint64(size) || res.Replayed != replayed {
				t.Fatalf("%d documents: %+v, %v", size, res, err)
			}
		}
		if batch, err := n.fsm.Events().Cursor(before).Next(timeout(t), 1); err != nil || batch.Events[0].TxLast != before+step {
			t.Errorf("%d documents: the first step ends at %d, want %d: %v", size, batch.Last, before+step, err)
		}
		if _, err := n.Docs.Drop(withKey(t, "drop"), "other"); !fault.Is(err, fault.IdempotencyMismatch) {
			t.Errorf("another collection with the same key: %v", err)
		}
	}
}
