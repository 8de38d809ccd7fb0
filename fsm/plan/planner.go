package plan

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// A plan includes spare matches, because other requests may change some of the matching items before
	// the plan is applied. The queries of a request share planSpare spare matches, but each query gets at
	// least minSpare. The number doubles with every retry.
	planSpare = 512
	minSpare  = 8
	// maxPlanBytes limits the total size of the ids in a plan. It is somewhat below the size limit of a
	// record.
	maxPlanBytes = 30 << 20
	// Before a plan is proposed, it is brought up to date at most maxRevisions times, until it is no more
	// than fewEvents events behind the store.
	maxRevisions = 4
	fewEvents    = 64
)

// Snapshot is a view of the stores at Offset. Vector collections may also reflect later changes.
type Snapshot struct {
	Offset uint64
	Items  func(collection record.Ref) Items
}

// Source is the interface through which a Planner reads the state machine.
type Source interface {
	Snapshot() Snapshot
	Offset() uint64
	Now() int64 // the store's time
	Events() *event.Log
}

// Planner makes the plans for one request.
type Planner struct {
	steps   []step
	queries []*Query
	inTx    bool

	plan  record.Plan // the latest plan; Steps is nil until a plan has been made
	spare int         // the number of spare matches to find for each query
}

// step is an operation of the request.
type step struct {
	op    record.Record
	query *Query // nil if the operation does not search
	found matches
}

// New returns a Planner for the operations of a request, or nil if none of them needs a search. inTx is
// true if the operations form a transaction.
func New(operations []record.Record, inTx bool) *Planner {
	if !slices.ContainsFunc(operations, searches) {
		return nil
	}
	p := &Planner{inTx: inTx}
	for _, op := range operations {
		st := step{op: op}
		if searches(op) {
			st.query = op.(*Query)
			p.queries = append(p.queries, st.query)
		}
		p.steps = append(p.steps, st)
	}
	return p
}

func searches(op record.Record) bool {
	q, ok := op.(*Query)
	return ok && !q.update.Upsert
}

// resolveNow replaces $now in the queries of the steps.
func (p *Planner) resolveNow(now int64) (err error) {
	for i := range p.steps {
		st := &p.steps[i]
		if st.query == nil || st.query.Update == nil || !st.query.Update.HasNow() {
			continue
		}
		if st.query, err = updateQuery(st.query.update, record.Format, now); err != nil {
			return p.inOperation(err, i)
		}
		if st.query.Update.FiltersByTime {
			p.plan.Time = now
		}
	}
	return nil
}

func (p *Planner) inOperation(err error, index int) error {
	if !p.inTx {
		return err
	}
	return fault.InOperation(err, index)
}

// Queries returns the searches of the request.
func (p *Planner) Queries() []*Query { return p.queries }

// Plan searches the stores without blocking apply. Where possible, a repeated call examines only the items
// that have changed since the previous call. The error is either ctx.Err() or a *fault.Error that refuses
// the request.
func (p *Planner) Plan(ctx context.Context, source Source) (*record.Plan, error) {
	if p.spare == 0 {
		p.spare = max(planSpare/len(p.queries), minSpare)
		if err := p.resolveNow(source.Now()); err != nil {
			return nil, err
		}
	} else {
		p.spare = min(2*p.spare, record.MaxDocDelete)
	}
	for range maxRevisions {
		if err := p.revise(ctx, source); err != nil {
			return nil, err
		}
		if source.Offset() <= p.plan.Offset+fewEvents {
			break
		}
	}
	plan := p.plan
	return &plan, nil
}

// revise brings the plan up to date by re-examining the items that have changed since the plan was made. If
// too few matches remain, it scans the collection again.
func (p *Planner) revise(ctx context.Context, source Source) error {
	now := source.Snapshot()
	changed, err := p.changesUpTo(ctx, source.Events(), now.Offset)
	if err != nil {
		return err
	}
	future := newForecast(&now)
	steps, bytes := make([]record.PlanStep, len(p.steps)), 0
	for i := range p.steps {
		st := &p.steps[i]
		if st.query != nil {
			if err := p.search(ctx, st, future.overlayFor(st.query.Collection), changed); err != nil {
				return p.inOperation(err, i)
			}
		}
		steps[i] = future.apply(st, p.steps[i+1:])
		if changed != nil {
			noteRevision(changed, &p.plan.Steps[i], &steps[i])
		}
		for _, id := range steps[i].IDs {
			bytes += 1 + len(id)
		}
		if bytes > maxPlanBytes {
			return fault.New(fault.PayloadTooLarge,
				"the ids of the items that the request selects exceed %d MiB: split it", maxPlanBytes>>20)
		}
	}
	p.plan.Offset, p.plan.Steps = now.Offset, steps
	return nil
}

// noteRevision compares the old and the revised version of a plan step. It marks an item as changed if only
// one of the two versions writes it.
func noteRevision(changed changes, old, revised *record.PlanStep) {
	if ids := changed[revised.Collection]; ids != nil {
		ids.addDifference(old.IDs[:old.Writes], revised.IDs[:revised.Writes])
	}
}

// search updates the matches of a step.
func (p *Planner) search(ctx context.Context, st *step, items *overlay, changed changes) (err error) {
	s := search{Query: st.query, items: items, meter: requestMeter{ctx}}
	want := s.need + p.spare
	if changed != nil {
		st.found, err = s.revise(st.found, changed[s.Collection], want)
		if err != nil || st.found.suffice(want-p.spare/2) {
			return err
		}
	}
	if st.found, err = s.scan(want, items.written); err != nil {
		return err
	}
	st.found, err = s.revise(st.found, items.written, want)
	return err
}

// changesUpTo returns the items that have changed between the latest plan and offset. It returns nil if
// there is no plan yet, or if the event log no longer has those events.
func (p *Planner) changesUpTo(ctx context.Context, log *event.Log, offset uint64) (changes, error) {
	if p.plan.Steps == nil {
		return nil, nil
	}
	changed := changes{}
	for _, q := range p.queries {
		changed[q.Collection] = idSet{}
	}
	for cursor := log.Cursor(p.plan.Offset); cursor.Position() < offset; {
		batch, err := cursor.Next(ctx, 0)
		if err != nil || batch.Gap != nil {
			return nil, ctx.Err()
		}
		for _, e := range batch.Events {
			changed.add(itemOf(&e.Event))
		}
	}
	return changed, nil
}

// requestMeter implements meter for searches that run outside apply. It limits the work per item, but not
// the total.
type requestMeter struct{ ctx context.Context }

func (m requestMeter) match(f *filter.Filter, id, value string) (bool, error) {
	if err := m.ctx.Err(); err != nil {
		return false, err
	}
	return f.Check(id, value)
}

func (requestMeter) spend(int64) error { return nil }
