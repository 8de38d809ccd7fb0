package vector

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// living returns the points that have not expired.
func (w oracle) living(now int64) oracle {
	living := maps.Clone(w)
	maps.DeleteFunc(living, func(_ string, p Point) bool { return p.ExpiresAt != 0 && p.ExpiresAt <= uint64(now) })
	return living
}

// expire deletes a random number of the expired points, earliest deadline first.
func (m *model) expire() {
	living, limit := m.oracle.living(m.now), m.rnd.IntN(60)
	var due []Point
	for id, p := range m.oracle {
		if _, lives := living[id]; !lives {
			due = append(due, p)
		}
	}
	slices.SortFunc(due, func(a, b Point) int { return cmp.Or(cmp.Compare(a.ExpiresAt, b.ExpiresAt), cmp.Compare(a.ID, b.ID)) })
	var want []string
	for _, p := range due[:min(limit, len(due))] {
		want = append(want, p.ID+" ttl")
		delete(m.oracle, p.ID)
	}
	m.wantDeleted(want, func(s *Store, c *record.Change) uint64 { return s.Expire(c, uint64(limit)) })
	for _, b := range m.harnesses() {
		next := uint64(0)
		for _, p := range m.oracle {
			if p.ExpiresAt != 0 && (next == 0 || p.ExpiresAt < next) {
				next = p.ExpiresAt
			}
		}
		if at, _ := b.s.NextExpiry(); uint64(at) != next {
			m.t.Fatalf("the next point expires at %d, want %d", at, next)
		}
	}
}

func (m *model) deleteMatching() {
	n := m.rnd.IntN(10)
	var want []string
	for id, p := range m.oracle.living(m.now) {
		if p.Meta == fmt.Sprintf(`{"n":%d}`, n) {
			want = append(want, id+" explicit")
			delete(m.oracle, id)
		}
	}
	slices.Sort(want)
	m.wantDeleted(want, func(s *Store, c *record.Change) uint64 {
		res := s.DeleteMatching(c, &record.DocDelete{Collection: []byte("c")}, stagedWith(s, c, fmt.Sprintf(`{"n":%d}`, n)))
		if res.Fault != nil || res.More {
			m.t.Fatalf("%+v", res)
		}
		return res.Count
	})
}

// stagedWith returns the sorted ids of the points in collection "c" whose metadata equals want.
func stagedWith(s *Store, c *record.Change, want string) (ids []string) {
	for id, meta := range s.Staged("c", c.Time).All {
		if meta == want {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// wantDeleted runs remove on each store, and checks that its events delete the ids in want.
func (m *model) wantDeleted(want []string, remove func(*Store, *record.Change) uint64) {
	m.t.Helper()
	for _, b := range m.harnesses() {
		var got []string
		for _, e := range b.entry(func(c *record.Change) {
			if n := remove(b.s, c); n != uint64(len(want)) {
				m.t.Fatalf("%d points are deleted, want %d", n, len(want))
			}
		}) {
			got = append(got, string(e.ID)+" "+e.Reason.String())
		}
		if !slices.Equal(got, want) {
			m.t.Fatalf("deleted %q, want %q", got, want)
		}
	}
}

// TestExpired checks that records treat an expired point as absent, and that a write to its id
// first deletes it, with an event.
func TestExpired(t *testing.T) {
	t.Parallel()
	b := newHarness(t, Config{})
	b.create("c", 1, record.Dot)
	put := record.VectorPut{Collection: []byte("c"), ID: []byte("a"), Vector: record.AppendVector(nil, []float32{1}), TTL: record.Some(5), Add: true}
	b.entry(func(c *record.Change) { b.s.Put(c, &put) })
	b.entry(func(c *record.Change) { // An update must keep the point's expiry time.
		if res := b.update(c, &record.VectorUpdate{Collection: put.Collection, ID: put.ID, SetMeta: true}); res.Fault != nil || c.Events[0].ExpiresAt != 1005 {
			t.Errorf("%+v, %+v", res, c.Events)
		}
	})
	b.now = 1005
	b.entry(func(c *record.Change) {
		for _, res := range []record.Result{
			b.update(c, &record.VectorUpdate{Collection: put.Collection, ID: put.ID, SetMeta: true}),
			b.s.Delete(c, &record.VectorDelete{Collection: put.Collection, ID: put.ID}),
		} {
			if !fault.Is(res.Fault, fault.NotFound) || len(c.Events) != 0 {
				t.Errorf("%+v, %+v", res, c.Events)
			}
		}
		put.TTL = record.Optional{}
		if res := b.s.Put(c, &put); res.Fault != nil || len(c.Events) != 2 || c.Events[0].Reason != record.TTL || c.Events[1].Old.Found || c.Events[1].ExpiresAt != 0 {
			t.Errorf("%+v, %+v", res, c.Events)
		}
		if n := b.s.Expire(c, 10); n != 0 {
			t.Errorf("%d points expire that were written again", n)
		}
	})
	if _, expires := b.s.NextExpiry(); expires || b.info("c").Live != 1 {
		t.Errorf("%+v", b.info("c"))
	}
}

// TestDeleteManyPoints deletes by a filter that matches more than record.MaxDocDelete points. The record
// must delete only the first matches and report that there are more, or be refused if it has All set.
func TestDeleteManyPoints(t *testing.T) {
	t.Parallel()
	const points = 2*record.MaxDocDelete + 7
	b := newHarness(t, Config{MinGraphRows: 1 << 30})
	b.create("c", 1, record.Dot)
	one := record.AppendVector(nil, []float32{1})
	b.entry(func(c *record.Change) {
		for i := range points {
			id := fmt.Appendf(nil, "%05d", i*7919%points)
			b.s.Put(c, &record.VectorPut{Collection: []byte("c"), ID: id, Vector: one, Meta: []byte(`{"a":1}`)})
		}
	})
	b.entry(func(c *record.Change) {
		d := record.DocDelete{Collection: []byte("c"), All: true}
		if res := b.s.DeleteMatching(c, &d, stagedWith(b.s, c, `{"a":1}`)); !fault.Is(res.Fault, fault.InvalidArgument) || len(c.Events) != 0 {
			t.Errorf("%+v", res)
		}
		d.All = false
		for _, want := range []record.Result{{Count: record.MaxDocDelete, More: true}, {Count: record.MaxDocDelete, More: true}, {Count: 7}, {}} {
			if res := b.s.DeleteMatching(c, &d, stagedWith(b.s, c, `{"a":1}`)); res.Count != want.Count || res.More != want.More || res.Fault != nil {
				t.Errorf("%+v, want %+v", res, want)
			}
		}
		if !slices.IsSortedFunc(c.Events, func(a, b record.Event) int { return cmp.Compare(string(a.ID), string(b.ID)) }) {
			t.Error("the points are not deleted in the order of their ids")
		}
	})
}
