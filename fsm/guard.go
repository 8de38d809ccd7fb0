package fsm

import (
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// newGuard parses the access rules of a request. format is the request's record format.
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
	// rules holds the access rules of each collection. Its keys have an empty ID.
	rules map[record.Ref][]rule
	// strict enables AmbiguousPath and Conceals. It is true for requests of record.FormatStrictRules or
	// later.
	strict bool

	// verdicts caches the results of expensive filter matches against stored items, because several
	// operations of one record may refer to the same item.
	verdicts map[match]bool
}

// match identifies the evaluation of a rule's filter against one version of an item.
type match struct {
	where       *filter.Filter
	id, version string
}

// costlyWork is the minimum cost of a match whose result is cached, in the units of filter.MaxWork.
const costlyWork = 100_000

type rule struct {
	allow record.Verbs
	where *filter.Filter
}

// rulesFor returns the rules for the collection of item, or nil if that collection is unrestricted.
func (g *guard) rulesFor(item record.Ref) []rule {
	item.ID = ""
	return g.rules[item]
}

// Allows implements record.Guard.
func (g *guard) Allows(item record.Ref, verb record.Verbs, versions ...string) bool {
	rules := g.rulesFor(item)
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

// matchesStored evaluates m, which refers to the stored version of an item. It caches expensive results.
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
	for _, r := range g.rulesFor(item) {
		if path, ok := r.where.AmbiguousPath(version); ok {
			return path, true
		}
	}
	return "", false
}

// Conceals implements record.Guard.
func (g *guard) Conceals(item record.Ref, version string) bool {
	createsAnyID := func(r rule) bool { return r.allow&record.Create != 0 && !r.where.HasID() }
	return g.strict && !slices.ContainsFunc(g.rulesFor(item), createsAnyID) && !g.Allows(item, record.Read, version)
}
