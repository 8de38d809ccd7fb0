package node

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/plan"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// cheapScanItems is the largest collection for which a write by filter is first tried without a plan (a
	// precomputed list of matches). Scanning so few items during apply is cheaper than making a plan.
	cheapScanItems = 2000
	// unindexedItems is the size threshold for indexing: updates by filter request an index only if their
	// collection has more items than this.
	unindexedItems = 32
	// maxPlans is how many plans are tried for a request.
	maxPlans = 8
)

// proposePlanned proposes a request that updates or deletes by filter. It computes a plan, which is a list of
// the matching items, and calls send(plan). If the state machine asks for a new plan, proposePlanned tries
// again, with at most maxPlans plans in total. If the filters look cheap to evaluate, the first attempt is sent
// without a plan.
func (n *Node) proposePlanned(
	ctx context.Context, p *plan.Planner, m Meter, send func(plan []byte) (record.Result, error),
) (res record.Result, err error) {
	cheap, err := n.looksCheap(ctx, p.Queries(), m)
	if err != nil {
		return res, err
	}
	if cheap {
		if res, err = send(nil); !plan.NeedsPlan(err) {
			return res, err
		}
	}
	for range maxPlans {
		var encoded []byte
		if encoded, err = n.plan(ctx, p, m); err != nil {
			return record.Result{}, err
		}
		if res, err = send(encoded); !plan.NeedsPlan(err) {
			break
		}
	}
	return res, err
}

// plan searches the current data for the matches of p's queries, and returns them as an encoded plan.
func (n *Node) plan(ctx context.Context, p *plan.Planner, m Meter) ([]byte, error) {
	if err := beginScan(ctx, m); err != nil {
		return nil, err
	}
	defer endScan(m)
	if slices.ContainsFunc(p.Queries(), (*plan.Query).Scans) {
		turn, err := n.awaitTurn(ctx, planKind(p.Queries()), m)
		if err != nil {
			return nil, err
		}
		defer turn.End()
		ctx = turn
	}
	var before, after *state.Store
	if err := n.view(ctx, func(v *fsm.View) { before = v.State }); err != nil {
		return nil, err
	}
	made, err := p.Plan(ctx, n.fsm.PlanSource())
	if n.fsm.View(func(v *fsm.View) { after = v.State }); after != before {
		// A snapshot was installed during the search. Installing it drops the old data first, so the search may
		// have seen empty stores and missed matches.
		return nil, fault.New(fault.Overloaded, installing)
	}
	if err != nil {
		return nil, scanFault(err)
	}
	return made.Append(nil), nil
}

// looksCheap reports whether each query has an index or few items to examine. As a side effect, it asks the
// indexer for the first missing index, and may wait while that index is built.
func (n *Node) looksCheap(ctx context.Context, queries []*plan.Query, m Meter) (cheap bool, err error) {
	cheap = true
	requested := false
	for _, q := range queries {
		if !q.Scans() {
			continue
		}
		size, name := n.sizeOf(q.Collection), q.Collection.Collection
		var order *filter.Sort
		if q.Update != nil && size > unindexedItems {
			order = q.Update.Span().Order
		}
		indexed := order != nil && n.indexer.enabled(name, order)
		if order != nil && !indexed && !requested {
			if err := n.indexer.request(ctx, name, order, m); err != nil {
				return false, err
			}
			requested = true
			indexed = n.indexer.enabled(name, order)
		}
		cheap = cheap && (indexed || size <= cheapScanItems)
	}
	return cheap, nil
}

// sizeOf returns the number of items in a collection.
func (n *Node) sizeOf(collection record.Ref) (size int) {
	n.fsm.View(func(v *fsm.View) {
		if collection.Model == record.Documents {
			size = v.Docs.LenOf(collection.Collection)
		} else if points, ok := v.Vectors.Reader(collection.Collection, v.Offset, v.Time); ok {
			size = points.Len()
		}
	})
	return size
}
