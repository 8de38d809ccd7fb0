package sqlite

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// This file clears the suspects of a transaction; see suspects.go. A row is looked up as PRAGMA foreign_key_check would
// do it: with the affinity and the collation of the parent's index. Wherever no index allows that, the pragma itself
// checks the child table.

// lookupSteps is what the quota of a request is charged for each suspect and foreign key.
const lookupSteps = 30

// errSuspect ends a recheck that cannot clear a suspect.
var errSuspect = errors.New("sqlite: a row may violate a foreign key")

// recheck is one attempt to clear the suspects.
type recheck struct {
	*foreignKeys
	quota *quota
	scans []string // the child tables that must be checked as a whole
}

// clearsSuspects reports whether all suspects satisfy their foreign keys.
func (k *foreignKeys) clearsSuspects(q *quota) (bool, error) {
	if k.suspects.all {
		return false, nil
	}
	err := (&recheck{foreignKeys: k, quota: q}).run()
	if err == nil || errors.Is(err, errSuspect) || !errors.Is(err, errSlow) && k.c.concernsData(err) {
		return err == nil, nil
	}
	return false, err
}

func (r *recheck) run() error {
	if err := r.findScans(); err != nil {
		return err
	}
	var tables []string
	rows := map[string][]*suspectRow{}
	for i := range r.suspects.rows {
		row := &r.suspects.rows[i]
		if rows[row.table] == nil {
			tables = append(tables, row.table)
		}
		rows[row.table] = append(rows[row.table], row)
	}
	for _, table := range tables {
		if err := r.checkRows(table, rows[table]); err != nil {
			return err
		}
	}
	for _, table := range r.scans {
		if err := r.scan(table); err != nil {
			return err
		}
	}
	return nil
}

// findScans lists the children that are suspects as a whole, or whose parents are.
func (r *recheck) findScans() error {
	if len(r.suspects.tables) == 0 {
		return nil
	}
	refs, err := r.log.referencesWith("")
	for _, ref := range refs {
		if r.suspects.hasTable(ref.child) || slices.ContainsFunc(r.suspects.tables, ref.refersTo) {
			r.addScan(ref.child)
		}
	}
	return err
}

func (r *recheck) isScanned(table string) bool { return slices.Contains(r.scans, table) }

func (r *recheck) addScan(table string) {
	if !r.isScanned(table) {
		r.scans = append(r.scans, table)
	}
}

func (r *recheck) scan(table string) error {
	if err := r.quota.spendAll(); err != nil {
		return err
	}
	return r.c.bounded(r.newBudget(), func() error {
		check := "PRAGMA main.foreign_key_check(" + sqlite3.QuoteIdentifier(table) + ")"
		return r.c.queryEach(check, func(*sqlite3.Stmt) error { return errSuspect })
	})
}

// checkRows checks the suspects of one table against each foreign key in which the table takes part.
func (r *recheck) checkRows(table string, rows []*suspectRow) error {
	if r.suspects.hasTable(table) {
		return nil
	}
	related, err := r.log.relationsOf(table)
	if err != nil {
		return err
	}
	if related.key == nil {
		return errSuspect
	}
	for _, ref := range related.from {
		if err := r.lookUp(ref, withLostKey(rows, nil), (*link).orphanQuery); err != nil {
			return err
		}
	}
	for _, ref := range related.to {
		if err := r.lookUp(ref, withLostKey(rows, related.parentKey(&ref)), (*link).childQuery); err != nil {
			return err
		}
	}
	return nil
}

func withLostKey(rows []*suspectRow, key []string) []*suspectRow {
	return slices.DeleteFunc(slices.Clone(rows), func(row *suspectRow) bool { return !slices.Equal(row.lostKey, key) })
}

// lookUp runs a query for each suspect, and returns errSuspect if the query finds a row. If there is no such query, the
// child table is scanned instead.
func (r *recheck) lookUp(ref reference, rows []*suspectRow, queryOf func(*link) string) error {
	if len(rows) == 0 || r.isScanned(ref.child) {
		return nil
	}
	l, err := r.link(ref)
	if err != nil {
		return err
	}
	if l == nil || queryOf(l) == "" {
		r.addScan(ref.child)
		return nil
	}
	if err := r.quota.spend(len(rows) * lookupSteps); err != nil {
		return err
	}
	stmt, _, err := r.c.db.Prepare(queryOf(l))
	if err != nil {
		return err
	}
	s := &statement{Stmt: stmt, params: stmt.BindCount()}
	err = r.c.bounded(r.newBudget(), func() error { return findAny(s, rows) })
	return errors.Join(err, stmt.Close())
}

func findAny(s *statement, rows []*suspectRow) error {
	for _, row := range rows {
		params := row.values
		if params.Len() == 0 {
			params.Add(record.SQLValue{Type: record.SQLInteger, Int: row.first})
			params.Add(record.SQLValue{Type: record.SQLInteger, Int: row.last})
		}
		if err := s.bindAll(params); err != nil {
			return err
		}
		if s.Step() {
			return errSuspect
		}
		if err := errors.Join(s.Err(), s.Reset()); err != nil {
			return err
		}
	}
	return nil
}

// link is a foreign key with the index in which SQLite looks for the parent.
type link struct {
	reference
	children, parents *relations
	childIndexes      []tableIndex
	parentIndex       tableIndex
}

// link resolves ref. It returns nil if the parent is not an ordinary table, or has no index for the foreign key.
func (r *recheck) link(ref reference) (l *link, err error) {
	l = &link{reference: ref}
	if l.children, err = r.log.relationsOf(ref.child); err != nil {
		return nil, err
	}
	if l.parents, err = r.log.relationsOf(ref.parent); err != nil || l.parents.key == nil {
		return nil, err
	}
	if l.childIndexes, err = r.c.indexesOf(ref.child, l.children.key); err != nil {
		return nil, err
	}
	indexes, err := r.c.indexesOf(ref.parent, l.parents.key)
	if err != nil {
		return nil, err
	}
	l.to = l.parents.parentKey(&ref)
	for _, l.parentIndex = range indexes {
		if fits, err := r.isParentKey(&l.parentIndex, ref, l.to); fits || err != nil {
			return l, err
		}
	}
	return nil, nil
}

// isParentKey reports whether SQLite accepts x as the index of the parent's columns key, to which ref refers.
func (r *recheck) isParentKey(x *tableIndex, ref reference, key []string) (bool, error) {
	sorted := slices.Sorted(slices.Values(key))
	if !x.unique || len(key) != len(ref.from) || !slices.Equal(slices.Sorted(slices.Values(x.columns)), sorted) {
		return false, nil
	}
	if ref.to == nil || x.name == "" {
		return x.primary && slices.Equal(x.columns, key), nil
	}
	for i, column := range x.columns {
		_, collation, _, _, _, err := r.c.db.TableColumnMetadata("main", ref.parent, column)
		if syntax.FoldName(collation) != x.collations[i] || err != nil {
			return false, err
		}
	}
	return len(slices.Compact(sorted)) == len(key), nil
}

// collation returns the collation by which the ith column of the foreign key is compared.
func (l *link) collation(i int) string {
	return l.parentIndex.collations[slices.Index(l.parentIndex.columns, l.to[i])]
}

// hasParent returns a condition that is true if the parent has a row with the given key. The operands must have no affinity.
func (l *link) hasParent(operand func(i int) string) string {
	var terms []string
	for i, column := range l.to {
		terms = append(terms, equals("p", column, operand(i), l.collation(i)))
	}
	return exists(l.parent, "p", l.parentIndex.access(), terms)
}

// orphanQuery returns a query that finds a row if the child row that its parameters identify is an orphan.
func (l *link) orphanQuery() string {
	access, terms := " NOT INDEXED", []string{"c._rowid_ BETWEEN ?1 AND ?2"}
	if key := l.children.key; key.withoutRowID {
		i := slices.IndexFunc(l.childIndexes, func(x tableIndex) bool { return x.primary })
		if i < 0 || !slices.Equal(l.childIndexes[i].columns, key.names()) {
			return ""
		}
		x := &l.childIndexes[i]
		access, terms = x.access(), nil
		for i, column := range x.columns {
			terms = append(terms, equals("c", column, parameter(i), x.collations[i]))
		}
	}
	value := func(i int) string { return "+c." + sqlite3.QuoteIdentifier(l.from[i]) }
	for i := range l.from {
		terms = append(terms, value(i)+" NOT NULL")
	}
	terms = append(terms, "NOT "+l.hasParent(value))
	return "SELECT 1 WHERE " + exists(l.child, "c", access, terms)
}

// childQuery returns a query that finds a row if a child refers to the key in its parameters, although the parent lacks
// that key. It returns "" unless an index finds all children of a key.
func (l *link) childQuery() string {
	var terms []string
	for i, column := range l.from {
		conversion := l.children.columns[column].conversion()
		if conversion == "" || conversion != l.parents.columns[l.to[i]].conversion() {
			return "" // A child may store another form of the key, such as '01' for 1.
		}
		terms = append(terms, equals("c", column, parameter(i), l.collation(i)))
	}
	i := slices.IndexFunc(l.childIndexes, l.findsChildren)
	if i < 0 {
		return ""
	}
	hasChild := exists(l.child, "c", l.childIndexes[i].access(), terms)
	return "SELECT 1 WHERE CASE WHEN " + l.hasParent(parameter) + " THEN 0 ELSE " + hasChild + " END"
}

// findsChildren reports whether x begins with the columns of the foreign key, in the collations of the parent.
func (l *link) findsChildren(x tableIndex) bool {
	for i, column := range l.from {
		at := slices.Index(x.columns, column)
		if at < 0 || at >= len(l.from) || x.collations[at] != l.collation(i) {
			return false
		}
	}
	return true
}

func parameter(i int) string { return fmt.Sprint("?", i+1) }

func equals(alias, column, operand, collation string) string {
	return alias + "." + sqlite3.QuoteIdentifier(column) + " = " + operand + " COLLATE " + sqlite3.QuoteIdentifier(collation)
}

func exists(table, alias, access string, terms []string) string {
	return "EXISTS (SELECT 1 FROM main." + sqlite3.QuoteIdentifier(table) + " AS " + alias + access +
		" WHERE " + strings.Join(terms, " AND ") + ")"
}
