package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestUpdateEqualsScan compares what updates select with a sorted scan of a map, among staged and
// undone changes, expiry, and indexes that are built and dropped at any time.
func TestUpdateEqualsScan(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(28, 1))
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	value := func() string { return pick("1", "1.0", "2", "3", "-1", `"a"`, `"b"`, "null", "true", "[1]", "[2]") }
	key := func() []byte { return fmt.Appendf(nil, "doc:%s:%d", pick("c", "c", "c", "d"), rng.IntN(30)) }
	s, c := New(), &record.Change{}
	documents := map[string]Item{} // by key; only these fields are used
	follow := func(events []record.Event) {
		for _, e := range events {
			switch old := documents[string(e.Key)]; e.Type {
			case record.StateDeleted:
				delete(documents, string(e.Key))
			case record.StateTouched:
				documents[string(e.Key)] = Item{data: old.data, ExpiresAt: e.ExpiresAt}
			default:
				documents[string(e.Key)] = Item{data: string(e.Value), ExpiresAt: e.ExpiresAt}
			}
		}
	}
	selected := 0
	update := func() {
		conditions := []string{`{"a":` + value() + `}`, `{"b":{"` + pick("$gt", "$gte", "$lt", "$lte", "$eq", "$ne") + `":` + value() + `}}`,
			`{"b":{"$gte":` + value() + `,"$lt":` + value() + `}}`, `{"$id":{"` + pick("$eq", "$gt", "$lt") + `":"2"}}`, `{"$or":[{"a":1},{"b":2}]}`}
		r := record.DocUpdate{
			Collection: []byte("c"), Filter: []byte(`{"$and":[` + pick(conditions...) + "," + pick(conditions...) + `]}`),
			Sort: strings.Fields(pick("", "b", "-b", "a b", "-b a", "-$id")), Set: []byte(`{"` + pick("a", "b") + `":` + value() + `}`),
			Limit: 1 + rng.IntN(4), MaxBytes: 100,
		}
		u, err := filter.ParseUpdate(&r, 0)
		if err != nil {
			t.Fatal(err)
		}
		var want, got []string
		for key, d := range documents {
			if id, ok := strings.CutPrefix(key, "doc:c:"); ok && !d.Expired(c.Time) && u.Filter.Match(id, d.data) {
				want = append(want, id)
			}
		}
		slices.Sort(want)
		place := func(id string) filter.Place { return u.Sort.AppendPlace(nil, id, documents["doc:c:"+id].data) }
		slices.SortStableFunc(want, func(a, b string) int { return u.Sort.Compare(place(a), place(b)) })
		res, err := s.Update(c, &r)
		for _, d := range res.Documents {
			got = append(got, d.ID)
		}
		if want = want[:min(len(want), r.Limit)]; err != nil || res.Fault != nil || !slices.Equal(got, want) {
			t.Fatalf("%s by %s: %v, want %v: %v %v", r.Filter, r.Sort, got, want, err, res.Fault)
		}
		selected += len(got)
	}
	for range 6000 {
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
			_, _ = s.DeleteMatching(c, &record.DocDelete{Collection: []byte("c"), Filter: []byte(`{"a":3}`)})
		default:
			update()
		}
		if rng.IntN(5) == 0 {
			if rng.IntN(2) == 0 { // an index that is built between a change and its undo
				clear(s.indexes.byCollection)
				_, _ = s.Update(c, &record.DocUpdate{Collection: []byte("c"), Filter: []byte(`{"b":{"$gt":9}}`), Sort: []string{"b"}, Unset: []string{"x"}, Limit: rng.IntN(2)})
			}
			undo()
			c.Undo(events)
		}
		follow(c.Events[events:])
		if rng.IntN(8) == 0 {
			s.Commit(nil)
			c.Reset(c.Time+1, c.Offset)
		}
	}
	if selected < 1000 {
		t.Errorf("only %d documents were selected", selected)
	}
	if s.DropIdleIndexes(c.Time + indexIdle + 1); len(s.indexes.byCollection) != 0 {
		t.Error("idle indexes are kept")
	}
}

// TestClaimExaminesFew: the cost of a claim depends neither on the jobs that wait, nor on those
// that are done or not due.
func TestClaimExaminesFew(t *testing.T) {
	t.Parallel()
	s, c := New(), &record.Change{Time: 1000}
	for i := range 3000 {
		s.Put(c, &record.StatePut{Key: fmt.Appendf(nil, "doc:jobs:%d", i), Value: fmt.Appendf(nil, `{"done":%t,"due":%d}`, i < 990, i)})
	}
	claim := record.DocUpdate{Collection: []byte("jobs"), Filter: []byte(`{"done":false,"due":{"$lte":{"$now":0}}}`), Sort: []string{"due"},
		Set: []byte(`{"due":{"$now":5000}}`), Limit: 1, MaxBytes: 100}
	claimed := 0
	for range 20 {
		res, _ := s.Update(c, &claim)
		claimed += len(res.Documents)
	}
	if claimed != 11 || c.Examined != 11 {
		t.Errorf("%d claims examined %d documents", claimed, c.Examined)
	}
}
