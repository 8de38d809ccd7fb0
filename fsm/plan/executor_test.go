package plan

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// keys is a key-value store together with the change that is being applied to it.
type keys struct {
	*state.Store
	record.Change
	t        *testing.T
	executor Executor
}

// run applies r, an update or a delete by filter, with the given record format.
func (k *keys) run(r record.Record, format uint64) record.Result {
	k.t.Helper()
	k.Format = format
	if err := k.executor.Begin(&k.Change, nil); err != nil {
		k.t.Fatal(err)
	}
	res, err := k.executor.Apply(&k.Change, k.Store, nil, record.Encode(r))
	if err != nil || res.Fault != nil {
		k.t.Fatal(err, res.Fault)
	}
	return res
}

// index applies the given index operations to the index that the update r would use. It does nothing if r
// cannot use an index.
func (k *keys) index(r *record.DocUpdate, ops ...record.IndexOp) {
	u, err := filter.ParseUpdate(r, record.Format, 0)
	if err != nil {
		k.t.Fatal(err)
	}
	if order := u.Span().Order; order != nil {
		for _, op := range ops {
			k.ChangeIndex(&k.Change, &record.DocIndex{Op: op, Collection: string(r.Collection), Order: order.Fields()})
		}
	}
}

// TestUpdateEqualsScan compares the documents that updates select with a sorted scan of a map. Meanwhile
// changes are staged and undone, documents expire, and indexes are built and dropped.
func TestUpdateEqualsScan(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(28, 1))
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	long := `"` + strings.Repeat("x", filter.MaxOrderKey)
	value := func() string {
		return pick("1", "1.0", "2", "3", "-1", `"a"`, `"b"`, "null", "true", "[1]", "[2]", long+`1"`, long+`2"`)
	}
	key := func() []byte { return fmt.Appendf(nil, "doc:%s:%d", pick("c", "c", "c", "d"), rng.IntN(30)) }
	s := &keys{Store: state.New(), t: t}
	c, format := &s.Change, uint64(record.FormatPlans-1)
	type document struct {
		data      string
		expiresAt uint64
	}
	documents := map[string]document{} // keyed by the document's key in the store
	follow := func(events []record.Event) {
		for _, e := range events {
			switch old := documents[string(e.Key)]; e.Type {
			case record.StateDeleted:
				delete(documents, string(e.Key))
			case record.StateTouched:
				documents[string(e.Key)] = document{old.data, e.ExpiresAt}
			default:
				documents[string(e.Key)] = document{string(e.Value), e.ExpiresAt}
			}
		}
	}
	selected := 0
	update := func() {
		conditions := []string{`{"a":` + value() + `}`, `{"b":{"` + pick("$gt", "$gte", "$lt", "$lte", "$eq", "$ne") + `":` + value() + `}}`,
			`{"b":{"$gte":` + value() + `,"$lt":` + value() + `}}`, `{"$id":{"` + pick("$eq", "$gt", "$lt") + `":"2"}}`, `{"$or":[{"a":1},{"b":2}]}`}
		r := record.DocUpdate{
			Collection: []byte("c"), Filter: []byte(`{"$and":[` + pick(conditions...) + "," + pick(conditions...) + `]}`),
			Sort: strings.Fields(pick("", "b", "-b", "a b", "a\x00b", "-b a", "-$id")), Set: []byte(`{"` + pick("a", "b") + `":` + value() + `}`),
			Limit: 1 + rng.IntN(4), MaxBytes: 1000,
		}
		u, err := filter.ParseUpdate(&r, format, 0)
		if err != nil {
			t.Fatal(err)
		}
		var want, got []string
		for key, d := range documents {
			if id, ok := strings.CutPrefix(key, "doc:c:"); ok && (d.expiresAt == 0 || d.expiresAt > uint64(c.Time)) && u.Filter.Match(id, d.data) {
				want = append(want, id)
			}
		}
		slices.Sort(want)
		place := func(id string) filter.Place { return u.Sort.AppendPlace(nil, id, documents["doc:c:"+id].data) }
		slices.SortStableFunc(want, func(a, b string) int { return u.Sort.Compare(place(a), place(b)) })
		if format >= record.FormatPlans {
			s.index(&r, []record.IndexOp{record.BuildIndex, record.EnableIndex, record.DropIndex}[:rng.IntN(4)]...)
		}
		res := s.run(&r, format)
		for _, d := range res.Documents {
			got = append(got, d.ID)
		}
		if want = want[:min(len(want), r.Limit)]; !slices.Equal(got, want) {
			t.Fatalf("%s by %s: %v, want %v", r.Filter, r.Sort, got, want)
		}
		selected += len(got)
	}
	for i := range 12_000 {
		if i == 6000 {
			format = record.FormatPlans
		}
		events, undo := len(c.Events), s.Savepoint()
		switch n := rng.IntN(40); {
		case n < 16:
			doc := pick(`{"a":`+value()+`,"b":`+value()+`}`, `{"a":`+value()+`,"b":`+value()+`}`, `{"b":`+value()+`}`, "{}")
			s.Put(c, &record.StatePut{Key: key(), Value: []byte(doc)})
		case n < 18:
			s.Delete(c, &record.StateDelete{Key: key()})
		case n < 20:
			s.Touch(c, &record.StateTouch{Key: key(), TTL: rng.Uint64N(5)})
		case n == 20:
			s.Expire(c, &record.StateExpire{Max: 2})
		case n == 21:
			s.run(&record.DocDelete{Collection: []byte("c"), Filter: []byte(`{"a":3}`)}, format)
		default:
			update()
		}
		if rng.IntN(5) == 0 {
			undo()
			c.Undo(events)
		}
		follow(c.Events[events:])
		if rng.IntN(8) == 0 {
			s.Commit(nil)
			s.executor.Commit(c, format)
			c.Reset(c.Time+1, c.Offset)
		}
	}
	if selected < 1000 {
		t.Errorf("only %d documents were selected", selected)
	}
	if s.DropIdleIndexes(c.Time, c.Time+time.Hour.Milliseconds()); s.IndexMemory() != 0 {
		t.Error("idle indexes are kept")
	}
}

// TestClaimExaminesFew checks that the cost of claiming a job does not depend on how many jobs are waiting,
// done, or not yet due.
func TestClaimExaminesFew(t *testing.T) {
	t.Parallel()
	s := &keys{Store: state.New(), Change: record.Change{Time: 1000}, t: t}
	c := &s.Change
	for i := range 3000 {
		s.Put(c, &record.StatePut{Key: fmt.Appendf(nil, "doc:jobs:%d", i), Value: fmt.Appendf(nil, `{"done":%t,"due":%d}`, i < 990, i)})
	}
	claim := record.DocUpdate{Collection: []byte("jobs"), Filter: []byte(`{"done":false,"due":{"$lte":{"$now":0}}}`), Sort: []string{"due"},
		Set: []byte(`{"due":{"$now":5000}}`), Limit: 1, MaxBytes: 100}
	s.index(&claim, record.BuildIndex, record.EnableIndex)
	claimed := 0
	for range 20 {
		claimed += len(s.run(&claim, record.Format).Documents)
	}
	if claimed != 11 || c.Examined != 11 {
		t.Errorf("%d claims examined %d documents", claimed, c.Examined)
	}
}

// TestEveryEventIsJournaled checks that the journal treats every event as a write, unless its type is known
// to remove the item.
func TestEveryEventIsJournaled(t *testing.T) {
	t.Parallel()
	name, id := []byte("c"), []byte("1")
	for _, typeName := range append(record.EventTypes(), "unknown") {
		kind, _ := record.ParseEventType(typeName)
		documents, points := idSet{}, idSet{}
		changed := changes{{Model: record.Documents, Collection: "c"}: documents, {Model: record.Vectors, Collection: "c"}: points}
		collectItems(changed, appendItems(nil, []record.Event{{Type: kind, Key: []byte("doc:c:1")}, {Type: kind, Collection: name, ID: id}}))
		if want := kind != record.StateDeleted && kind != record.VectorDeleted; documents["1"] != want || points["1"] != want {
			t.Errorf("%s: %v", typeName, changed)
		}
	}
}

func TestFilterOfNewerVersionStopsApply(t *testing.T) {
	t.Parallel()
	var x Executor
	d := record.DocDelete{Collection: []byte("c"), Filter: []byte(`{"a":{"$later":1}}`)}
	if _, err := x.Apply(&record.Change{}, state.New(), nil, record.Encode(&d)); err == nil {
		t.Error("it is applied")
	}
}

// TestIndexMemory checks that the size which an index reports equals the estimate, and is close to the
// actual growth of the heap.
func TestIndexMemory(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	s := &keys{Store: state.New(), t: t}
	for i := range 50_000 {
		s.Put(&s.Change, &record.StatePut{Key: fmt.Appendf(nil, "doc:c:%06d", i), Value: fmt.Appendf(nil, `{"due":%d,"n":%d}`, 1_790_000_000_001+i, i*7919%50_000)})
	}
	s.Commit(nil)
	for _, sort := range []string{"due", "n", "a b c d e f n due"} {
		u := record.DocUpdate{Collection: []byte("c"), Filter: []byte(`{"n":{"$ne":0}}`), Sort: strings.Fields(sort), Unset: []string{"x"}}
		before, reported := heap(), s.IndexMemory()
		s.index(&u, record.BuildIndex)
		all := s.Indexes("c")
		index := all[len(all)-1]
		<-index.Built
		taken, reported := heap()-before, s.IndexMemory()-reported
		if expected := s.Documents("c", 0).IndexBytes(index.Order); reported != expected || taken > reported*11/10 || taken < reported*2/3 {
			t.Errorf("by %s: %d bytes were expected, %d are reported, %d are taken", sort, expected, reported, taken)
		}
	}
	runtime.KeepAlive(s)
}
