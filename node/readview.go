package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/vector"
)

// ReadView is a read of several models at one offset. It waits as r requires, and calls fn with a view of the store and
// the time by which the read hides expired items. It does not apply r.Scope. Writes wait for fn, which should only
// look up items or take readers.
func (n *Node) ReadView(ctx context.Context, r Read, fn func(v *fsm.View, now int64)) error {
	clock, err := n.beginRead(ctx, r)
	if err != nil {
		return err
	}
	return n.view(ctx, func(v *fsm.View) { fn(v, clock.now(v)) })
}

// ScanView is like LookUp within the function that Scan runs, whose context ctx must be.
func (n *Node) ScanView(ctx context.Context, r Read, fn func(v *fsm.View, now int64)) (*filter.Scope, error) {
	clock, err := n.beginRead(ctx, r)
	if err != nil {
		return nil, err
	}
	return n.scopedView(ctx, r, func(v *fsm.View) { fn(v, clock.now(v)) })
}

// Scan runs fn, an expensive read that uses ScanView, when it has its turn among the other searches. fn must check its
// context regularly. Reads are expected to cost the same if they have the same name and run similar queries.
func (n *Node) Scan(
	ctx context.Context, name string, r Read, fn func(context.Context) error, queries ...*vector.Query,
) error {
	turn, _, err := n.beginSearch(ctx, vectorSearchKind(name, queries...), r)
	if err != nil {
		return err
	}
	defer turn.End()
	if err := fn(turn); err != nil {
		return n.searchFault(explainEnd(turn, err))
	}
	return nil
}

// WritesWait reports whether expensive writes of keys, documents or vectors are waiting for their admission.
func (n *Node) WritesWait() bool { return n.gates.writes.Stats().Waiting > 0 }
