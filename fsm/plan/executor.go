package plan

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// These constants limit the work that apply may spend on searching, in the units of filter.MaxWork.
// Changing them changes the results of existing log entries.
const (
	unplannedWork = 8_000_000  // the budget of a request without a plan
	plannedWork   = 24_000_000 // the budget of a request with a plan
	entryWork     = 32_000_000 // the budget that all requests of an entry share
	leastWork     = 100_000    // the minimum budget of a request, even when entryWork is used up

	// Each write of a transaction increases the budget of its later operations by these amounts.
	workPerWrite       = 2000
	workPerWrittenByte = 4

	// workPerChange is the cost of reading one change from the journal or from the current entry.
	workPerChange = 100
)

// needsPlan is the error message for a request that lacks an up-to-date record.Plan. NeedsPlan recognizes
// the error by this text, so the text must not change.
const needsPlan = "the items that the filter searches change too fast: try again"

// NeedsPlan reports whether apply has refused a request because its matches have to be computed in advance
// (see record.Plan), or because the precomputed matches are out of date.
func NeedsPlan(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Code == fault.Overloaded && f.Message == needsPlan
}

// These errors abort a search that runs within apply.
var (
	errBudget = errors.New("the work exceeds the budget")
	errStale  = errors.New("the plan is outdated")
)

// budget implements meter for searches that run within apply.
type budget struct {
	limit, spent int64
	examined     uint64 // the number of items compared with a filter
}

func (b *budget) match(f *filter.Filter, id, value string) (bool, error) {
	b.examined++
	ok, work := f.MatchWithin(id, value, b.limit-b.spent)
	return ok, b.spend(work)
}

func (b *budget) spend(work int64) error {
	if b.spent += work; b.spent > b.limit {
		// Cap the spent work at the limit. The excess depends on the order in which the items were visited,
		// which can differ between nodes.
		b.spent = b.limit
		return errBudget
	}
	return nil
}

// Executor applies updates and deletes by filter. Only the applying goroutine uses it.
type Executor struct {
	journal journal
	buffer  []byte
	spent   int64 // the work done by earlier requests of the current entry

	// The fields below describe the current request.
	budget  budget
	plan    *record.Plan // nil if the request has no plan
	step    int          // the index of the current operation
	events  int          // the number of events in the entry before the current operation
	changed changes      // the items that may differ from what the plan assumed; nil if unknown
	// contended is true if other requests have interfered with this request. Either they have left it
	// less than its full work budget, or they have written to a collection after this request's matches
	// in that collection were precomputed.
	contended bool
}

// Begin prepares x for the next request. c.Format must already be set. An error is fatal.
func (x *Executor) Begin(c *record.Change, encodedPlan []byte) (err error) {
	x.spent += x.budget.spent
	x.plan, x.step, x.events, x.changed = nil, 0, len(c.Events), nil
	if c.Format < record.FormatPlans {
		x.budget = budget{limit: math.MaxInt64}
		return nil
	}
	allowed := int64(unplannedWork)
	if len(encodedPlan) > 0 {
		if x.plan, err = record.DecodePlan(encodedPlan); err != nil {
			return err
		}
		allowed = plannedWork
	}
	x.budget = budget{limit: min(allowed, max(entryWork-x.spent, leastWork))}
	x.contended = x.budget.limit < allowed
	if x.plan != nil && x.plan.Offset >= x.journal.from && x.plan.Time <= c.Time {
		x.collectChanges(c)
	}
	return nil
}

// collectChanges finds the items that other requests have written since the plan was made.
func (x *Executor) collectChanges(c *record.Change) {
	if x.budget.limit <= leastWork {
		// The request has only the minimum work budget, and reading the journal of recent writes
		// might cost more than that. Leave x.changed nil, which means that the changes are unknown.
		return
	}
	changed := changes{}
	for _, step := range x.plan.Steps {
		changed[step.Collection] = idSet{}
	}
	x.buffer = appendItems(x.buffer[:0], c.Events)
	read := x.journal.collect(changed, x.plan.Offset) + collectItems(changed, x.buffer)
	if x.budget.spend(workPerChange*int64(read)) != nil {
		return
	}
	x.changed = changed
	for _, ids := range changed {
		x.contended = x.contended || len(ids) > 0
	}
}

// Next advances to the next operation of a transaction. It is called after each successful operation.
func (x *Executor) Next(c *record.Change) {
	if c.Format < record.FormatPlans {
		return
	}
	events := c.Events[x.events:]
	for i := range events {
		x.budget.limit += workPerWrite + workPerWrittenByte*int64(len(events[i].Value)+len(events[i].Meta))
	}
	if x.changed != nil && x.step < len(x.plan.Steps)-1 {
		x.noteUnforeseen(&x.plan.Steps[x.step], events)
	}
	x.step, x.events = x.step+1, len(c.Events)
}

// noteUnforeseen compares the writes that the plan step has predicted with the operation's actual events.
// It adds an item to x.changed if the item was written unexpectedly, or if its predicted write did not
// happen.
func (x *Executor) noteUnforeseen(step *record.PlanStep, events []record.Event) {
	var written []string
	for i := range events {
		model, collection, id := itemOf(&events[i])
		if step.Writes > 0 {
			written = append(written, string(id))
		} else if len(id) > 0 {
			x.changed.add(model, collection, id)
		}
	}
	// Writing to an expired item emits two events, so remove duplicate ids.
	x.changed[step.Collection].addDifference(slices.Compact(written), step.IDs[:step.Writes])
}

// Commit adds the writes of an entry to the journal, after the entry's last request. format is the newest
// record format in the log so far.
func (x *Executor) Commit(c *record.Change, format uint64) {
	x.spent, x.budget, x.plan, x.changed = 0, budget{}, nil, nil
	// Keep the journal empty until the log reaches record.FormatPlans. All nodes must have the same
	// journal, and a node that restores the snapshot of an older release gets no journal.
	if format < record.FormatPlans {
		x.journal.from = c.Offset
		return
	}
	x.buffer = appendItems(x.buffer[:0], c.Events)
	x.journal.add(page{offset: c.Offset, time: c.Time, items: bytes.Clone(x.buffer)})
	if cap(x.buffer) > journalBytes/8 {
		x.buffer = nil
	}
}

// Apply stages op, an update or a delete by filter. An error means that a newer version wrote op, and is
// fatal.
func (x *Executor) Apply(c *record.Change, keys *state.Store, vectors *vector.Store, op []byte) (record.Result, error) {
	q, err := decodeQuery(op, c.Format, c.Time)
	if err != nil {
		return record.Result{}, fmt.Errorf("%v: %w", record.KindOf(op), err)
	}
	s := search{Query: q, meter: &x.budget}
	if q.Collection.Model == record.Vectors {
		s.items = vectors.Staged(q.Collection.Collection, c.Time)
	} else {
		s.items = keys.Documents(q.Collection.Collection, c.Time)
	}
	x.budget.examined = 0
	found, err := x.find(c, &s)
	c.Examined += x.budget.examined
	switch {
	case err != nil:
		return record.Result{Kind: record.KindOf(op), Offset: c.Offset, Fault: x.refusal(err)}, nil
	case q.Update != nil:
		return keys.Update(c, &q.update, q.Update, found.ids), nil
	case q.Collection.Model == record.Vectors:
		return vectors.DeleteMatching(c, &q.delete, found.ids), nil
	}
	return keys.DeleteMatching(c, &q.delete, found.ids), nil
}

// find returns as many matches as are needed to determine the result of the query in s.
func (x *Executor) find(c *record.Change, s *search) (found matches, err error) {
	switch id, _ := s.Filter.ID(); {
	case s.need == 0, s.update.Upsert && id == "":
		return matches{}, nil
	case s.update.Upsert:
		return matches{ids: []string{id}}, nil
	case x.plan != nil:
		return x.follow(s)
	}
	if s.Update != nil {
		span, indexed := s.Update.Span(), false
		if span.Order != nil {
			found, err = s.take(func(yield func(id, doc string) bool) {
				indexed = s.items.(*state.Documents).Span(&span, c.Format, yield)
			}, s.need)
		}
		if indexed || err != nil {
			return found, err
		}
	}
	if _, byID := s.Filter.ID(); !byID {
		if err := x.budget.spend(workPerChange * int64(len(c.Events))); err != nil {
			return matches{}, err
		}
	}
	return s.scan(s.need, nil)
}

// follow returns the precomputed matches of the current operation, corrected for the items that have
// changed since the plan was made.
func (x *Executor) follow(s *search) (matches, error) {
	if x.changed == nil || x.step >= len(x.plan.Steps) {
		return matches{}, errStale
	}
	step := &x.plan.Steps[x.step]
	found, err := s.revise(matches{step.IDs, step.Complete}, x.changed[step.Collection], s.need)
	if err == nil && !found.suffice(s.need) {
		err = errStale
	}
	return found, err
}

// refusal converts the error that has aborted a search to the fault with which the request is refused.
func (x *Executor) refusal(err error) *fault.Error {
	if errors.Is(err, errBudget) && x.plan != nil && !x.contended {
		return fault.New(fault.InvalidArgument, "the filters exceed the limit of %d million steps of work "+
			"on the items that earlier operations of the transaction write: split it", plannedWork/1_000_000)
	}
	return fault.New(fault.Overloaded, needsPlan)
}
