package deploy

import (
	"maps"
	"regexp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

const (
	mainSchema = "main"
	tempSchema = "temp"
)

// A table is a table or a view, from the statement that creates it to the statement that drops it.
type table struct {
	names   []naming // in the order in which it has had them
	created *step    // nil if no migration creates it
	dropped *step    // nil if no migration drops it
	fills   []*step  // the steps that give it rows of other tables
	updates []*step  // the steps that update its rows
	seeded  bool     // true if a migration inserts rows that come from no table
	parents []string // the names to which its foreign keys refer
	stored  *object  // its definition before the deployment, or nil if it did not exist then

	rebuild  *rebuild // the rebuild that replaces it, if any
	replaces *rebuild // the rebuild of which it is the result, if any
}

// A naming is the name that a table has from a step on.
type naming struct {
	sqlchange.Name
	since int
}

// A rebuild replaces a table by a copy that takes its name. The steps can come in any order, and in several files.
type rebuild struct {
	old, new *table
	name     string
	vacated  *step // drops or renames the old table
	named    *step // gives the name to the new table
	copied   *step // completes the copy
}

// nameAfter returns the name that t has once the step with the given index has run.
func (t *table) nameAfter(index int) sqlchange.Name {
	for _, n := range slices.Backward(t.names) {
		if n.since <= index {
			return n.Name
		}
	}
	return sqlchange.Name{}
}

func (t *table) lastName() sqlchange.Name { return t.names[len(t.names)-1].Name }

func (t *table) existsAfter(index int) bool {
	return t.names[0].since <= index && (t.dropped == nil || t.dropped.index > index)
}

func (t *table) isDroppedBy(m *migration) bool { return t.dropped != nil && t.dropped.in == m }

// versions returns t, followed by each table that holds its rows after the previous version is dropped.
func (t *table) versions() []*table {
	all := []*table{t}
	for t.dropped != nil && t.rebuild != nil && !slices.Contains(all, t.rebuild.new) {
		t = t.rebuild.new
		all = append(all, t)
	}
	return all
}

// relatives returns t with its earlier and later versions.
func (t *table) relatives() []*table {
	all := t.versions()
	for r := t.replaces; r != nil && r.old.dropped != nil && !slices.Contains(all, r.old); r = r.old.replaces {
		all = append(all, r.old)
	}
	return all
}

// survivor returns the table that holds the rows of t after the last migration, or nil if there is none.
func (t *table) survivor() *table {
	all := t.versions()
	if last := all[len(all)-1]; last.dropped == nil {
		return last
	}
	return nil
}

// routeFrom returns the steps through which rows of t reach s, by way of earlier copies and views. The route ends with
// s, and is nil if there is none.
func (s *step) routeFrom(t *table) []*step {
	seen := map[*table]bool{}
	for routes := [][]*step{{s}}; len(routes) > 0; routes = routes[1:] {
		route := routes[0]
		reader := route[0]
		for _, source := range reader.reads {
			if source == t {
				return route
			}
			for _, fill := range source.fills {
				if !seen[source] && fill.index < reader.index {
					routes = append(routes, slices.Concat([]*step{fill}, route))
				}
			}
			seen[source] = true
		}
	}
	return nil
}

// hasForeignRows reports whether the rows that t has during m can only have come from another program.
func (t *table) hasForeignRows(m *migration) bool {
	return t.created == nil || t.created.in != m && !t.seeded
}

// A lineage follows tables through the text of all migrations, in order to tell a rebuild from other uses of DROP TABLE.
// It includes the migrations that have run, because a rebuild may have begun in an earlier deployment.
type lineage struct {
	tables   []*table
	rebuilds []*rebuild
	applied  int // the index of the last step that has run before this deployment

	steps   int                       // the number of steps so far
	current map[sqlchange.Name]*table // the tables that exist after these steps
	vacant  map[sqlchange.Name]*step  // for each free name, the step that has taken it from a table
}

// trace numbers the steps of the migrations, and links them to their tables. stored is the schema of the database, to
// which the applied migrations have led.
func trace(applied []*migration, stored schema, pending []*migration) *lineage {
	l := &lineage{current: map[sqlchange.Name]*table{}, vacant: map[sqlchange.Name]*step{}}
	l.follow(applied)
	l.applied = l.steps
	l.reconcile(stored)
	l.follow(pending)
	candidates := l.rebuilds
	l.rebuilds = nil
	for _, r := range candidates {
		l.confirm(r)
	}
	return l
}

func (l *lineage) follow(migrations []*migration) {
	for _, m := range migrations {
		for _, s := range m.steps {
			l.steps++
			s.index = l.steps
			if s.Op != sqlchange.OpNone && s.Type != "index" && s.Type != "trigger" {
				l.add(s)
			}
		}
		m.end = l.steps
		maps.DeleteFunc(l.current, func(name sqlchange.Name, _ *table) bool { return name.Schema == tempSchema })
	}
}

// selectsNothing matches the idioms with which a statement takes the columns of a table, but none of its rows.
var selectsNothing = regexp.MustCompile(`(?i)\s(WHERE\s+(0|false|1\s*=\s*0|0\s*=\s*1)|LIMIT\s+0)$`)

func (l *lineage) add(s *step) {
	for _, name := range s.Sources {
		if source := l.resolve(name); source != nil {
			s.reads = append(s.reads, source)
		}
	}
	if s.Op == sqlchange.OpCreate {
		s.table = l.create(s)
	} else {
		s.table = l.resolve(s.Target)
	}
	t := s.table
	if t == nil {
		return // The statement fails, or does nothing because of IF EXISTS or IF NOT EXISTS.
	}
	s.reads = slices.DeleteFunc(s.reads, func(source *table) bool { return source == t })
	t.parents = append(t.parents, s.Parents...)
	switch s.Op {
	case sqlchange.OpCreate, sqlchange.OpInsert:
		t.seeded = t.seeded || s.Op == sqlchange.OpInsert && len(s.reads) == 0
		if len(s.reads) > 0 && (!selectsNothing.MatchString(s.sql) || syntax.HasToken(s.sql, "UNION")) {
			t.fills = append(t.fills, s)
		}
	case sqlchange.OpUpdate:
		t.updates = append(t.updates, s)
	case sqlchange.OpRename:
		l.vacate(s)
		l.name(t, sqlchange.Name{Schema: t.lastName().Schema, Object: s.Operand}, s)
	case sqlchange.OpDrop:
		l.vacate(s)
		t.dropped = s
	}
}

// resolve returns the table that a name stands for. As in SQLite, a temporary table hides a table of the same name.
func (l *lineage) resolve(name sqlchange.Name) *table {
	if name.Schema != "" {
		return l.current[name]
	}
	if t := l.current[sqlchange.Name{Schema: tempSchema, Object: name.Object}]; t != nil {
		return t
	}
	return l.current[inMain(name.Object)]
}

func inMain(name string) sqlchange.Name {
	return sqlchange.Name{Schema: mainSchema, Object: syntax.FoldName(name)}
}

// create returns the table that s creates, or nil if the name is taken.
func (l *lineage) create(s *step) *table {
	name := s.Target
	if name.Schema == "" {
		name.Schema = mainSchema
	}
	if l.current[name] != nil {
		return nil
	}
	t := &table{created: s}
	l.tables = append(l.tables, t)
	l.name(t, name, s)
	return t
}

func (l *lineage) vacate(s *step) {
	name := s.table.lastName()
	delete(l.current, name)
	l.vacant[name] = s
}

// name gives a name to t. If another table has had that name, the two are candidates for a rebuild.
func (l *lineage) name(t *table, name sqlchange.Name, s *step) {
	t.names = append(t.names, naming{name, s.index})
	l.current[name] = t
	if vacated := l.vacant[name]; vacated != nil && vacated.table != t && name.Schema == mainSchema {
		l.rebuilds = append(l.rebuilds, &rebuild{old: vacated.table, new: t, name: name.Object, vacated: vacated, named: s})
	}
	delete(l.vacant, name)
}

// reconcile accounts for the tables that other programs have created or dropped.
func (l *lineage) reconcile(stored schema) {
	for _, o := range stored {
		if o.Type != "table" && o.Type != "view" {
			continue
		}
		name := inMain(o.Name)
		t := l.current[name]
		if t == nil {
			t = &table{names: []naming{{name, l.steps}}}
			l.tables = append(l.tables, t)
			l.current[name] = t
		}
		t.stored = &o
		t.parents = sqlchange.Parse(o.SQL).Parents
	}
	maps.DeleteFunc(l.current, func(_ sqlchange.Name, t *table) bool { return t.stored == nil })
}

// confirm records a candidate as a rebuild if the new table gets the rows of the old table.
func (l *lineage) confirm(r *rebuild) {
	// A name such as tmp, which the old table has had only while it was built, can serve for unrelated tables.
	provisional := r.old.replaces != nil && r.old.replaces.named.index >= r.vacated.index
	if r.old.rebuild != nil || provisional {
		return
	}
	if r.copied = r.findCopy(); r.copied != nil {
		r.old.rebuild = r
		r.new.replaces = r
		l.rebuilds = append(l.rebuilds, r)
	}
}

// findCopy returns the step after which the new table has its rows, or nil if no rows are copied.
func (r *rebuild) findCopy() (last *step) {
	for _, fill := range r.new.fills {
		if (last == nil || fill.in == last.in) && fill.routeFrom(r.old) != nil {
			last = fill
		}
	}
	m := r.named.in
	if last != nil || !r.old.isDroppedBy(m) {
		return last
	}
	// Another program may have copied the rows, either into the new table or into a table from which it is filled.
	if r.new.created == nil || r.new.created.in != m {
		return r.named
	}
	for _, fill := range r.new.fills {
		hasCopies := func(source *table) bool { return source.hasForeignRows(m) || len(source.fills) > 0 }
		if fill.in == m && slices.ContainsFunc(fill.reads, hasCopies) {
			last = fill
		}
	}
	return last
}

// tableAfter returns the table of the main schema that has the given name after the step with the given index, or nil.
func (l *lineage) tableAfter(index int, name string) *table {
	want := inMain(name)
	for _, t := range slices.Backward(l.tables) {
		if t.existsAfter(index) && t.nameAfter(index) == want {
			return t
		}
	}
	return nil
}

// isRebuildingAfter reports whether a table is dropped by the end of m, and a later migration completes its rebuild.
func (l *lineage) isRebuildingAfter(m *migration) bool {
	return slices.ContainsFunc(l.rebuilds, func(r *rebuild) bool {
		return !r.old.existsAfter(m.end) && max(r.named.index, r.copied.index) > m.end && r.vacated.index <= m.end
	})
}

// knows reports whether any table has the given name at any time.
func (l *lineage) knows(name string) bool {
	return slices.ContainsFunc(l.tables, func(t *table) bool {
		return slices.ContainsFunc(t.names, func(n naming) bool { return n.Object == name })
	})
}
