package node

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Guard collects the rules that restrict a write; see record.Guarded.
type Guard struct{ rules []record.Rule }

type guardKey struct{}

// WithGuard returns a context for one write, on any model. Rules that are added to the Guard
// before the write apply to it.
func WithGuard(ctx context.Context) (context.Context, *Guard) {
	g := &Guard{}
	return context.WithValue(ctx, guardKey{}, g), g
}

// Add adds all rules of one collection, unless the Guard has them.
func (g *Guard) Add(rules []record.Rule) {
	if !slices.ContainsFunc(g.rules, func(r record.Rule) bool { return r.Model == rules[0].Model && r.Collection == rules[0].Collection }) {
		g.rules = append(g.rules, rules...)
	}
}

// guarded returns rec with the rules in ctx, if there are any.
func guarded(ctx context.Context, rec []byte) []byte {
	if g, _ := ctx.Value(guardKey{}).(*Guard); g != nil && g.rules != nil {
		return (&record.Guarded{Record: rec, Rules: g.rules}).Append(nil)
	}
	return rec
}
