package hrana

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// isReplaced reports whether another table is ready to take the place of the one that drop names. A table that is still
// empty after a failed copy is not: a pipeline continues after an error, and the nodes refuse some copies that SQLite runs.
func (s *stream) isReplaced(ctx context.Context, drop *statement, now *schema) (bool, error) {
	if !now.hasCreated(s.memory.current, drop.drops) {
		return false, nil
	}
	target, failed := s.memory.current.FailedCopies[drop.drops[0]]
	i := slices.IndexFunc(now.names, func(name string) bool { return hashName(name) == target })
	if !failed || i < 0 {
		return true, nil
	}
	quoted := `"` + strings.ReplaceAll(now.names[i], `"`, `""`) + `"`
	hasRows, err := s.db.value(ctx, "", "SELECT EXISTS (SELECT 1 FROM main."+quoted+")")
	return hasRows.Int == 1, err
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
		bothAreOld := next.Tables.has(source) && next.Tables.has(target)
		if now.parents.has(source) && !bothAreOld {
			next.FailedCopies[source] = target
		}
	}
	s.memory.current = &next
}
