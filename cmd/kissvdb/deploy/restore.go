package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// Some migrations expect a rebuild to empty the child tables, and insert their rows again. Protecting such a drop would
// duplicate the rows. If a file writes to all children after a drop, the drop therefore runs as written, on trial. If a
// row does not come back, the deployment starts over, and protects that drop.

// savedPrefix begins the names of the temporary tables that hold the values of children until they are compared.
const savedPrefix = "kissvdb_saved_"

// errStartOver asks for a new transaction after a failed trial.
var errStartOver = errors.New("the migration does not restore the rows that its DROP TABLE deletes")

// trials holds the state of the trials, over all transactions of a deployment.
type trials struct {
	failed map[int]bool // the indexes of the drops that must be protected
	open   []*step      // the drops on trial, once for each child that has not come back yet
	// hints explains a conflict in a step that inserts into a child whose rows a protected drop has kept.
	hints map[position]string
	saved int // the number of temporary tables so far
}

// fail ends the transaction because of the trial of drop.
func (t *trials) fail(drop *step) error {
	t.failed[drop.index] = true
	t.open = nil
	return errStartOver
}

// explain returns what an error of a migration means for the deployment. A refusal during a trial may be due to the
// missing rows, and a conflict after a protected drop to the rows that are still there.
func (t *trials) explain(err error) error {
	if !isRefusal(err) {
		return err
	}
	if len(t.open) > 0 {
		return t.fail(t.open[len(t.open)-1])
	}
	located, ok := errors.AsType[*positionError](err)
	if !ok || t.hints[located.at] == "" || !sqltext.IsDuplicate(err) {
		return err
	}
	return fmt.Errorf("%w: %s", err, t.hints[located.at])
}

// dropForRebuild drops a table that a copy replaces.
func (g *migrator) dropForRebuild(ctx context.Context, drop *step, children []child) error {
	children = slices.DeleteFunc(children, func(c child) bool {
		return c.table.isDroppedBy(drop.in) && !drop.isFollowedByCopyOf(c.table)
	})
	refills, err := g.findRefills(ctx, drop, children, drop.index)
	if err != nil {
		return err
	}
	restorable, err := g.couldRestoreAll(ctx, drop, refills)
	if err != nil {
		return err
	}
	backedUp := restorable && !slices.ContainsFunc(refills, func(f refill) bool { return !f.isBackedUp() })
	switch {
	case !restorable:
	case !g.trials.failed[drop.index]:
		for _, f := range refills {
			if err := g.expectRestored(ctx, drop, f); err != nil {
				return err
			}
		}
		return g.run(ctx, drop)
	case backedUp && g.review.allows(drop.in.file): // The user confirms that the backups have all rows that should stay.
		return g.run(ctx, drop)
	default:
		g.review.warn(drop.at.errorf("the rows that refer to %s stay, because the later statements would not restore them all",
			drop.Target.Object))
	}
	if err := g.expectKept(ctx, guard{drop: drop, now: drop.index, allowable: backedUp}, refills); err != nil {
		return err
	}
	return g.dropProtected(ctx, drop)
}

// couldRestoreAll reports whether drop would delete rows, and later steps could restore all children.
func (g *migrator) couldRestoreAll(ctx context.Context, drop *step, refills []refill) (bool, error) {
	deletes := slices.ContainsFunc(refills, func(f refill) bool { return f.cascades })
	neglects := slices.ContainsFunc(refills, func(f refill) bool { return f.writes == nil })
	if !deletes || neglects {
		return false, nil
	}
	for _, f := range refills {
		referring, err := count(ctx, g.tx, f.referringRows(drop.index))
		if err != nil || !f.couldRestore(referring) {
			return false, err
		}
	}
	return true, nil
}

// expectRestored makes the trial of drop fail unless a child gets as many rows back, with the same values.
func (g *migrator) expectRestored(ctx context.Context, drop *step, f refill) error {
	g.trials.open = append(g.trials.open, drop)
	original := f.rowsAtStake(drop.index)
	rows, err := count(ctx, g.tx, original)
	if err != nil {
		return err
	}
	later, _ := f.after(f.last()) // The child exists, because that step writes to it.
	restored := later.rowsAtStake(f.last().index)
	missing := fmt.Sprintf("SELECT 1 WHERE (SELECT count(*) FROM (%s)) < %d", restored, rows)
	compared := f.all
	if f.hasFreshBackup(g.pending) {
		compared = f.unconverted(g.pending, drop.index)
	}
	if len(compared) > 0 {
		lost, err := g.saveValues(ctx, compared, original, restored)
		if err != nil {
			return err
		}
		missing += " OR EXISTS (" + lost + ")"
	}
	for _, s := range f.writes {
		s.restores = true
	}
	g.after(f.last(), func(ctx context.Context) error {
		found, err := count(ctx, g.tx, missing)
		if found > 0 || isRefusal(err) { // The query is refused if a compared column is gone.
			return g.trials.fail(drop)
		}
		i := slices.Index(g.trials.open, drop)
		g.trials.open = slices.Delete(g.trials.open, i, i+1)
		return err
	})
	return nil
}

// A guard watches the steps that restore children although a rebuild has kept their rows, or may have kept them.
type guard struct {
	drop      *step
	now       int  // the index of the current step
	allowable bool // true if --allow would run the drop as written
	// late is true if the drop has run in an earlier deployment. Version 0.8.0 protected no drop, and the history does not
	// say which version has run a file, so the rows may be there or not.
	late bool
}

// cause says why the rows need not be restored.
func (k guard) cause() string {
	rebuild := fmt.Sprintf("the rebuild in %s:%d", k.drop.in.file.name, k.drop.at.line)
	if k.late {
		return rebuild + " ran in an earlier deployment, and may have kept the rows"
	}
	return rebuild + " has kept the rows"
}

func (k guard) remedy() string {
	if k.late {
		return "insert only the missing rows with their primary keys"
	}
	if k.allowable {
		return "do not insert them again, or keep only the restored rows with --allow " + k.drop.in.file.name
	}
	return "do not insert them again"
}

// hint explains a conflict in a step that restores a child.
func (k guard) hint(s *step) string {
	hint := k.cause() + " of this table: " + k.remedy()
	if k.late {
		hint += ", or with new keys and --allow " + s.in.file.name + " if newer rows have taken those keys"
	}
	return hint
}

// refuse objects to the effect of the steps up to last.
func (k guard) refuse(r *review, last *step, effect string) error {
	finding := last.at.errorf("%s; restoring them %s", k.cause(), effect)
	if k.allowable {
		return fmt.Errorf("%w: %s", finding, k.remedy())
	}
	if k.late {
		return r.refuse(last.in.file, finding, k.remedy())
	}
	return r.refuse(k.drop.in.file, finding, k.remedy())
}

// expectKept guards a protected drop against steps that restore children nevertheless. They can duplicate the rows, or
// replace them and so lose values and empty the tables below.
func (g *migrator) expectKept(ctx context.Context, k guard, refills []refill) error {
	var last *step
	for _, f := range refills {
		for _, s := range f.writes {
			g.trials.hints[s.at] = k.hint(s)
		}
		if f.cascades && f.route != nil && (last == nil || f.last().index > last.index) {
			last = f.last()
		}
		if err := g.expectSameValues(ctx, k, f); err != nil {
			return err
		}
	}
	if last == nil {
		return nil
	}
	for _, f := range refills {
		if err := g.expectSameCount(ctx, k, f, last); err != nil {
			return err
		}
	}
	return nil
}

// expectSameValues refuses steps that replace the rows of a child by restored rows that lack some of their values.
func (g *migrator) expectSameValues(ctx context.Context, k guard, f refill) error {
	if f.route == nil || !slices.ContainsFunc(f.writes, (*step).replaces) {
		return nil
	}
	columns, last := f.unconverted(g.pending, k.now), f.last()
	if len(columns) == 0 {
		return nil
	}
	later, _ := f.after(last)
	lost, err := g.saveValues(ctx, columns, f.rowsAtStake(k.now), later.rowsAtStake(last.index))
	if err != nil {
		return err
	}
	g.after(last, func(ctx context.Context) error {
		found, err := count(ctx, g.tx, lost)
		if found == 0 && !isRefusal(err) { // The query is refused if a compared column is gone.
			return err
		}
		names := strings.ReplaceAll(quoteColumns(columns), `"`, "")
		return k.refuse(g.review, last, fmt.Sprintf("loses values of %s (%s)", later.name(last.index), names))
	})
	return nil
}

// expectSameCount refuses the steps up to last if they delete rows of a child, or add rows that may be duplicates.
func (g *migrator) expectSameCount(ctx context.Context, k guard, f refill, last *step) error {
	later, exists := f.after(last)
	if !exists {
		return nil
	}
	before, err := count(ctx, g.tx, f.rowsAtStake(k.now))
	if err != nil {
		return err
	}
	isSuspect, err := g.suspectCondition(ctx, k, f)
	if err != nil {
		return err
	}
	countSuspects := func(ctx context.Context, rows string) (int64, error) {
		return count(ctx, g.tx, fmt.Sprintf("SELECT 1 FROM (%s) WHERE %s", rows, isSuspect))
	}
	suspects, err := countSuspects(ctx, f.rowsAtStake(k.now))
	if err != nil {
		return err
	}
	g.after(last, func(ctx context.Context) error {
		rows := later.rowsAtStake(last.index)
		after, err := count(ctx, g.tx, rows)
		if err != nil || after == before {
			return err
		}
		if after > before { // The query for suspects is refused if a column of the key is gone.
			if n, err := countSuspects(ctx, rows); n <= suspects && !isRefusal(err) {
				return err
			}
		}
		effect := fmt.Sprintf("leaves %s with %s instead of %d", later.name(last.index), results.Count(after, "row"), before)
		return k.refuse(g.review, last, effect)
	})
	return nil
}

// suspectCondition returns an SQL condition for the rows that may be duplicates if the writes of f add them. A row that
// has a primary key of the backup is no duplicate, because its original would have caused a conflict. Without a key,
// nothing tells a deleted row from a row that has been updated since the backup.
func (g *migrator) suspectCondition(ctx context.Context, k guard, f refill) (string, error) {
	const none, all = "0", "1"
	inserts := slices.ContainsFunc(f.writes, func(s *step) bool { return s.Op == sqlchange.OpInsert })
	if f.route == nil || k.late && !inserts {
		return none, nil
	}
	backup, key := f.route[0].table, f.key()
	if !k.late || !f.insertsByKey() || !backup.existsAfter(k.now) {
		return all, nil
	}
	if slices.ContainsFunc(key, func(c column) bool { return backup.mayConvert(c.Name, k.now) }) {
		return all, nil
	}
	name := backup.nameAfter(k.now).Object
	columns, err := readColumns(ctx, g.tx, name)
	if err != nil || slices.ContainsFunc(key, func(c column) bool { return !hasColumn(columns, c.Name) }) {
		return all, err
	}
	// The migration may change or drop the backup before all children are restored.
	saved, err := g.saveColumns(ctx, key, "SELECT * FROM "+quoteTable(name))
	return fmt.Sprintf("((%s) IN %s) IS NOT 1", quoteColumns(key), saved), err
}

// expectKeptEarlier is expectKept for a rebuild that has run, whose children a pending file may restore.
func (g *migrator) expectKeptEarlier(ctx context.Context, r *rebuild) error {
	drop, now := r.old.dropped, g.lineage.applied
	if drop == nil || drop.index > now || !drop.enforced || !r.new.existsAfter(now) {
		return nil
	}
	children, err := g.children(ctx, r.new, now)
	if err != nil {
		return err
	}
	refills, err := g.findRefills(ctx, drop, children, now)
	if err != nil {
		return err
	}
	return g.expectKept(ctx, guard{drop: drop, now: now, late: true}, refills)
}
