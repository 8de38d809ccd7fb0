package deploy

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
)

const (
	createTexts = `CREATE TABLE IF NOT EXISTS kissvdb_statements(set_name TEXT NOT NULL, name TEXT NOT NULL, sql TEXT NOT NULL,
  PRIMARY KEY(set_name, name))`
	selectTexts = `SELECT set_name AS "set", name, CAST(sql AS TEXT) AS sql FROM kissvdb_statements`
	insertText  = "INSERT INTO kissvdb_statements (set_name, name, sql) VALUES (?1, ?2, ?3)"
	updateText  = "UPDATE kissvdb_statements SET sql = ?3 WHERE set_name = ?1 AND name = ?2"
	deleteText  = "DELETE FROM kissvdb_statements WHERE set_name = ?1 AND name = ?2"
)

// A SetChange lists the names in a set that a deployment has changed.
type SetChange struct {
	Set     string   `json:"set"`
	Added   []string `json:"added,omitempty"`
	Changed []string `json:"changed,omitempty"`
	Removed []string `json:"removed,omitempty"`
}

var createsSetTable = regexp.MustCompile(`(?i)^CREATE\s+TABLE\W+(main\W+)?kissvdb_statements\b`)

// createSetTable creates kissvdb_statements, unless it exists or a migration creates it, as the dump of a schema does.
func createSetTable(ctx context.Context, tx *client.SQLTx, pending []*migration) error {
	for _, m := range pending {
		if m.has(func(s *step) bool { return createsSetTable.MatchString(s.sql) }) {
			return nil
		}
	}
	_, err := tx.Exec(ctx, createTexts)
	return err
}

// storedSets holds the SQL in kissvdb_statements, by set and name.
type storedSets map[string]map[string]string

// replaceSets stores the given sets, provided that every text of every set compiles. It writes only
// the rows that differ.
func replaceSets(ctx context.Context, tx *client.SQLTx, r *review, sets map[string]set) ([]SetChange, error) {
	stored, err := readSets(ctx, tx)
	if err != nil {
		return nil, err
	}
	texts, err := stored.textsAfter(sets)
	if err != nil {
		return nil, err
	}
	for _, t := range texts {
		if err := t.review(r, stored[t.set][t.name] == t.sql); err != nil {
			return nil, err
		}
	}
	if err := compile(ctx, tx, texts); err != nil {
		return nil, err
	}
	if err := reviewGates(ctx, tx, r, texts); err != nil {
		return nil, err
	}
	changes := []SetChange{}
	for _, name := range sortedKeys(sets) {
		change, writes := stored.diff(name, sets[name])
		for batch := range batches(writes, paramBytes) {
			if _, err := tx.ExecAll(ctx, batch...); err != nil {
				return nil, fmt.Errorf("store the set %s: %w", name, err)
			}
		}
		if len(writes) > 0 {
			changes = append(changes, change)
		}
	}
	return changes, nil
}

func readSets(ctx context.Context, tx *client.SQLTx) (storedSets, error) {
	rows, err := query[struct{ Set, Name, SQL string }](ctx, tx, selectTexts)
	if err != nil {
		return nil, fmt.Errorf("read kissvdb_statements: %w", err)
	}
	stored := storedSets{}
	for _, row := range rows {
		if stored[row.Set] == nil {
			stored[row.Set] = map[string]string{}
		}
		stored[row.Set][row.Name] = row.SQL
	}
	return stored, nil
}

// textsAfter returns all texts that the database has once the given sets are replaced.
func (s storedSets) textsAfter(replaced map[string]set) (texts []*text, err error) {
	for _, setName := range sortedKeys(replaced) {
		for _, name := range sortedKeys(replaced[setName]) {
			texts = append(texts, replaced[setName][name])
		}
	}
	table := position{origin: "kissvdb_statements"}
	for _, setName := range sortedKeys(s) {
		if replaced[setName] != nil {
			continue
		}
		for _, name := range sortedKeys(s[setName]) {
			t, err := parseText(setName, name, s[setName][name], func(int) position { return table })
			if err != nil {
				return nil, table.errorf("set %s: %w", setName, err)
			}
			texts = append(texts, t)
		}
	}
	return texts, nil
}

// diff returns how wanted differs from the stored set, and the writes that store it.
func (s storedSets) diff(setName string, wanted set) (change SetChange, writes []client.Statement) {
	change.Set = setName
	for _, name := range sortedKeys(s[setName]) {
		if wanted[name] == nil {
			change.Removed = append(change.Removed, name)
			writes = append(writes, client.Statement{SQL: deleteText, Params: []any{setName, name}})
		}
	}
	for _, name := range sortedKeys(wanted) {
		params := []any{setName, name, wanted[name].sql}
		switch sql, exists := s[setName][name]; {
		case !exists:
			change.Added = append(change.Added, name)
			writes = append(writes, client.Statement{SQL: insertText, Params: params})
		case sql != wanted[name].sql:
			change.Changed = append(change.Changed, name)
			writes = append(writes, client.Statement{SQL: updateText, Params: params})
		}
	}
	return change, writes
}

func paramBytes(s client.Statement) int { return len(fmt.Sprint(s.Params...)) }

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
