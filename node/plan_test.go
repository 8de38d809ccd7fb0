package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// fillCollections fills a document collection and a vector collection, both named c, with the values
// {"n":0}, {"n":1} and so on.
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
		if _, err := n.write(timeout(t), rec, nil); err != nil {
			t.Fatal(err)
		}
	}
}

func withKey(t *testing.T, key string) *Write {
	w := &Write{}
	if err := w.SetIdempotencyKey(nil, key); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestDeletesDoNotScanInApply(t *testing.T) {
	t.Parallel()
	n := open(t, func(s *settings) { s.Vectors.NoIndex = true })
	fillCollections(t, n, 2*cheapScanItems, 2*cheapScanItems)
	matching := func(i int) *record.DocDelete {
		return &record.DocDelete{Collection: []byte("c"), Filter: fmt.Appendf(nil, `{"n":%d}`, i)}
	}
	for range 2 { // The second round reuses the idempotency keys, and gets the stored results.
		docs, err := n.write(timeout(t), matching(1), withKey(t, "docs"))
		if err != nil || docs.Count != 1 {
			t.Fatal(docs, err)
		}
		points, err := n.write(timeout(t), (*record.VectorDeleteMatching)(matching(1)), withKey(t, "points"))
		if err != nil || points.Count != 1 {
			t.Fatal(points, err)
		}
		tx, err := n.Transact(timeout(t), []Operation{matching(2), (*record.VectorDeleteMatching)(matching(2))}, withKey(t, "tx"))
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

// TestPlanForeseesBatches checks that a plan (the precomputed matches of a filter) accounts for vectors written
// earlier in the same transaction. For each of many files, the transaction deletes the vectors of the file's
// chunks by filter and writes a new batch. Apply would exceed its work budget if each delete had to examine the
// vectors of all earlier batches.
func TestPlanForeseesBatches(t *testing.T) {
	t.Parallel()
	n := open(t, func(s *settings) { s.Vectors.NoIndex, s.Events.SegmentBytes = true, 64<<20 })
	fillCollections(t, n, 1, 1)
	const files, chunks = 80, 20
	meta := func(file int) []byte { return fmt.Appendf(nil, `{"file":%d}`, file) }
	deleteFile := func(file int) Operation {
		return &record.VectorDeleteMatching{Collection: []byte("c"), Filter: meta(file)}
	}
	var operations []Operation
	for file := range files {
		batch := &record.VectorPutAll{Collection: []byte("c")}
		for i := range chunks {
			batch.Items = append(batch.Items, record.VectorPut{ID: fmt.Append(nil, file, i), Meta: meta(file), Vector: values(1)})
		}
		// Write the batch's first vector again without metadata. The last write of an id wins, so the filter of
		// deleteFile no longer matches that vector.
		batch.Items = append(batch.Items, record.VectorPut{ID: batch.Items[0].ID, Vector: values(1)})
		operations = append(operations, deleteFile(file), batch)
	}
	res, err := n.Transact(timeout(t), append(operations, deleteFile(0)), nil)
	if err != nil {
		t.Fatal(err)
	}
	if deleted := res.Batch[len(operations)].Count; deleted != chunks-1 {
		t.Errorf("the last operation deleted %d points, want %d", deleted, chunks-1)
	}
}

// scanCounter is a Meter that counts scans, or refuses them.
type scanCounter struct {
	refusal      error
	begun, ended int
}

func (m *scanCounter) BeginScan(context.Context) error {
	m.begun++
	return m.refusal
}

func (m *scanCounter) EndScan()                     { m.ended++ }
func (m *scanCounter) Waited(time.Duration)         {}
func (m *scanCounter) Applied(int64, time.Duration) {}

func TestSearchesOfWritesAreMetered(t *testing.T) {
	t.Parallel()
	n := open(t, func(s *settings) { s.Vectors.NoIndex = true })
	fillCollections(t, n, 2*cheapScanItems, 2*cheapScanItems)
	matching := func(i int) *record.DocDelete {
		return &record.DocDelete{Collection: []byte("c"), Filter: fmt.Appendf(nil, `{"n":{"$in":[%d]}}`, i)}
	}
	update := record.DocUpdate{
		Collection: []byte("c"), Filter: matching(1).Filter, Set: []byte(`{"a":1}`), Limit: 1, MaxBytes: 100,
	}
	for i, rec := range []record.Record{&update, matching(2), (*record.VectorDeleteMatching)(matching(3)), matching(4)} {
		write := func(m Meter) (record.Result, error) {
			if i == 3 {
				return n.Transact(timeout(t), []Operation{rec}, &Write{Meter: m})
			}
			return n.write(timeout(t), rec, &Write{Meter: m})
		}
		before := n.fsm.Offset()
		indebted := &scanCounter{refusal: fault.New(fault.RateLimited, "wait")}
		_, err := write(indebted)
		if !fault.Is(err, fault.RateLimited) || n.fsm.Offset() != before {
			t.Errorf("%T without an allowance: %v", rec, err)
		}
		var m scanCounter
		res, err := write(&m)
		if err != nil || res.Offset != before+1 || m.begun != 1 || m.ended != 1 {
			t.Errorf("%T: %+v, %v, %+v", rec, res, err, m)
		}
	}
}

func examined(n *Node) (items uint64) {
	n.fsm.View(func(v *fsm.View) { items = v.Examined })
	return items
}

func claimBy(sort ...string) record.DocUpdate {
	return record.DocUpdate{
		Collection: []byte("c"), Filter: []byte(`{"n":{"$lte":{"$now":0}}}`), Sort: sort,
		Set: []byte(`{"n":{"$now":3600000}}`), Add: []byte(`{"attempts":1}`), Limit: 1, MaxBytes: 100,
	}
}

// claims executes the given update once for each element of ids. The update reserves one job of a queue. It must
// return the jobs with these ids, in order.
func claims(t *testing.T, n *Node, claim record.DocUpdate, ids ...string) {
	t.Helper()
	for _, id := range ids {
		if res, err := n.write(timeout(t), &claim, nil); err != nil || len(res.Documents) != 1 || res.Documents[0].ID != id {
			t.Fatalf("the claim of %s: %+v, %v", id, res, err)
		}
	}
}

func TestRecurringUpdateGetsAnIndex(t *testing.T) {
	t.Parallel()
	n := open(t, func(s *settings) { s.Vectors.NoIndex = true })
	fillCollections(t, n, 2*cheapScanItems, 1)
	claims(t, n, claimBy("n"), "0")
	if all := n.indexer.indexes(""); len(all) != 0 || examined(n) != 0 {
		t.Errorf("after one update there are %d indexes, and apply has examined %d documents", len(all), examined(n))
	}
	claims(t, n, claimBy("n"), "1", "2")
	if all := n.indexer.indexes(""); len(all) != 1 || !all[0].Enabled || examined(n) != 2 {
		t.Errorf("after three there are %+v, and apply has examined %d documents", all, examined(n))
	}
}

// TestPlannedClaimsTakeEachJobOnce checks that no job is claimed twice, although concurrent workers all
// find the same jobs when they plan their claims.
func TestPlannedClaimsTakeEachJobOnce(t *testing.T) {
	t.Parallel()
	n := open(t, func(s *settings) { s.Vectors.NoIndex = true })
	fillCollections(t, n, 2*cheapScanItems, 1)
	var workers sync.WaitGroup
	for range 8 {
		workers.Go(func() {
			claim := claimBy() // No index can serve this claim.
			claim.Limit = 100
			for range 2 * cheapScanItems / claim.Limit / 8 {
				if res, err := n.write(timeout(t), &claim, nil); err != nil || len(res.Documents) != claim.Limit {
					t.Errorf("%d jobs, %v", len(res.Documents), err)
				}
			}
		})
	}
	workers.Wait()
	once, _ := filter.Parse([]byte(`{"attempts":1}`))
	if found, err := n.Docs.Find(timeout(t), "c", &doc.Query{Filter: once, Limit: 1}, true, Read{}); err != nil || found.Count != 2*cheapScanItems {
		t.Errorf("%d jobs were claimed once: %v", found.Count, err)
	}
}

func TestIndexesOfUpdatesAreNotData(t *testing.T) {
	t.Parallel()
	const data = 50 << 20
	var opened atomic.Pointer[Node]
	n := open(t, func(s *settings) {
		s.Vectors.NoIndex, s.Memory = true, func() (live, limit uint64) {
			if n := opened.Load(); n != nil {
				n.fsm.View(func(v *fsm.View) { live = uint64(v.State.IndexMemory()) })
			}
			return data + live, 2 * data
		}
	})
	opened.Store(n)
	fillCollections(t, n, 2*cheapScanItems, 1)
	claims(t, n, claimBy("n"), "0", "1")
	testenv.WaitFor(t, func() error {
		parts := n.Reserves.MemoryParts()
		measured := parts["update_indexes"] > 0 && parts["other"]+int64(parts.InUse()) == data
		if live := n.Reserves.Resources().MemoryLive; !measured || live != data {
			return fmt.Errorf("%d bytes are in use, with the parts %v", live, parts)
		}
		return nil
	})
}

// TestClaimOnFullMemory checks that workers can drain a queue that has filled the memory, and that update
// indexes are dropped when they exceed their share of the memory.
func TestClaimOnFullMemory(t *testing.T) {
	t.Parallel()
	var limit atomic.Uint64
	n := open(t, func(s *settings) {
		s.Vectors.NoIndex, s.Memory = true, func() (uint64, uint64) { return 4 * limit.Load(), limit.Load() }
	})
	fillCollections(t, n, 2*cheapScanItems, 1)
	const indexBytes = 2 * cheapScanItems * 60
	if _, err := n.State.Put(timeout(t), put("ballast", strings.Repeat("1", indexShare*indexBytes)), nil); err != nil {
		t.Fatal(err)
	}
	setLimit := func(bytes uint64) {
		limit.Store(bytes)
		testenv.WaitFor(t, func() error {
			_, err := n.State.Put(timeout(t), put("k", "1"), nil)
			if measured := n.Reserves.Resources().MemoryLimit; measured != bytes || !fault.Is(err, fault.InsufficientStorage) {
				return fmt.Errorf("with a limit of %d bytes, a put answers %v", measured, err)
			}
			return nil
		})
	}
	setLimit(indexShare * indexBytes * 5 / 4)
	claim := claimBy("n")
	claims(t, n, claim, "0", "1")
	claims(t, n, claimBy("n", "other"), "2", "3")
	if all := n.indexer.indexes(""); len(all) != 1 || len(all[0].Order.Fields()) != 1 {
		t.Errorf("with room for one index: %+v", all)
	}
	setLimit(indexShare * indexBytes / 2)
	testenv.WaitFor(t, func() error {
		if all := n.indexer.indexes(""); len(all) > 0 {
			return fmt.Errorf("without room for an index: %+v", all)
		}
		return nil
	})
	claims(t, n, claim, "4", "5")

	many, large, upsert := claim, claim, claim
	many.Limit, large.Set = 2, []byte(`{"text":"`+strings.Repeat("x", 64)+`"}`)
	upsert.Filter, upsert.Upsert = []byte(`{"$id":"new"}`), true
	for _, u := range []record.DocUpdate{many, large, upsert} {
		if _, err := n.write(timeout(t), &u, nil); !fault.Is(err, fault.InsufficientStorage) {
			t.Errorf("%+v: %v", u, err)
		}
	}
}

func TestMakeRoom(t *testing.T) {
	t.Parallel()
	const usedAfter = 100
	full := slices.Repeat([]state.Index{{Collection: "c", UsedAt: 200}}, state.MaxIndexes-1)
	for name, c := range map[string]struct {
		all     []state.Index
		victims []int64 // the UsedAt values of the evicted indexes
		fits    bool
	}{
		"room":        {[]state.Index{{Bytes: 10, UsedAt: 1}}, nil, true},
		"oldest":      {[]state.Index{{Bytes: 6, UsedAt: 2}, {Bytes: 6, UsedAt: 1}}, []int64{1}, true},
		"in use":      {[]state.Index{{Bytes: 11, UsedAt: 200}}, nil, false},
		"too many":    {slices.Concat(full, []state.Index{{Collection: "d", UsedAt: 1}, {Collection: "c", UsedAt: 2}}), []int64{2}, true},
		"all are hot": {slices.Concat(full, full[:1]), nil, false},
	} {
		victims, fits := makeRoom(c.all, "c", 10, usedAfter)
		if !slices.EqualFunc(victims, c.victims, func(in state.Index, at int64) bool { return in.UsedAt == at }) || fits != c.fits {
			t.Errorf("%s: %+v, %t", name, victims, fits)
		}
	}
}

func TestUnreadableUpdateIsRefused(t *testing.T) {
	t.Parallel()
	n := open(t, nil)
	u := record.DocUpdate{Collection: []byte("c"), Filter: []byte(`{"n":{"$unknown":7}}`), Unset: []string{"n"}, Limit: 1, MaxBytes: 100}
	_, alone := n.write(timeout(t), &u, nil)
	_, inTx := n.Transact(timeout(t), []Operation{&u}, withKey(t, "tx"))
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
			if res, err := n.Docs.Drop(timeout(t), "c", withKey(t, "drop")); err != nil || res.Count != uint64(size) || res.Replayed != replayed {
				t.Fatalf("%d documents: %+v, %v", size, res, err)
			}
		}
		if batch, err := n.fsm.Events().Cursor(before).Next(timeout(t), 1); err != nil || batch.Events[0].TxLast != before+step {
			t.Errorf("%d documents: the first step ends at %d, want %d: %v", size, batch.Last, before+step, err)
		}
		if _, err := n.Docs.Drop(timeout(t), "other", withKey(t, "drop")); !fault.Is(err, fault.IdempotencyMismatch) {
			t.Errorf("another collection with the same key: %v", err)
		}
	}
}
