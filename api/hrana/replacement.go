package hrana

import (
	"context"
	"maps"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// isReplaced reports whether another table is ready to take the place of the one that drop names. That table must be
// younger, and must have received its rows. No table is ready while the target of a failed copy is empty: a pipeline
// continues after an error, and the nodes refuse some copies that SQLite runs.
func (s *stream) isReplaced(ctx context.Context, drop *statement, now *schema) (bool, error) {
	r, table := s.memory.current, drop.drops[0]
	original := now.index(table)
	if original < 0 {
		return false, nil
	}
	var filled []string
	for _, target := range r.Copies[table] {
		if i := now.index(target); i > original {
			filled = append(filled, hasRows(now.names[i]))
		}
	}
	if filled == nil {
		return false, nil
	}
	ready := "(NOT " + hasRows(now.names[original]) + " OR " + strings.Join(filled, " OR ") + ")"
	if target, failed := r.FailedCopies[table]; failed && now.tables.has(target) {
		ready += " AND " + hasRows(now.names[now.index(target)])
	}
	value, err := s.db.value(ctx, "", "SELECT "+ready)
	return value.Int == 1, err
}

// hasRows returns an expression that is true unless the named table is empty.
func hasRows(table string) string {
	return `EXISTS (SELECT 1 FROM main."` + strings.ReplaceAll(table, `"`, `""`) + `")`
}

// isCopy reports whether c fills a table from a query.
func isCopy(c syntax.Change) bool {
	return c.Sources != nil && (c.Op == syntax.OpInsert || c.Op == syntax.OpCreate && c.Type == "table")
}

// noteWrites adds the copies and drops among statements that have succeeded to the reminder. If it fails, the reminder
// stays unused, and the drop of a parent that has been copied is refused.
func (s *stream) noteWrites(ctx context.Context, group []*statement) {
	var steps []syntax.Change
	for _, st := range group {
		if c := syntax.ParseChange(string(st.SQL)); st.drops != nil || isCopy(c) {
			steps = append(steps, c)
		}
	}
	if steps == nil || !s.memory.exists(ctx, &s.db) || s.memory.load(ctx, &s.db) != nil || s.memory.current == nil {
		return
	}
	if now, err := s.db.schema(ctx, s.Tx.ID); s.noteOutcome(err) == nil {
		s.memory.current = s.memory.current.after(steps, now)
	}
}

// after returns the reminder that follows from r and some copies and drops, which have led to the schema now.
func (r *reminder) after(steps []syntax.Change, now *schema) *reminder {
	next := *r
	next.Copies = maps.Collect(maps.All(r.Copies))
	for _, c := range steps {
		if c.Op == syntax.OpDrop {
			next.noteDrop(hashName(c.Target.Object), now)
		} else {
			next.noteCopy(c)
		}
	}
	maps.DeleteFunc(next.Copies, func(source uint32, targets tableSet) bool {
		return !now.tables.has(source) || !targets.overlaps(now.tables)
	})
	if len(next.Copies) > 0 {
		next.Owner = 0
	}
	return &next
}

func (r *reminder) noteCopy(c syntax.Change) {
	target := hashName(c.Target.Object)
	for _, name := range c.Sources {
		if source := hashName(name.Object); r.mayReplace(source, target) {
			r.Copies[source] = r.Copies[source].with(target)
		}
	}
}

func (r *reminder) noteDrop(table uint32, now *schema) {
	if r.Copies[table] == nil {
		r.Tables = r.Tables.without(tableSet{table})
	}
	delete(r.Copies, table)
	r.Used = r.Used || now.parents.has(table)
	r.Owner = 0
}

// mayReplace reports whether a copy can be part of a rebuild. The target or, after a rename, the source then has a name
// that was unused at the pragma.
func (r *reminder) mayReplace(source, target uint32) bool {
	return source != target && (!r.Tables.has(source) || !r.Tables.has(target))
}

// noteFailedWrite adds st to the reminder if it should have copied the rows of a parent. It continues even if ctx has
// ended, because that may be why st has failed.
func (s *stream) noteFailedWrite(ctx context.Context, st *statement) {
	c := syntax.ParseChange(string(st.SQL))
	if c.Op != syntax.OpInsert || c.Sources == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxReminderWait)
	defer cancel()
	if s.memory.load(ctx, &s.db) != nil || s.memory.current == nil {
		return
	}
	now, err := s.db.schema(ctx, "")
	if err != nil {
		return
	}
	next := *s.memory.current
	next.FailedCopies = maps.Collect(maps.All(next.FailedCopies))
	target := hashName(c.Target.Object)
	for _, name := range c.Sources {
		source := hashName(name.Object)
		if now.parents.has(source) && next.mayReplace(source, target) {
			next.FailedCopies[source] = target
		}
	}
	s.memory.current = &next
}
