package hrana

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/kissvdb/kissvdb/internal/sqlchange"
	"github.com/kissvdb/kissvdb/internal/sqltext"
	"github.com/kissvdb/kissvdb/node"
)

// isReplaced reports whether a younger table has received the rows of an existing table, and is ready to take its place.
func (s *stream) isReplaced(ctx context.Context, table uint32, now *schema) bool {
	r, original := s.pragma.current, now.index(table)
	ask := func(sql string) string {
		value, _ := s.db.value(ctx, "", sql) // After a failure, the drop is checked.
		return string(value.Bytes)
	}
	for _, target := range r.Copies[table] {
		if i := now.index(target); i > original && ask(sqltext.FilledQuery(now.names[original], now.names[i])) != "" {
			return true
		}
	}
	// A stored pragma has not seen a table being created before its pragma, so the rows must confirm a copy into such a
	// table.
	isCopied := r.Copies[table] != nil || s.Requests&hasCopied != 0
	last := now.names[len(now.names)-1]
	isCandidate := isCopied && r.Tables.has(table) && r.Tables.has(hashName(last)) && !now.parents.has(hashName(last))
	return isCandidate && ask(ask(fmt.Sprintf(comparison, sqltext.Quote(now.names[original]), sqltext.Quote(last)))) != ""
}

// comparison returns a query that has a row if the second table has all rows of the first. It returns no query if the
// second table lacks the primary key, or refers to a further table.
const comparison = `SELECT format('SELECT ''yes'' WHERE NOT EXISTS (SELECT * FROM %%Q EXCEPT SELECT %%s FROM %%Q AS c)',
		%[1]s, (SELECT group_concat(format('c."%%w"', name)) FROM pragma_table_xinfo(%[1]s)), %[2]s)
	WHERE (SELECT max(pk) FROM pragma_table_info(%[2]s)) >= (SELECT max(pk) FROM pragma_table_info(%[1]s)) AND NOT EXISTS (
		SELECT "table" COLLATE NOCASE FROM pragma_foreign_key_list(%[2]s) EXCEPT SELECT "table" FROM pragma_foreign_key_list(%[1]s))`

var renameWord = regexp.MustCompile(`(?i)rename\b`)

// meansCascade reports whether the request asks for the ON DELETE actions of a drop, whatever an earlier program has
// sent: it has turned foreign keys on and copied the table, but renames nothing, and its stream has never sent OFF.
func (s *stream) meansCascade(drop *statement) bool {
	return s.sentOn && !s.sentOff && s.id() == 0 && drop.drops.overlaps(s.copied) &&
		!slices.ContainsFunc(slices.AppendSeq([][]byte{s.body}, maps.Values(s.Stored)), renameWord.Match)
}

// noteWrites adds the copies, drops and renames among statements to the stored pragma, or only the copies if err is not
// nil. If it fails, the stored pragma stays as it is. It continues even if ctx has ended, because that may be the cause
// of err.
func (s *stream) noteWrites(ctx context.Context, group []*statement, err error) {
	var steps []sqlchange.Change
	for _, st := range group {
		c := sqlchange.Parse(string(st.SQL))
		isCopy := c.Sources != nil && (c.Op == sqlchange.OpInsert || c.Op == sqlchange.OpCreate && c.Type == "table")
		if isCopy || err == nil && (st.drops != nil || c.Op == sqlchange.OpRename) {
			steps = append(steps, c)
		}
		if isCopy && err == nil {
			s.Requests |= hasCopied
		}
	}
	if steps == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), node.DefaultSQLTimeout)
	defer cancel()
	if !s.pragma.exists(ctx, &s.db) || s.pragma.load(ctx, &s.db) != nil || s.pragma.current == nil {
		return
	}
	now, schemaErr := s.db.schema(ctx, s.Tx.ID)
	if schemaErr != nil {
		s.Tx.Failed = s.Tx.ID != ""
		return
	}
	r := s.pragma.edit()
	for _, c := range steps {
		target := hashName(c.Target.Object)
		switch {
		case c.Op == sqlchange.OpDrop:
			if r.Copies[target] == nil {
				r.Tables = r.Tables.without(tableSet{target})
			}
			delete(r.Copies, target)
			r.ProtectedDrop, r.OnlySender = r.ProtectedDrop || now.parents.has(target), 0
		case c.Op == sqlchange.OpRename && r.FailedCopies[target] != 0:
			r.FailedCopies[hashName(c.Operand)] = r.FailedCopies[target]
			delete(r.FailedCopies, target)
		}
		seen := tableSet{target}
		for _, name := range c.Sources {
			if source := hashName(name.Object); !seen.has(source) && (now.tables.has(source) || r.Tables.has(source)) {
				seen = seen.with(source)
				s.noteCopy(source, target, now, err)
			}
		}
	}
	if r.awaitsDrop(now) {
		r.OnlySender = 0
	}
}

// noteCopy records a copy if it can be part of a rebuild, and holds the source if the copy has failed with err.
func (s *stream) noteCopy(source, target uint32, now *schema, err error) {
	r := s.pragma.current
	s.copied = s.copied.with(source)
	isNew := !r.Tables.has(source)
	isEarly := now.index(target) == len(now.names)-1 && (err != nil || now.parents.has(source) && !s.keysAreOff())
	switch {
	case !r.Tables.has(target):
		r.Copies[source] = r.Copies[source].with(target)
	case isNew, isEarly: // The source may have been set aside, or the target created just before the pragma.
		r.Copies[source] = r.Copies[source].with(source)
	}
	isStaging := isNew && !r.Tables.has(target) && !now.parents.has(source)
	isYounger := now.index(target) > now.index(source) || !now.tables.has(target)
	switch held := r.FailedCopies[source]; {
	case held != target && held != source && now.tables.has(held): // A third table is no second attempt.
	case err == nil:
		delete(r.FailedCopies, source)
	case r.Copies[source] != nil && isYounger && (sqltext.IsKeyError(err) || !isStaging):
		r.FailedCopies[source] = target
	}
}

// awaitsDrop removes the copies whose source or targets are gone, and reports whether any copy remains.
func (r *storedPragma) awaitsDrop(now *schema) bool {
	maps.DeleteFunc(r.Copies, func(source uint32, targets tableSet) bool {
		return !now.tables.has(source) || !targets.overlaps(now.tables)
	})
	return len(r.Copies) > 0
}

// isHeld reports whether st drops a table whose copy has failed.
func (s *stream) isHeld(st *statement) bool {
	return st.drops != nil && s.pragma.current != nil && s.pragma.current.FailedCopies[st.drops[0]] != 0
}

// admit is like prepare, but refuses once to drop a table whose copy has failed. A pipeline continues after an error, and
// the nodes refuse some copies that SQLite runs.
func (s *stream) admit(ctx context.Context, in *stmt) (*statement, error) {
	st, err := s.prepare(ctx, in)
	if err != nil || !s.isHeld(st) {
		return st, err
	}
	delete(s.pragma.edit().FailedCopies, st.drops[0])
	delete(s.pragma.current.Copies, st.drops[0])
	return nil, refuse(sqltext.NotCopied, st.SQL)
}
