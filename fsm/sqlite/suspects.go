package sqlite

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// From record.FormatChangedKeys on, a transaction that has turned foreign keys off collects suspects: the changes that
// may have left a row without its parent. If recheck.go clears all of them, the transaction has added no orphan, and
// the check of all tables is skipped. Suspects can thus spare that check, but never refuse a transaction.
// See docs/decisions/0069-unenforced-foreign-keys.md.

const (
	// maxSuspectBytes limits the memory of suspects.rows. Beyond it, whole tables become suspects.
	maxSuspectBytes = 4 << 20
	// suspectBytes is the size of a suspectRow without its values.
	suspectBytes = 128
	// maxSuspectTables limits suspects.tables. Beyond it, all tables are checked.
	maxSuspectTables = 1000
)

// suspects lists what a transaction must check. A rollback to a savepoint removes nothing from the lists. A statement
// never changes what earlier statements have appended, so a copy of the struct preserves their suspects.
type suspects struct {
	all    bool     // any row of any table may be an orphan
	tables []string // the lowercase names of the tables whose rows and children may all be orphans
	rows   []suspectRow
	bytes  int // the size of rows
}

// suspectRow is either a child row with a new reference, or a key that a parent has lost.
type suspectRow struct {
	table       string
	lostKey     []string         // the columns of the lost key, or nil for a child row
	values      record.SQLParams // the lost key, or the primary key of a child row without a row id
	first, last int64            // the consecutive row ids of other child rows
}

func (s *suspects) isEmpty() bool { return !s.all && len(s.tables) == 0 && len(s.rows) == 0 }

func (s *suspects) hasTable(table string) bool {
	return s.all || slices.Contains(s.tables, syntax.FoldName(table))
}

func (s *suspects) addTable(table string) {
	switch {
	case s.hasTable(table):
	case len(s.tables) == maxSuspectTables:
		s.all = true
	default:
		s.tables = append(s.tables, syntax.FoldName(table))
	}
}

// relations describes the foreign keys in which a table takes part. It depends only on the schema.
type relations struct {
	from, to []reference // the references whose child, and whose parent, is the table
	// The other fields are set only for an ordinary table with references.
	key        *primaryKey
	columns    map[string]tableColumn
	parentKeys [][]string // the distinct lists of columns to which children refer
}

func (r *relations) exist() bool { return len(r.from)+len(r.to) > 0 }

// parentKey returns the columns to which ref refers. r must describe the parent of ref.
func (r *relations) parentKey(ref *reference) []string {
	if ref.to == nil {
		return r.key.names()
	}
	return ref.to
}

// relationsOf returns the relations of a table, which need not exist. It may run SQL.
func (l *changeLog) relationsOf(table string) (r *relations, err error) {
	if r = l.relations[table]; r != nil {
		return r, nil
	}
	r = &relations{}
	if r.from, err = l.c.referencesFrom(table); err != nil {
		return nil, err
	}
	if r.to, err = l.referencesTo(table); err != nil {
		return nil, err
	}
	if r.exist() {
		if err := l.describe(table, r); err != nil {
			return nil, err
		}
	}
	if l.relations == nil {
		l.relations = map[string]*relations{}
	}
	l.relations[table] = r
	return r, nil
}

// describe adds the columns and keys of an ordinary table to r.
func (l *changeLog) describe(table string, r *relations) (err error) {
	if err := l.loadDefinitions(); err != nil || !l.definitions.exists[syntax.FoldName(table)] {
		return err
	}
	if r.key, err = l.c.primaryKey(table); err != nil {
		return err
	}
	for i := range r.to {
		key := r.parentKey(&r.to[i])
		if !slices.ContainsFunc(r.parentKeys, func(other []string) bool { return slices.Equal(other, key) }) {
			r.parentKeys = append(r.parentKeys, key)
		}
	}
	r.columns, err = l.c.columnsOf(table)
	return err
}

// watch prepares to collect the suspects of s, which is about to run. Changes of the schema are noted even while foreign
// keys are on, because SQLite does not check all of them.
func (k *foreignKeys) watch(s *statement, q *quota) error {
	clear(k.watched)
	k.firstRow = len(k.suspects.rows)
	whole := slices.Clip(s.redefines)
	if len(s.alters) > 0 {
		if name, ok := syntax.RenamedTo(s.SQL()); ok {
			whole = append(whole, name)
		}
	}
	if k.watching {
		unreported, err := k.watchRows(s)
		if err != nil {
			return err
		}
		whole = append(whole, unreported...)
		if err := k.countInTime(s, whole, q); err != nil {
			return err
		}
	}
	for _, table := range whole {
		k.suspects.addTable(table)
	}
	return nil
}

// watchRows fills k.watched with the related tables that s may write. It returns the related tables whose rows the
// preupdate hook will not report.
func (k *foreignKeys) watchRows(s *statement) (unreported []string, err error) {
	truncates := k.log.truncated != nil && len(s.writes) == 1
	for _, table := range k.log.mayWrite {
		if k.suspects.hasTable(table) {
			continue
		}
		switch r, err := k.log.relationsOf(table); {
		case err != nil:
			return nil, err
		case !r.exist():
		case r.key == nil || r.key.hidesRowID || truncates:
			unreported = append(unreported, table)
		default:
			k.watched[table] = r
		}
	}
	return unreported, nil
}

// countInTime counts the orphans of a marked database if s is the first statement that affects a foreign key, and makes
// whole tables suspects. Their old orphans would otherwise make the transaction run twice; see errUncounted.
func (k *foreignKeys) countInTime(s *statement, whole []string, q *quota) error {
	if k.affected || k.suspects.all {
		return nil
	}
	related := len(whole) > 0 && strings.Contains(syntax.FoldName(s.SQL()), "references")
	for _, table := range whole {
		r, err := k.log.relationsOf(table)
		if err != nil {
			return err
		}
		related = related || r.exist()
	}
	k.affected = related || len(k.watched) > 0
	if !related {
		return nil
	}
	return k.countIfMarked(q)
}

// row collects the suspects of a row that the preupdate hook reports. It must not run SQL.
func (k *foreignKeys) row(u sqlite3.PreUpdateData) {
	r := k.watched[u.Table]
	if r == nil {
		return
	}
	complete := true
	if u.Op != sqlite3.AUTH_DELETE && r.mayReferAnew(&u) {
		complete = k.addChild(r, &u)
	}
	for _, key := range r.parentKeys {
		if complete && u.Op != sqlite3.AUTH_INSERT && !r.keeps(&u, key) {
			values, ok := r.values(key, u.Old)
			complete = ok && k.addRow(suspectRow{table: u.Table, lostKey: key, values: values})
		}
	}
	if !complete {
		k.suspects.addTable(u.Table)
		delete(k.watched, u.Table)
	}
}

// mayReferAnew reports whether an inserted or updated row may have a new reference. A row that gets a new identity counts
// too, because it may be a suspect under its old identity.
func (r *relations) mayReferAnew(u *sqlite3.PreUpdateData) bool {
	if len(r.from) == 0 {
		return false
	}
	if u.Op == sqlite3.AUTH_INSERT || u.OldRowID != u.NewRowID || r.key.withoutRowID && !r.keeps(u, r.key.names()) {
		return true
	}
	return slices.ContainsFunc(r.from, func(ref reference) bool { return !r.keeps(u, ref.from) })
}

// keeps reports whether u is an update that certainly leaves the given columns as they are.
func (r *relations) keeps(u *sqlite3.PreUpdateData, columns []string) bool {
	if u.Op != sqlite3.AUTH_UPDATE {
		return false
	}
	for _, name := range columns {
		before, hadValue := r.value(name, u.Old)
		after, hasValue := r.value(name, u.New)
		same := before.Type == after.Type && before.Int == after.Int && bytes.Equal(before.Bytes, after.Bytes) &&
			math.Float64bits(before.Real) == math.Float64bits(after.Real)
		if !hadValue || !hasValue || !same {
			return false
		}
	}
	return true
}

// value borrows the value of a column from the preupdate hook. ok is false if the table does not store such a column.
func (r *relations) value(name string, read func(int) (sqlite3.Value, error)) (v record.SQLValue, ok bool) {
	column, ok := r.columns[name]
	if !ok || column.computed {
		return v, false
	}
	stored, err := read(column.position)
	if err != nil {
		return v, false
	}
	return borrowValue(stored), true
}

// values is like value, but copies the values of several columns.
func (r *relations) values(columns []string, read func(int) (sqlite3.Value, error)) (values record.SQLParams, ok bool) {
	for _, name := range columns {
		v, ok := r.value(name, read)
		if !ok {
			return values, false
		}
		values.Add(v)
	}
	return values, true
}

// addChild makes the new row of u a suspect, and reports whether that was possible.
func (k *foreignKeys) addChild(r *relations, u *sqlite3.PreUpdateData) bool {
	if r.key.withoutRowID {
		values, ok := r.values(r.key.names(), u.New)
		return ok && k.addRow(suspectRow{table: u.Table, values: values})
	}
	if own := k.suspects.rows[k.firstRow:]; len(own) > 0 {
		last := &own[len(own)-1]
		if last.table == u.Table && last.lostKey == nil && last.last < u.NewRowID && last.last+1 == u.NewRowID {
			last.last = u.NewRowID
			return true
		}
	}
	return k.addRow(suspectRow{table: u.Table, first: u.NewRowID, last: u.NewRowID})
}

// addRow adds a suspect, and reports whether there was room for it.
func (k *foreignKeys) addRow(row suspectRow) bool {
	size := suspectBytes + len(row.table) + row.values.Size()
	if k.suspects.bytes+size > maxSuspectBytes {
		return false
	}
	k.suspects.bytes += size
	k.suspects.rows = append(k.suspects.rows, row)
	return true
}
