package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// items builds records for the collection c, which holds either documents or vector points.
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

// twins is a pair of nodes that receive the same requests. The planning node receives them with precomputed
// matches (see record.Plan). The scanning node receives them in an older record format, in which apply
// scans the collection.
type twins struct {
	t                  *testing.T
	cfg                func() fsm.Config
	planning, scanning *fsm.FSM
	index              uint64
}

func newTwins(t *testing.T, cfg func() fsm.Config, m items, size int) *twins {
	w := &twins{t: t, cfg: cfg}
	w.planning, w.scanning = w.open(), w.open()
	records := []appender{createC(), newest(record.Encode(m.put(0, 0, record.Optional{})))}
	for id := range size {
		records = append(records, m.put(id*7919%size, id*7919%size, record.Optional{}))
	}
	w.write(records...)
	return w
}

func (w *twins) open() *fsm.FSM {
	cfg := w.cfg()
	cfg.Vectors.NoIndex = true
	return opened(w.t, cfg)
}

func scanned(rec []byte) appender {
	return &record.Versioned{Format: record.FormatPlans - 1, Record: rec}
}

// write applies the same entry to both nodes.
func (w *twins) write(records ...appender) {
	w.index++
	e := entry(storeTime+int64(w.index), records...)
	apply(w.t, w.planning, w.index, e)
	apply(w.t, w.scanning, w.index, e)
}

// restore replaces the planning node with a new node that is restored from its snapshot.
func (w *twins) restore() {
	restored := w.open()
	if err := restored.Restore(bytes.NewReader(snapshot(w.t, w.planning))); err != nil {
		w.t.Fatal(err)
	}
	w.planning = restored
}

// request is an encoded request, together with the latest matches that were precomputed for it.
type request struct {
	rec     []byte
	planner *plan.Planner
	plan    []byte
}

func (w *twins) request(rec []byte) *request {
	tx, err := record.DecodeTx(rec)
	inTx := err == nil
	if !inTx {
		tx.Operations = [][]byte{rec}
	}
	var operations []record.Record
	for _, op := range tx.Operations {
		decoded := decodeOperation(op)
		if q, err := plan.Parse(decoded); err != nil {
			w.t.Fatal(err)
		} else if q != nil {
			decoded = q
		}
		operations = append(operations, decoded)
	}
	return &request{rec: rec, planner: plan.New(operations, inTx)}
}

// decodeOperation decodes op if it is relevant to a planner, and otherwise returns nil.
func decodeOperation(op []byte) record.Record {
	switch record.KindOf(op) {
	case record.KindStatePut:
		return decoded(record.DecodeStatePut(op))
	case record.KindDocPatch:
		return decoded(record.DecodeDocPatch(op))
	case record.KindVectorPut:
		return decoded(record.DecodeVectorPut(op))
	case record.KindDocUpdate:
		return decoded(record.DecodeDocUpdate(op))
	case record.KindDocDelete:
		return decoded(record.DecodeDocDelete(op))
	case record.KindVectorDeleteMatching:
		return (*record.VectorDeleteMatching)(decoded(record.DecodeDeleteByFilter(op)))
	}
	return nil
}

func decoded[R any](r R, err error) *R {
	if err != nil {
		panic(err)
	}
	return &r
}

func (w *twins) plan(r *request) *request {
	p, err := r.planner.Plan(w.t.Context(), w.planning.PlanSource())
	if err != nil {
		w.t.Fatal(err)
	}
	r.plan = p.Append(nil)
	return r
}

// send applies an entry in which r follows the given other records, and checks that both nodes produce the
// same results and events. It also returns how many items the planning node has examined. If that node
// refuses r for lack of an up-to-date record.Plan, r is not sent to the scanning node.
func (w *twins) send(r *request, before ...appender) (_ record.Result, examined uint64) {
	w.t.Helper()
	w.index++
	at := storeTime + int64(w.index)
	w.planning.View(func(v *fsm.View) { examined -= v.Examined })
	planned := &record.Versioned{Format: record.FormatPlans, Record: r.rec, Plan: r.plan}
	got := apply(w.t, w.planning, w.index, entry(at, append(slices.Clip(before), planned)...))[len(before)]
	w.planning.View(func(v *fsm.View) { examined += v.Examined })
	if refused(got) {
		apply(w.t, w.scanning, w.index, entry(at, before...))
	} else if want := apply(w.t, w.scanning, w.index, entry(at, append(before, scanned(r.rec))...))[len(before)]; !reflect.DeepEqual(got, want) {
		w.t.Fatalf("entry %d: by its plan %+v, by scans %+v", w.index, got, want)
	}
	if w.planning.Events().Chain() != w.scanning.Events().Chain() {
		w.t.Fatalf("entry %d: the events differ", w.index)
	}
	return got, examined
}

// refused reports whether apply has given up its search, because it needs a plan or has exceeded its
// budget.
func refused(res record.Result) bool {
	return res.Fault != nil && (plan.NeedsPlan(res.Fault) || strings.Contains(res.Fault.Message, "steps of work"))
}

func update(filter, sort, set string, limit int) []byte {
	return record.Encode(&record.DocUpdate{
		Collection: collectionC, Filter: []byte(filter), Sort: strings.Fields(sort), Set: []byte(set), Limit: limit, MaxBytes: 1 << 20,
	})
}

func txOf(operations ...[]byte) []byte { return record.Encode(&record.Tx{Operations: operations}) }

// randomWrites yields all kinds of writes to a few items.
type randomWrites struct {
	*rand.Rand
	items
}

const randomItems = 40

func (r randomWrites) query() []byte {
	filter := fmt.Sprintf(`{"n":{"%s":%d}}`, []string{"$lt", "$gt", "$ne"}[r.IntN(3)], r.IntN(10))
	if r.IntN(6) == 0 {
		filter = fmt.Sprintf(`{"$id":"%05d","n":{"$lt":7}}`, r.IntN(randomItems))
	}
	if r.points || r.IntN(6) == 0 {
		return r.deleteMatching(fmt.Sprintf(`{"$and":[%s,{"n":%d}]}`, filter, r.IntN(10)), false)
	}
	set := []string{fmt.Sprintf(`{"n":%d}`, r.IntN(10)), `{"n":{"$now":0}}`, `{"at":{"$now":0}}`}[r.IntN(3)]
	return update(filter, []string{"", "n", "-n", "at -n"}[r.IntN(4)], set, 1+r.IntN(6))
}

func (r randomWrites) operation() []byte {
	id, key := r.IntN(randomItems), fmt.Appendf(nil, "doc:c:%05d", r.IntN(randomItems))
	switch n := r.IntN(20); {
	case n < 4:
		return r.query()
	case n < 6:
		return record.Encode(r.change(id, r.IntN(10)))
	case n == 6:
		return record.Encode(&record.StateTouch{Key: key, TTL: r.Uint64N(12)})
	case n == 7:
		return record.Encode(&record.StateDelete{Key: key})
	case n == 8 && r.IntN(4) == 0:
		return record.Encode(&record.DocInsert{Collection: collectionC, Value: []byte(`{"n":1}`), TTL: record.Some(20)})
	}
	return record.Encode(r.put(id, r.IntN(10), record.Optional{Set: r.IntN(4) == 0, Value: r.Uint64N(12)}))
}

func (r randomWrites) entry() []appender {
	records := []appender{createC(), put("doc:c:", `{"n":0}`), put("doc:cc:1", `{"n":0}`)}
	for range r.IntN(8) {
		switch n := r.IntN(60); {
		case n == 0:
			records = append(records, &record.VectorDrop{Collection: collectionC})
		case n < 5:
			records = append(records, &record.StateExpire{Max: 2})
		default:
			records = append(records, scanned(r.operation()))
		}
	}
	return records
}

func (r randomWrites) request() []byte {
	if r.IntN(3) == 0 {
		return r.query()
	}
	var operations [][]byte
	for range r.IntN(12) {
		if op := r.operation(); r.IntN(2) == 0 {
			operations = append(operations, r.query())
		} else if kind := record.KindOf(op); r.IntN(3) == 0 && record.InTx(kind) || kind == record.KindStatePut || kind == record.KindVectorPut {
			operations = append(operations, op) // Prefer puts, because other operations often fail.
		}
	}
	return txOf(append(operations, r.query())...)
}

// TestPlanEqualsScan checks that a request with precomputed matches has the same result as a request that
// scans the collection. Random writes happen after the matches are computed, after they are revised, and
// within the request's own entry and transaction. Meanwhile snapshots are restored and old events are
// evicted.
func TestPlanEqualsScan(t *testing.T) {
	forBothModels(t, func(t *testing.T, m items) {
		r := randomWrites{rand.New(rand.NewPCG(1, 2)), m}
		forgetful := func() fsm.Config {
			cfg := inMemory()
			cfg.Events.BufferSize = 4
			return cfg
		}
		for _, cfg := range []func() fsm.Config{inMemory, forgetful} {
			w, accepted := newTwins(t, cfg, m, randomItems), 0
			const rounds = 600
			for i := range rounds {
				req := w.plan(w.request(r.request()))
				for range r.IntN(3) {
					w.write(r.entry()...)
					w.plan(req)
				}
				if i%2 == 0 {
					req.plan = shorten(t, req.plan, r.Rand)
				}
				w.write(r.entry()...)
				if i%100 == 0 {
					w.restore()
				}
				res, _ := w.send(req, r.entry()...)
				if refused(res) && i%2 == 1 {
					t.Fatalf("round %d: %v", i, res.Fault)
				}
				if res.Fault == nil {
					accepted++
				}
			}
			if accepted < rounds/2 {
				t.Errorf("only %d requests have succeeded", accepted)
			}
		}
	})
}

// shorten drops the last matches of an encoded plan, as if the planner had included fewer matches in
// reserve.
func shorten(t *testing.T, encoded []byte, rng *rand.Rand) []byte {
	p, err := record.DecodePlan(encoded)
	if err != nil {
		t.Fatal(err)
	}
	for i := range p.Steps {
		if s, n := &p.Steps[i], p.Steps[i].Writes+rng.IntN(12); n < len(s.IDs) {
			s.IDs, s.Complete = s.IDs[:n], false
		}
	}
	return p.Append(nil)
}

// TestApplyCostsWhatItChanges checks that apply refuses large scans, and examines only the items that were
// written after a plan was made.
func TestApplyCostsWhatItChanges(t *testing.T) {
	forBothModels(t, func(t *testing.T, m items) {
		const size = 12 * record.MaxDocDelete
		w := newTwins(t, inMemory, m, size)
		expect := func(name string, r *request, count uint64, more bool, wantExamined uint64) {
			t.Helper()
			if res, examined := w.send(r); refused(res) || res.Count != count || res.More != more || examined != wantExamined {
				t.Errorf("%s: %+v, %d examined; want %d deleted, more: %v, %d examined", name, res, examined, count, more, wantExamined)
			}
		}
		expectRefusal := func(name string, r *request) {
			t.Helper()
			if res, examined := w.send(r); !plan.NeedsPlan(res.Fault) || examined > size*2/3 {
				t.Errorf("%s: %+v, %d examined", name, res, examined)
			}
		}

		few := w.request(m.deleteMatching(`{"n":{"$in":[7,30000]}}`, false))
		expectRefusal("without a plan", few)
		w.plan(few)
		w.write(m.change(7, 8), m.change(9, 7), m.put(size, 7, record.Optional{}))
		expect("few", few, 3, false, 3)
		expect("too many for a transaction", w.plan(w.request(m.deleteMatching(`{"n":{"$gt":0}}`, true))), 0, false, 0)

		many := m.deleteMatching(`{"n":{"$gte":0}}`, false)
		first, rival := w.plan(w.request(many)), w.plan(w.request(many))
		expect("many", first, record.MaxDocDelete, true, 0)
		expectRefusal("after a rival has deleted what was planned", rival)
		expect("with a revised plan", w.plan(rival), record.MaxDocDelete, true, 0)

		w.plan(few)
		w.write(m.change(size, 7), m.put(size, 7, record.Optional{}))
		w.index += uint64(time.Minute.Milliseconds())
		w.write(createC())
		expectRefusal("with a plan that is older than the journal", few)
	})
}

// TestTransactionIsForeseen checks that the planner predicts a transaction's writes, so that apply need not
// match them against the filters of later operations.
func TestTransactionIsForeseen(t *testing.T) {
	t.Parallel()
	w := newTwins(t, inMemory, items{}, 3000)
	operations := [][]byte{record.Encode(put("doc:c:new", `{"n":0}`))}
	for i := range 50 {
		operations = append(operations, update(fmt.Sprintf(`{"n":{"$gte":0},"by":{"$ne":%d}}`, i), "n", `{"n":-1,"at":{"$now":0}}`, 40))
	}
	if res, examined := w.send(w.plan(w.request(txOf(operations...)))); res.Fault != nil || examined != 0 {
		t.Errorf("%v, %d examined", res.Fault, examined)
	}
}

// TestHeavyFilters checks that apply never spends long on matching a filter against a large item.
func TestHeavyFilters(t *testing.T) {
	t.Parallel()
	w := newTwins(t, inMemory, items{}, 1)
	large := `{"a":[` + strings.Repeat("1,", 400_000) + `1]}`
	containsAny := func(n int) []byte {
		return update(`{"$or":[`+strings.Repeat(`{"a":{"$contains":"x"}},`, n)+`{"n":0}]}`, "", `{"b":1}`, 10)
	}
	insert := record.Encode(&record.DocInsert{Collection: collectionC, Value: []byte(large)})
	res, _ := w.send(w.plan(w.request(txOf(insert, containsAny(100)))))
	if !fault.Is(res.Fault, fault.InvalidArgument) || !strings.Contains(res.Fault.Message, "24 million") {
		t.Errorf("on an item that cannot be foreseen: %v", res.Fault)
	}

	heavy := w.plan(w.request(containsAny(4)))
	w.write(put("doc:c:large", large))
	for name, r := range map[string]*request{"without a plan": w.request(heavy.rec), "on an item that is newer than the plan": heavy} {
		if res, _ := w.send(r); !plan.NeedsPlan(res.Fault) {
			t.Errorf("%s: %v", name, res.Fault)
		}
	}
	if res, examined := w.send(w.plan(heavy)); len(res.Documents) != 1 || examined != 0 {
		t.Errorf("with a revised plan: %+v, %d examined", res, examined)
	}
	if _, err := w.request(containsAny(100)).planner.Plan(t.Context(), w.planning.PlanSource()); !fault.Is(err, fault.InvalidArgument) {
		t.Errorf("beyond the limit for one item: %v", err)
	}
}

// TestEntryHasABudget checks that many individually cheap requests in one entry cannot add up to stall
// apply.
func TestEntryHasABudget(t *testing.T) {
	t.Parallel()
	w := newTwins(t, inMemory, items{}, 20_000)
	scan, byID := newest(update(`{"n":{"$lt":0}}`, "", `{"a":1}`, 1)), newest(update(`{"$id":"00001"}`, "", `{"a":1}`, 1))
	results := apply(t, w.planning, w.index+1, entry(storeTime, append(slices.Repeat([]appender{scan}, 100), byID)...))
	if results[0].Fault != nil || !plan.NeedsPlan(results[20].Fault) || len(results[100].Documents) != 1 {
		t.Errorf("the first scan: %v; a later one: %v; an update by id: %+v", results[0].Fault, results[20].Fault, results[100])
	}
}

// TestIndexesAreReplicated checks that snapshots include the index definitions. All nodes must have the
// same indexes, because they determine whether apply can find an update's matches within its work limit.
func TestIndexesAreReplicated(t *testing.T) {
	t.Parallel()
	w := newTwins(t, inMemory, items{}, 30_000)
	claim := w.request(update(`{"n":{"$gte":0}}`, "-n", `{"n":-1}`, 1))
	for _, step := range []struct {
		op      record.IndexOp
		indexed bool
	}{{record.EnableIndex, false}, {record.BuildIndex, false}, {record.EnableIndex, true}, {record.DropIndex, false}} {
		w.write(&record.DocIndex{Op: step.op, Collection: "c", Order: []string{"-n"}})
		for range 2 {
			if res, examined := w.send(claim); refused(res) == step.indexed || step.indexed && examined != 1 {
				t.Errorf("after operation %d: %v, %d examined", step.op, res.Fault, examined)
			}
			w.restore()
		}
	}
}
