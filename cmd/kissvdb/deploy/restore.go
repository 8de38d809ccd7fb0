package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// Some migrations expect a rebuild to empty the child tables, and insert their rows again. Protecting such a drop would
// duplicate the rows. If a file writes to all children after a drop, the drop therefore runs as written, on trial. If a
// row does not come back, the deployment starts over, and protects that drop.

// errStartOver asks for a new transaction after a failed trial.
var errStartOver = errors.New("the migration does not restore the rows that its DROP TABLE deletes")

// trials holds the state of the trials, over all transactions of a deployment.
type trials struct {
	failed map[int]bool // the indexes of the drops that must be protected
	open   []*step      // the drops on trial, once for each child that has not come back yet
	// kept maps the steps that insert into a child table to the protected drop that has left the rows in that table.
	kept map[position]*step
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
	if !ok || t.kept[located.at] == nil || !strings.Contains(err.Error(), "UNIQUE") {
		return err
	}
	return fmt.Errorf("%w: the rebuild in line %d has kept the rows of this table, so do not insert them again",
		err, t.kept[located.at].at.line)
}

// A refill is a child, together with the steps after the drop that may bring its rows back.
type refill struct {
	child
	writes []*step
	// fromBackup is the last of the writes that reads a copy of the child, and backup is the step that has made this copy.
	fromBackup, backup *step
}

func findRefill(drop *step, c child) refill {
	f := refill{child: c}
	for _, s := range drop.rest() {
		if s.table != c.table || s.Op != syntax.OpInsert && (c.cascades || s.Op != syntax.OpUpdate) {
			continue
		}
		f.writes = append(f.writes, s)
		for _, source := range s.reads {
			i := slices.IndexFunc(source.fills, func(fill *step) bool {
				return fill.index < drop.index && slices.Contains(fill.reads, c.table)
			})
			if i >= 0 && source != c.table && source.replaces == nil {
				f.fromBackup, f.backup = s, source.fills[i]
			}
		}
	}
	return f
}

// dropForRebuild drops a table that a copy replaces.
func (g *migrator) dropForRebuild(ctx context.Context, drop *step, children []child) error {
	var refills []refill
	for _, c := range children {
		if !c.table.isDroppedBy(drop.in) || drop.isFollowedByCopyOf(c.table) {
			refills = append(refills, findRefill(drop, c))
		}
	}
	deletes := slices.ContainsFunc(refills, func(f refill) bool { return f.cascades })
	neglects := slices.ContainsFunc(refills, func(f refill) bool { return f.writes == nil })
	if !deletes || neglects || g.trials.failed[drop.index] {
		if err := g.expectKept(ctx, drop, refills); err != nil {
			return err
		}
		return g.dropProtected(ctx, drop)
	}
	for _, f := range refills {
		if err := g.expectRestored(ctx, drop, f); err != nil {
			return err
		}
	}
	return g.run(ctx, drop)
}

// expectRestored makes the trial of drop fail unless the rows of a child come back. Rows that the file has saved itself
// are only counted, because it may give them other keys.
func (g *migrator) expectRestored(ctx context.Context, drop *step, f refill) error {
	g.trials.open = append(g.trials.open, drop)
	before, err := count(ctx, g.tx, f.rowsAfter(drop))
	if err != nil {
		return err
	}
	const tooFew = "SELECT 1 WHERE (SELECT count(*) FROM (%s)) < %d"
	var last *step
	var missing string // a query that has a result if rows are missing
	if f.backup != nil && f.backup.in == drop.in {
		last = f.fromBackup
		missing = fmt.Sprintf(tooFew, f.rowsAfter(last), before)
	} else {
		saved := fmt.Sprintf("temp.kissvdb_saved_%d_%d", drop.index, len(g.trials.open))
		if _, err := g.tx.Exec(ctx, "CREATE TABLE "+saved+" AS "+f.rowsAfter(drop)); err != nil {
			return err
		}
		last = f.writes[len(f.writes)-1]
		missing = fmt.Sprintf(tooFew+" OR EXISTS (SELECT * FROM %s EXCEPT %[1]s)", f.rowsAfter(last), before, saved)
	}
	for _, s := range f.writes {
		s.restores = true
	}
	g.after(last, func(ctx context.Context) error {
		found, err := count(ctx, g.tx, missing)
		if err != nil {
			return err
		}
		if found > 0 {
			return g.trials.fail(drop)
		}
		i := slices.Index(g.trials.open, drop)
		g.trials.open = slices.Delete(g.trials.open, i, i+1)
		return nil
	})
	return nil
}

// expectKept guards a protected drop against a file that restores only some of the children. Such a file can duplicate
// their rows, or replace them and so empty the tables below.
func (g *migrator) expectKept(ctx context.Context, drop *step, refills []refill) error {
	var last *step
	for _, f := range refills {
		for _, s := range f.writes {
			g.trials.kept[s.at] = drop
		}
		if f.cascades && f.fromBackup != nil && (last == nil || f.fromBackup.index > last.index) {
			last = f.fromBackup
		}
	}
	for _, f := range refills {
		if last == nil || !f.table.existsAfter(last.index) {
			continue
		}
		before, err := count(ctx, g.tx, f.rowsAfter(drop))
		if err != nil {
			return err
		}
		g.after(last, func(ctx context.Context) error {
			after, err := count(ctx, g.tx, f.rowsAfter(last))
			if err != nil || after == before || after > before && f.fromBackup == nil {
				return err
			}
			finding := last.at.errorf("the file restores rows that the rebuild in line %d has kept, which leaves %s with %s instead of %d",
				drop.at.line, f.name(last), results.Count(after, "row"), before)
			return g.review.object(drop.in.file, finding, "remove the statements that restore them")
		})
	}
	return nil
}
