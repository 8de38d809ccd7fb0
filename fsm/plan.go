package fsm

import (
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

// PlanSource returns the interface through which a plan.Planner reads the stores.
func (f *FSM) PlanSource() plan.Source { return planSource{f} }

type planSource struct{ *FSM }

// Snapshot implements plan.Source.
func (s planSource) Snapshot() (snapshot plan.Snapshot) {
	var keys *state.Store
	var now int64
	s.View(func(v *View) { snapshot.Offset, now, keys = v.Offset, v.Time, v.State.Copy() })
	snapshot.Items = func(collection record.Ref) plan.Items {
		if collection.Model == record.Vectors {
			return points{s.FSM, collection.Collection}
		}
		return keys.Documents(collection.Collection, now)
	}
	return snapshot
}

// points implements plan.Items for the current contents of a vector collection.
type points struct {
	fsm        *FSM
	collection string
}

// Get implements plan.Items.
func (p points) Get(id string) (meta string, ok bool) {
	var point vector.Point
	p.fsm.View(func(v *View) { point, _, ok = v.Vectors.Get(p.collection, id, v.Time) })
	return point.Meta, ok
}

// All implements plan.Items.
func (p points) All(yield func(id, meta string) bool) {
	var reader *vector.Reader
	p.fsm.View(func(v *View) { reader, _ = v.Vectors.Reader(p.collection, v.Offset, v.Time) })
	if reader != nil {
		reader.Metadata()(yield)
	}
}
