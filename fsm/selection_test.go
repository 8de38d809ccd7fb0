package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// items writes the records for the collection c of documents or of points.
type items struct{ points bool }

var collectionC = []byte("c")

func forBothModels(t *testing.T, test func(*testing.T, items)) {
	t.Parallel()
	t.Run("documents", func(t *testing.T) { test(t, items{}) })
	t.Run("points", func(t *testing.T) { test(t, items{points: true}) })
}

func (m items) put(id, n int, ttl record.Optional) record.Record {
	value := fmt.Appendf(nil, `{"n":%d}`, n)
	if m.points {
		return &record.VectorPut{Collection: collectionC, ID: fmt.Appendf(nil, "%05d", id), Meta: value, Vector: record.AppendVector(nil, []float32{1}), TTL: ttl}
	}
	return &record.StatePut{Key: fmt.Appendf(nil, "doc:c:%05d", id), Value: value, TTL: ttl}
}

func (m items) change(id, n int) record.Record {
	value := fmt.Appendf(nil, `{"n":%d}`, n)
	if m.points {
		return &record.VectorUpdate{Collection: collectionC, ID: fmt.Appendf(nil, "%05d", id), Meta: value, SetMeta: true}
	}
	return &record.DocPatch{Key: fmt.Appendf(nil, "doc:c:%05d", id), Patch: value, MaxBytes: 100}
}

func (m items) deleteMatching(filter string, all bool) []byte {
	d := record.DocDelete{Collection: collectionC, Filter: []byte(filter), All: all}
	if m.points {
		return record.Encode((*record.VectorDeleteMatching)(&d))
	}
	return record.Encode(&d)
}

func createC() record.Record {
	return &record.VectorCreate{Collection: collectionC, Dim: 1, Metric: record.Dot}
}

func newest(rec []byte) appender {
	return &record.Versioned{Format: record.FormatVersioned, Record: rec}
}

// twins are two nodes with the same log, except that only the first gets the selections.
type twins struct {
	t                   *testing.T
	selecting, scanning *fsm.FSM
	index               uint64
}

func newTwins(t *testing.T, cfg fsm.Config, m items, size int) *twins {
	cfg.Vectors.NoIndex = true
	other := inMemory()
	other.Vectors.NoIndex = true
	w := &twins{t: t, selecting: opened(t, cfg), scanning: opened(t, other)}
	records := []appender{createC()}
	for id := range size {
		records = append(records, m.put(id*7919%size, id*7919%size, record.Optional{}))
	}
	w.apply(records...)
	return w
}

// apply applies an entry to both and compares the results and the events. It returns the result of
// the last record, and how many items the first node has examined.
func (w *twins) apply(records ...appender) (_ record.Result, examined uint64) {
	w.t.Helper()
	w.index++
	e := entry(storeTime+int64(w.index), records...)
	w.selecting.View(func(v *fsm.View) { examined -= v.Examined })
	got, want := apply(w.t, w.selecting, w.index, e), apply(w.t, w.scanning, w.index, e)
	w.selecting.View(func(v *fsm.View) { examined += v.Examined })
	if !reflect.DeepEqual(got, want) {
		w.t.Fatalf("entry %d: with selections %+v, by scans %+v", w.index, got, want)
	}
	if a, b := w.selecting.Events().Chain(), w.scanning.Events().Chain(); a != b {
		w.t.Fatalf("entry %d: the events differ", w.index)
	}
	return got[len(got)-1], examined
}

// preselect returns a function that applies the selection that the first node makes now.
func (w *twins) preselect(del []byte) (propose func()) {
	s, _, err := w.selecting.Select(w.t.Context(), del)
	if err != nil {
		w.t.Fatal(err)
	}
	return func() {
		w.index++
		apply(w.t, w.selecting, w.index, entry(storeTime, &s))
	}
}

// TestSelectionEqualsScan writes at random between a selection and its delete, also in the entry
// and in the transaction of the delete.
func TestSelectionEqualsScan(t *testing.T) {
	forBothModels(t, func(t *testing.T, m items) {
		rng := rand.New(rand.NewPCG(1, 2))
		filter := func() string { return fmt.Sprintf(`{"n":{"$lt":%d}}`, rng.IntN(6)) }
		write := func() record.Record {
			return m.put(rng.IntN(40), rng.IntN(10), record.Optional{Set: rng.IntN(3) == 0, Value: rng.Uint64N(12)})
		}
		writes := func() (records []appender) {
			for range rng.IntN(8) {
				switch n := rng.IntN(60); {
				case n == 0:
					records = append(records, &record.VectorDrop{Collection: collectionC})
				case n < 10:
					records = append(records, createC(), &record.StateExpire{Max: 2}, put("doc:c:", `{"n":0}`), put("doc:cc:1", `{"n":0}`))
				case n < 14:
					records = append(records, newest(m.deleteMatching(filter(), false)))
				case n < 30:
					records = append(records, m.change(rng.IntN(40), rng.IntN(10)))
				default:
					records = append(records, write())
				}
			}
			return append(records, write())
		}
		forgetful := inMemory()
		forgetful.Events.BufferSize = 4
		for _, cfg := range []fsm.Config{onDisk(t.TempDir()), forgetful} {
			w := newTwins(t, cfg, m, 40)
			for range 300 {
				del := m.deleteMatching(filter(), false)
				propose := w.preselect(del)
				w.apply(writes()...)
				propose()
				w.apply(writes()...)
				check := &record.StateCheck{Key: []byte("absent"), Revision: rng.Uint64N(2)}
				tx := record.Tx{Operations: [][]byte{record.Encode(write()), del, record.Encode(check)}}
				w.apply(append(writes(), newest(record.Encode(&tx)), newest(del))...)
			}
		}
	})
}

// TestSelectionSparesTheScan checks that apply examines only what was written after a selection.
func TestSelectionSparesTheScan(t *testing.T) {
	forBothModels(t, func(t *testing.T, m items) {
		const size = 4*record.MaxDocDelete + 100
		w := newTwins(t, onDisk(t.TempDir()), m, size)
		expect := func(name string, del []byte, count uint64, more bool, wantExamined uint64) {
			t.Helper()
			if res, examined := w.apply(newest(del)); res.Count != count || res.More != more || examined != wantExamined {
				t.Errorf("%s: %+v, %d examined; want %d deleted, more: %v, %d examined", name, res, examined, count, more, wantExamined)
			}
		}

		few := m.deleteMatching(`{"n":{"$in":[7,30000]}}`, false)
		w.preselect(few)()
		w.apply(m.change(7, 8), m.change(9, 7), m.put(size, 7, record.Optional{}))
		expect("few", few, 3, false, 3)

		tooMany := m.deleteMatching(`{"n":{"$gt":0}}`, true)
		w.preselect(tooMany)()
		expect("too many for a transaction", tooMany, 0, false, 0)

		many := m.deleteMatching(`{"n":{"$gte":0}}`, false)
		for range 3 {
			w.preselect(many)()
		}
		expect("many", many, record.MaxDocDelete, true, 0)
		expect("many after a rival", many, record.MaxDocDelete, true, 0)
		if res, examined := w.apply(newest(many)); res.Count != record.MaxDocDelete || examined == 0 {
			t.Errorf("after rivals have deleted all that was selected: %+v, %d examined", res, examined)
		}
	})
}
