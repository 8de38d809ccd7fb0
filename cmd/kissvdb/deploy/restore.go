package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// Some migrations expect a rebuild to empty the child tables, and insert their rows again. Protecting such a drop would
// duplicate the rows. If a file writes to all children after a drop, the drop therefore runs as written, on trial. If a
// row does not come back, the deployment starts over, and protects that drop.

// savedPrefix begins the names of the temporary tables that hold the rows of children during a trial.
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
	if !ok || t.hints[located.at] == "" || !strings.Contains(err.Error(), "UNIQUE") {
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
	if err := g.expectKept(ctx, drop, drop.index, refills, backedUp); err != nil {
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
		compared = f.unconverted()
	}
	if len(compared) > 0 {
		var names []string
		for _, c := range compared {
			names = append(names, sqlite3.QuoteIdentifier(c.Name))
		}
		columns := strings.Join(names, ", ")
		g.trials.saved++
		saved := fmt.Sprintf("temp.%s%d", savedPrefix, g.trials.saved)
		save := fmt.Sprintf("CREATE TABLE %s AS SELECT %s FROM (%s)", saved, columns, original)
		if _, err := g.tx.Exec(ctx, save); err != nil {
			return err
		}
		missing += fmt.Sprintf(" OR EXISTS (SELECT * FROM %s EXCEPT SELECT %s FROM (%s))", saved, columns, restored)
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

// expectKept guards a protected drop against steps that restore children nevertheless. They can duplicate the rows, or
// replace them and so empty the tables below. now is the index of the current step, and allowable is true if --allow
// would run the drop as written.
func (g *migrator) expectKept(ctx context.Context, drop *step, now int, refills []refill, allowable bool) error {
	kept := fmt.Sprintf("the rebuild in %s:%d has kept the rows", drop.in.file.name, drop.at.line)
	remedy := "do not insert them again"
	if allowable {
		remedy += ", or keep only the restored rows with --allow " + drop.in.file.name
	}
	var last *step
	for _, f := range refills {
		for _, s := range f.writes {
			g.trials.hints[s.at] = kept + " of this table: " + remedy
		}
		if f.cascades && f.route != nil && (last == nil || f.last().index > last.index) {
			last = f.last()
		}
	}
	if last == nil {
		return nil
	}
	for _, f := range refills {
		later, exists := f.after(last)
		if !exists {
			continue
		}
		before, err := count(ctx, g.tx, f.rowsAtStake(now))
		if err != nil {
			return err
		}
		g.after(last, func(ctx context.Context) error {
			after, err := count(ctx, g.tx, later.rowsAtStake(last.index))
			if err != nil || after == before || after > before && f.route == nil {
				return err
			}
			finding := last.at.errorf("%s, so restoring them leaves %s with %s instead of %d",
				kept, later.name(last.index), results.Count(after, "row"), before)
			if allowable {
				return fmt.Errorf("%w: %s", finding, remedy)
			}
			return g.review.refuse(drop.in.file, finding, remedy)
		})
	}
	return nil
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
	return g.expectKept(ctx, drop, now, refills, false)
}
