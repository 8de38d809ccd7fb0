package fsm

import (
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// applyGuarded stages the record in a record.Guarded. The stores consult the guard.
func (f *FSM) applyGuarded(index uint64, rec []byte) (record.Result, error) {
	g, err := record.DecodeGuarded(rec)
	if err != nil {
		return record.Result{}, err
	}
	rules := guard{}
	for _, r := range g.Rules {
		where, err := filter.ParseOptional(r.Where)
		if err != nil {
			return record.Result{}, fmt.Errorf("filter of a rule: %w", err)
		}
		collection := record.Ref{Model: r.Model, Collection: r.Collection}
		rules[collection] = append(rules[collection], rule{r.Allow, where})
	}
	f.format = max(f.format, record.FormatOf(rec))
	f.change.Guard = rules
	defer func() { f.change.Guard = nil }()
	return f.applyRecord(index, g.Record)
}

// guard has the rules of each collection, under a record.Ref without an id.
type guard map[record.Ref][]rule

type rule struct {
	allow record.Verbs
	where *filter.Filter
}

// Allows implements record.Guard.
func (g guard) Allows(item record.Ref, verb record.Verbs, versions ...string) bool {
	rules, restricted := g[record.Ref{Model: item.Model, Collection: item.Collection}]
	return !restricted || slices.ContainsFunc(rules, func(r rule) bool {
		return r.allow&verb != 0 && !slices.ContainsFunc(versions, func(v string) bool { return !r.where.Match(item.ID, v) })
	})
}
