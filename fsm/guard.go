package fsm

import (
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// newGuard parses the rules of a request that has a format.
func newGuard(rules []record.Rule, format uint64) (*guard, error) {
	g := &guard{rules: map[record.Ref][]rule{}, strict: format >= record.FormatStrictRules}
	for _, r := range rules {
		where, err := filter.ParseOptional(r.Where)
		if err != nil {
			return nil, fmt.Errorf("filter of a rule: %w", err)
		}
		collection := record.Ref{Model: r.Model, Collection: r.Collection}
		g.rules[collection] = append(g.rules[collection], rule{r.Allow, where})
	}
	return g, nil
}

// guard implements record.Guard.
type guard struct {
	rules  map[record.Ref][]rule // of each collection, under a record.Ref without an id
	strict bool                  // see record.FormatStrictRules

	// verdicts has the costly matches of stored items, which each operation of a record may name again.
	verdicts map[match]bool
}

// match is a comparison of a version of an item with the filter of a rule.
type match struct {
	where       *filter.Filter
	id, version string
}

// costlyWork is the work from which the result of a match is kept, in the units of filter.MaxWork.
const costlyWork = 100_000

type rule struct {
	allow record.Verbs
	where *filter.Filter
}

// of returns the rules of an item's collection; nil = it is not restricted.
func (g *guard) of(item record.Ref) []rule {
	item.ID = ""
	return g.rules[item]
}

// Allows implements record.Guard.
func (g *guard) Allows(item record.Ref, verb record.Verbs, versions ...string) bool {
	rules := g.of(item)
	return rules == nil || slices.ContainsFunc(rules, func(r rule) bool {
		if r.allow&verb == 0 {
			return false
		}
		written := versions
		if verb != record.Create {
			if !g.matchesStored(match{r.where, item.ID, versions[0]}) {
				return false
			}
			written = versions[1:]
		}
		return !slices.ContainsFunc(written, func(v string) bool { return !r.where.Match(item.ID, v) })
	})
}

// matchesStored returns the result of a match whose version is in the store.
func (g *guard) matchesStored(m match) bool {
	if m.where.Work(len(m.version)) < costlyWork {
		return m.where.Match(m.id, m.version)
	}
	matches, known := g.verdicts[m]
	if !known {
		if g.verdicts == nil {
			g.verdicts = map[match]bool{}
		}
		matches = m.where.Match(m.id, m.version)
		g.verdicts[m] = matches
	}
	return matches
}

// AmbiguousPath implements record.Guard.
func (g *guard) AmbiguousPath(item record.Ref, version string) (path string, ok bool) {
	if !g.strict {
		return "", false
	}
	for _, r := range g.of(item) {
		if path, ok := r.where.AmbiguousPath(version); ok {
			return path, true
		}
	}
	return "", false
}

// Conceals implements record.Guard.
func (g *guard) Conceals(item record.Ref, version string) bool {
	createsAnyID := func(r rule) bool { return r.allow&record.Create != 0 && !r.where.HasID() }
	return g.strict && !slices.ContainsFunc(g.of(item), createsAnyID) && !g.Allows(item, record.Read, version)
}
