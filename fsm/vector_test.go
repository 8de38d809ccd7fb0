package fsm_test

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// vector returns a random record for a vector collection, which is occasionally dropped.
func (g *generator) vector() appender {
	collection := []byte("v")
	point := func() record.VectorPut {
		p := record.VectorPut{
			ID: fmt.Appendf(nil, "%d", g.rng.IntN(30)), Meta: fmt.Appendf(nil, `{"n":%d}`, g.rng.IntN(5)),
			Vector: record.AppendVector(nil, []float32{g.rng.Float32(), 1}),
		}
		if g.rng.IntN(2) == 0 {
			p.TTL = record.Some(uint64(g.rng.IntN(200)))
		}
		return p
	}
	switch g.rng.IntN(20) {
	case 0, 1, 2:
		return &record.VectorCreate{Collection: collection, Dim: 2, Metric: record.Dot}
	case 3:
		return &record.VectorDrop{Collection: collection}
	case 4, 5:
		return &record.VectorDeleteMatching{Collection: collection, Filter: fmt.Appendf(nil, `{"n":%d}`, g.rng.IntN(5))}
	case 6, 7:
		return &record.VectorDelete{Collection: collection, ID: point().ID}
	case 8, 9:
		return &record.VectorUpdate{Collection: collection, ID: point().ID, SetMeta: true}
	case 10, 11, 12:
		return &record.VectorPutBatch{Collection: collection, Items: []record.VectorPut{point(), point(), point()}}
	}
	p := point()
	p.Collection, p.Add = collection, g.rng.IntN(4) == 0
	return &p
}

// point applies e to the model if it is a vector event, and reports whether it is.
func (w *twin) point(e *event.Event) (ok bool) {
	id := string(e.ID)
	old := w.points[id]
	switch e.Type {
	case record.VectorCollectionCreated, record.VectorCollectionDeleted:
		w.points = map[string]*event.Event{}
	case record.VectorAdded, record.VectorUpserted, record.VectorUpdated:
		if old != nil && (e.Type == record.VectorAdded || old.ExpiresAt != 0 && int64(old.ExpiresAt) <= e.Time) {
			w.t.Fatalf("%+v is written over %+v", e, old)
		}
		w.points[id] = e
	case record.VectorDeleted:
		expired := old != nil && old.ExpiresAt != 0 && int64(old.ExpiresAt) <= e.Time
		if old == nil || expired != (e.Reason == record.TTL) {
			w.t.Fatalf("%+v deletes %+v", e, old)
		}
		delete(w.points, id)
		if expired {
			w.expired++
		}
	default:
		return false
	}
	return true
}

// comparePoints checks that f and the reference model contain the same unexpired vector points.
func (w *twin) comparePoints(f *fsm.FSM) {
	w.t.Helper()
	f.View(func(v *fsm.View) {
		living := 0
		for _, e := range w.points {
			if e.ExpiresAt == 0 || int64(e.ExpiresAt) > v.Time {
				living++
			}
		}
		if reader, exists := v.Vectors.Reader("v", v.Offset, v.Time); exists {
			for p := range reader.Points(nil) {
				if e := w.points[p.ID]; e == nil || p.Meta != string(e.Meta) || p.ExpiresAt != e.ExpiresAt {
					w.t.Fatalf("point %+v, by the events %+v", p, e)
				}
				living--
			}
		}
		if living != 0 {
			w.t.Fatalf("%d points are missing", living)
		}
	})
}
