package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// A migration may convert the values that it takes from a backup, and may discard a column. Each other value of a
// restored child must stay as it is.

// unconverted returns the columns whose values must not change if the rows come from a backup. now is the index of the
// current step.
func (f refill) unconverted(pending []*migration, now int) []column {
	key := f.key()
	return slices.DeleteFunc(slices.Clone(f.all), func(c column) bool {
		isRowid := c.PK > 0 && len(key) == 1 && strings.EqualFold(c.Type, "INTEGER")
		omits := func(route []*step) bool { return !f.carries(route, c.Name) }
		return isRowid || !slices.ContainsFunc(f.routes, omits) || f.discards(pending, now, c.Name)
	})
}

// key returns the columns of the child's primary key.
func (f refill) key() []column {
	return slices.DeleteFunc(slices.Clone(f.all), func(c column) bool { return c.PK == 0 })
}

// insertsByKey reports whether the rows from a backup keep their primary keys, and leave existing rows alone.
func (f refill) insertsByKey() bool {
	key := f.key()
	return len(key) > 0 && !slices.ContainsFunc(f.routes, func(route []*step) bool {
		write := route[len(route)-1]
		omits := func(c column) bool { return !f.carries(route, c.Name) }
		return write.Overwrites || write.table != f.table || write.Op == sqlchange.OpInsert && slices.ContainsFunc(key, omits)
	})
}

// carries reports whether each step of a route selects the column, and the last step stores it. An UPDATE also accounts
// for each column that it names. If it finds the rows by their keys, it accounts for all columns except the reference,
// because the drop has left them alone, and only a trigger such as one that sets a timestamp can change them.
func (f refill) carries(route []*step, name string) bool {
	write := route[len(route)-1]
	if write.Op == sqlchange.OpUpdate {
		key := f.key()
		byKey := len(key) > 0 && !slices.ContainsFunc(key, func(c column) bool { return !write.selects(c.Name) })
		return write.selects(name) || byKey && !slices.Contains(f.columns, syntax.FoldName(name))
	}
	names := []string{name}
	for _, s := range route {
		if !slices.ContainsFunc(names, s.selects) {
			return false
		}
		names = append(names, s.aliases(names)...)
	}
	targets := write.targets()
	return targets == nil || slices.ContainsFunc(targets, func(target string) bool {
		// A column that the child does not have yet may be the new place of the values.
		return !hasColumn(f.all, target) || target == syntax.FoldName(name)
	})
}

// discards reports whether the steps after now drop a column, or set it from a backup, before any of them uses its values.
func (f refill) discards(pending []*migration, now int, name string) bool {
	name = syntax.FoldName(name)
	for s := range allSteps(pending) {
		if s.index <= now || slices.Contains(f.writes, s) {
			continue
		}
		changes, route := s.table == f.table, s.routeFrom(f.table)
		readsBackup := route != nil && route[0].index <= now && route[0].Type != "view"
		switch {
		case changes && (s.dropsTable() || s.Op == sqlchange.OpDropColumn && s.Operand == name):
			return true
		case !s.names(name) && !s.selects(name):
		case changes && s.Op == sqlchange.OpUpdate && readsBackup && route[0].selects(name):
			return true
		case changes || route != nil && !readsBackup:
			return false
		}
	}
	return false
}

// selects reports whether the query in s names a column before its condition, or has a * that stands for all columns.
func (s *step) selects(column string) bool {
	inQuery := s.Op == sqlchange.OpUpdate
	previous, depth := "", 0
	for token := range syntax.Tokens(s.sql) {
		word := syntax.TokenName(token)
		switch token {
		case "(":
			depth++
		case ")":
			depth--
		}
		if depth == 0 && s.Op != sqlchange.OpUpdate && strings.EqualFold(token, "WHERE") {
			return false
		}
		isStar := token == "*" && slices.Contains([]string{"select", "distinct", ",", "."}, previous)
		if inQuery && (isStar || word == syntax.FoldName(column)) {
			return true
		}
		inQuery = inQuery || word == "select"
		previous = word
	}
	return false
}

// mayConvert reports whether the steps up to now may have given a backup other values of a column than its source had.
func (t *table) mayConvert(column string, now int) bool {
	name := syntax.FoldName(column)
	return slices.ContainsFunc(t.fills, func(s *step) bool { return s.index <= now && !s.copies(name) }) ||
		slices.ContainsFunc(t.updates, func(s *step) bool { return s.index <= now && s.names(name) })
}

// copies reports whether a result of the query in s is just the column with the given folded name, or a *.
func (s *step) copies(name string) bool {
	var result []string
	inResults, depth := false, 0
	for token := range syntax.Tokens(s.sql) {
		switch word := syntax.FoldName(token); {
		case token == "(":
			depth++
		case token == ")":
			depth--
		case depth > 0:
		case word == "select" || word == "distinct":
			inResults, result = true, nil
		case inResults && (word == "," || word == "from"):
			if slices.Contains([]string{"*", name, name + " as " + name}, strings.Join(result, " ")) {
				return true
			}
			inResults, result = word == ",", nil
		case token == "." && len(result) == 1:
			result = nil
		default:
			result = append(result, syntax.TokenName(token))
		}
	}
	return false
}

// names reports whether s contains the given folded name.
func (s *step) names(name string) bool {
	for token := range syntax.Tokens(s.sql) {
		if syntax.TokenName(token) == name {
			return true
		}
	}
	return false
}

// aliases returns the names that AS gives to the results of s that use one of the given columns.
func (s *step) aliases(columns []string) (aliases []string) {
	previous, depth, uses := "", 0, false
	for token := range syntax.Tokens(s.sql) {
		word := syntax.TokenName(token)
		switch {
		case token == "(":
			depth++
		case token == ")":
			depth--
		case depth == 0 && (token == "," || word == "from"):
			uses = false
		case depth == 0 && uses && previous == "as":
			aliases = append(aliases, word)
		case slices.ContainsFunc(columns, func(c string) bool { return syntax.FoldName(c) == word }):
			uses = true
		}
		previous = word
	}
	return aliases
}

// targets returns the folded names in the column list of an INSERT, or nil if it has no list.
func (s *step) targets() (names []string) {
	afterInto, inList := false, false
	for token := range syntax.Tokens(s.sql) {
		switch word := syntax.FoldName(token); {
		case !afterInto:
			afterInto = word == "into"
		case word == ")" || word == "select" || word == "values" || word == "with" && !inList:
			return names
		case word == "(":
			inList = true
		case inList && word != ",":
			names = append(names, syntax.TokenName(token))
		}
	}
	return names
}

// replaces reports whether s puts new rows in the place of conflicting rows, unlike an upsert, which keeps their other
// values.
func (s *step) replaces() bool { return s.Overwrites && !syntax.IsUpsert(s.sql) }

// saveColumns copies some columns of a query into a temporary table, and returns its name.
func (g *migrator) saveColumns(ctx context.Context, columns []column, rows string) (string, error) {
	g.trials.saved++
	saved := fmt.Sprintf("temp.%s%d", savedPrefix, g.trials.saved)
	_, err := g.tx.Exec(ctx, fmt.Sprintf("CREATE TABLE %s AS SELECT %s FROM (%s)", saved, quoteColumns(columns), rows))
	return saved, err
}

// saveValues copies some columns of the query original. It returns a query for the copied rows that the query later lacks.
func (g *migrator) saveValues(ctx context.Context, columns []column, original, later string) (missing string, err error) {
	saved, err := g.saveColumns(ctx, columns, original)
	return fmt.Sprintf("SELECT * FROM %s EXCEPT SELECT %s FROM (%s)", saved, quoteColumns(columns), later), err
}

func quoteColumns(columns []column) string {
	var names []string
	for _, c := range columns {
		names = append(names, sqlite3.QuoteIdentifier(c.Name))
	}
	return strings.Join(names, ", ")
}
