package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// A Gate derives the scope of a read of documents from SQL queries, which see the database at the offset of that read.
// See docs/decisions/0076-gates.md.
type Gate interface {
	// Name is equal for gates that are expected to cost the same.
	Name() string
	// Scope returns the documents that the reader may see, or an error that refuses the read. It may be called several
	// times for one read, and must not keep query.
	Scope(query func(*SQLCall) (record.SQLResult, error)) (*filter.Scope, error)
}

// scopedView is like view, and returns the scope that r has at the offset of the view. Unless it succeeds, the caller must
// discard whatever fn has taken from the view. If r has a gate, ctx must be the turn of a scan.
func (n *Node) scopedView(ctx context.Context, r Read, fn func(*fsm.View)) (*filter.Scope, error) {
	if r.Gate == nil {
		return r.Scope, n.view(ctx, fn)
	}
	s := n.SQL
	s.queries().YieldAdmittedQuery(ctx)
	reader, offset, err := s.readerBeside(ctx, fn)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	scope, err := r.Gate.Scope(func(c *SQLCall) (res record.SQLResult, err error) {
		found, err := reader.Query(ctx, &sqlite.Query{SQLStatement: c.lookup()})
		q, err := c.query(&found, err)
		if err == nil {
			res, err = reader.Query(ctx, &sqlite.Query{SQLStatement: q})
		}
		switch {
		case err == nil:
			return res, nil
		case visitorTimeIsUp(ctx):
			return res, errVisitorTime
		}
		return res, s.fault(ctx, err)
	})
	if err != nil {
		return nil, scanFault(err).At(offset)
	}
	return scope, nil
}

// LookUp is like ReadView, and returns the scope that r has at the offset of the view. Unless it succeeds, the caller must
// discard whatever fn has taken from the view. If r has a gate, LookUp is a scan.
func (n *Node) LookUp(ctx context.Context, r Read, fn func(v *fsm.View, now int64)) (*filter.Scope, error) {
	if r.Gate == nil {
		return r.Scope, n.ReadView(ctx, r, fn)
	}
	turn, clock, err := n.beginSearch(ctx, readKind("look up", ""), r)
	if err != nil {
		return nil, err
	}
	defer turn.End()
	return n.scopedView(turn, r, func(v *fsm.View) { fn(v, clock.now(v)) })
}
