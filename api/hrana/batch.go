package hrana

import (
	"context"
	"errors"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// These constants limit a group of writes that is sent as one log record (see batchRun). maxGroup leaves
// room for one more statement, the pragma that turns foreign keys off.
const (
	maxGroup      = node.MaxStatements - 1
	maxGroupBytes = 1 << 20 // A group ends after the statement that reaches this size.
)

// batchRun holds the state of a batch while it runs.
//
// Each log record costs a round of replication, so consecutive writes are grouped into one record where
// possible. A write can join a group if its only condition is that the previous step has succeeded. A whole
// transaction of such writes, from BEGIN to COMMIT, can also be one group.
//
// If one statement of a group fails, the whole group has no effect, although the steps before that
// statement should have succeeded. The group is therefore split and retried until the failing step is the
// first of its group.
type batchRun struct {
	s       *stream
	steps   []step
	results []*result
	errs    []error
	// splitAt is the index of a step that has failed in the middle of a group of writes. When the writes
	// are retried, that step begins a new group.
	splitAt int
	// groupFrom is the index of the first step that may be grouped. Earlier steps run one at a time.
	groupFrom int
}

func (s *stream) batch(ctx context.Context, steps []step) *batchResult {
	b := &batchRun{s: s, steps: steps}
	res := &batchResult{Errors: make([]*failure, len(steps))}
	b.run(ctx, func(i int) bool {
		res.Errors[i] = s.report(b.errs[i])
		return true
	})
	res.Results = b.results
	return res
}

// sequence runs the statements of a script until one fails.
func (s *stream) sequence(ctx context.Context, t text) error {
	if err := s.exhausted(ctx); err != nil {
		return err
	}
	script, err := s.sql(t)
	if err != nil {
		return err
	}
	count := syntax.Count(script)
	if count > maxElements {
		return refuse("a sequence may have at most %d statements", maxElements)
	}
	// A body is charged several times its size, whereas a step exists only once.
	if err := s.expand(count * stepBytes / 4); err != nil {
		return err
	}
	statements, err := syntax.Split(script)
	if err != nil {
		return err
	}
	b := &batchRun{s: s, steps: make([]step, len(statements))}
	for i := range statements {
		b.steps[i].Stmt = &stmt{text: text{SQL: new(string(statements[i].SQL))}, WantRows: new(false)}
		if i > 0 {
			b.steps[i].Condition = &condition{Type: "ok", Step: new(uint32(i - 1))}
		}
	}
	b.run(ctx, func(i int) bool {
		err = b.errs[i]
		return false
	})
	return err
}

// run runs the steps of the batch. After each step that fails, it calls the callback with the step's index,
// and continues only if the callback returns true.
func (b *batchRun) run(ctx context.Context, failed func(step int) bool) {
	b.results, b.errs = make([]*result, len(b.steps)), make([]error, len(b.steps))
	for i := range b.steps {
		if b.results[i] != nil || !b.holds(ctx, b.steps[i].Condition) {
			continue
		}
		if b.errs[i] = b.step(ctx, i); b.errs[i] != nil && !failed(i) {
			return
		}
	}
}

func (b *batchRun) holds(ctx context.Context, c *condition) bool {
	if c == nil {
		return true
	}
	switch c.Type {
	case "ok":
		return b.results[*c.Step] != nil
	case "error":
		return b.errs[*c.Step] != nil
	case "not":
		return !b.holds(ctx, c.Cond)
	case "and":
		return !slices.ContainsFunc(c.Conds, func(inner condition) bool { return !b.holds(ctx, &inner) })
	case "or":
		return slices.ContainsFunc(c.Conds, func(inner condition) bool { return b.holds(ctx, &inner) })
	}
	return b.s.autocommit(ctx)
}

// step runs step i, together with any following steps that can be grouped with it.
func (b *batchRun) step(ctx context.Context, i int) error {
	st, err := b.s.admit(ctx, b.steps[i].Stmt)
	if err != nil {
		return err
	}
	switch {
	case st.Verb == syntax.VerbWrite:
		return b.writes(ctx, i, st)
	case st.Verb == syntax.VerbBegin && st.Mode != record.SQLReadOnly && b.s.Tx.ID == "":
		if done, err := b.transaction(ctx, i); done {
			return err
		}
		if b.s.db.ReadOnly == nil && b.writesBeforeEnd(ctx, i) {
			// Take the write lock at BEGIN, so that no other writer can invalidate the transaction's reads.
			st.Mode = record.SQLImmediate
		}
	}
	b.results[i], err = b.s.run(ctx, st)
	return err
}

// writesBeforeEnd reports whether the batch writes within the transaction that step i begins.
func (b *batchRun) writesBeforeEnd(ctx context.Context, i int) bool {
	for _, next := range b.steps[i+1:] {
		switch _, class, err := b.s.classify(ctx, next.Stmt.text); {
		case err != nil,
			class.Verb == syntax.VerbBegin, class.Verb == syntax.VerbCommit, class.Verb == syntax.VerbRollback:
			return false
		case class.Verb == syntax.VerbWrite:
			return true
		}
	}
	return false
}

// writes runs the write at step i, together with the following writes that can share its log record. The
// last argument is the prepared statement of step i.
func (b *batchRun) writes(ctx context.Context, i int, first *statement) error {
	for {
		group, _, err := b.gather(ctx, i, []*statement{first}, b.s.Tx.ID != "")
		if err != nil {
			return err
		}
		results, err := b.s.write(ctx, group...)
		if err == nil {
			copy(b.results[i:], results)
			return nil
		}
		f, refused := refusal(err)
		switch {
		case !refused || len(group) == 1 || f.HasOperation && f.Operation == 0:
			return err
		// Only a drop that runs alone may leave children without their parent until a later statement replaces it.
		case b.s.Tx.ID == "" && b.s.pragma.current != nil && f.SQLiteCode == violation && endsWithinRebuild(group):
			b.groupFrom = i + len(group)
		// Do not retry these writes in smaller groups. Outside a transaction, each group is committed
		// separately, and foreign keys are checked at each commit even with PRAGMA foreign_keys=OFF. A smaller
		// group could thus violate a foreign key that the whole group satisfies.
		case b.s.Tx.ID == "" && b.s.ForeignKeysOff:
			return err
		case b.s.Tx.ID != "" && b.s.db.ended(ctx, b.s.Tx.ID):
			return err
		case f.HasOperation:
			b.splitAt = i + f.Operation
		default:
			b.groupFrom = i + len(group)
		}
	}
}

// transaction tries to run a whole transaction, from the BEGIN at step i to its COMMIT, as a single log
// record.
func (b *batchRun) transaction(ctx context.Context, i int) (done bool, err error) {
	group, next, err := b.gather(ctx, i, []*statement{nil}, true)
	if err != nil {
		return true, err
	}
	if len(group) == 1 || b.s.Requests&defersKeys != 0 || next == nil || next.Verb != syntax.VerbCommit {
		return false, nil
	}
	results, err := b.s.write(ctx, group[1:]...)
	if f, refused := refusal(err); refused {
		if f.HasOperation && !b.s.ForeignKeysOff {
			b.splitAt = i + 1 + f.Operation
		}
		return false, nil
	}
	if err == nil {
		copy(b.results[i:], slices.Concat([]*result{{}}, results, []*result{{}}))
	}
	return true, err
}

// gather appends further steps to a group of statements that begins at step i. A step can join the group if it
// is a write, and if its only condition is that the previous step has succeeded. If gather stops at a step only
// because that step is not a write, such as a COMMIT, it returns the step's statement as its second result.
// It fails if the group finds no memory.
func (b *batchRun) gather(
	ctx context.Context, i int, group []*statement, inTx bool,
) (_ []*statement, next *statement, err error) {
	for size := 0; i >= b.groupFrom && len(group) < maxGroup && size < maxGroupBytes; {
		j := i + len(group)
		if j == len(b.steps) || j == b.splitAt || !b.steps[j].Condition.follows(j, inTx) {
			break
		}
		st, err := b.s.prepare(ctx, b.steps[j].Stmt)
		if err != nil || b.s.isHeld(st) {
			break
		}
		if st.Verb != syntax.VerbWrite {
			return group, st, nil
		}
		dropsRunAlone := b.s.pragma.current != nil && !b.s.keysAreOff() // See execProtected.
		if last := group[len(group)-1]; dropsRunAlone && last != nil && (last.drops != nil || st.drops != nil) {
			break
		}
		group = append(group, st)
		size += len(st.SQL)
		for p := range st.Params.All {
			size += len(p.Bytes) + 8
		}
		if err := b.s.expand(size); err != nil {
			return nil, nil, err
		}
	}
	return group, nil, nil //nolint:nilerr // a step that cannot be prepared reports its error when its turn comes
}

// follows reports whether c, the condition of step i, holds if and only if the previous step has succeeded.
// inTx says whether a transaction is open at that step.
func (c *condition) follows(i int, inTx bool) bool {
	switch {
	case c == nil:
		return false
	// Hrana 3 clients use the condition "the previous step has succeeded, and a transaction is open".
	// Within a transaction, only the first part matters.
	case c.Type == "and" && len(c.Conds) == 2 && inTx:
		second := &c.Conds[1]
		return c.Conds[0].follows(i, inTx) && second.Type == "not" && second.Cond.Type == "is_autocommit"
	}
	return c.Type == "ok" && int(*c.Step) == i-1
}

// refusal reports whether err means that the statements themselves were rejected and had no effect, as
// opposed to a timeout or a failure of the cluster.
func refusal(err error) (*fault.Error, bool) {
	f, ok := errors.AsType[*fault.Error](err)
	return f, ok && (f.Code == fault.SQLite || f.Code == fault.InvalidArgument || f.Code == fault.Forbidden)
}
