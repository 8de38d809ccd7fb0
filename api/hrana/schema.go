package hrana

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"hash/crc32"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// tableSet is a sorted set of tables. It holds hashes, because names can have any length. A collision can cause a drop
// to be refused, but not to delete rows.
type tableSet []uint32

func hashName(name string) uint32 { return crc32.ChecksumIEEE([]byte(syntax.FoldName(name))) }

func newTableSet(names ...string) tableSet {
	set := make(tableSet, len(names))
	for i, name := range names {
		set[i] = hashName(name)
	}
	slices.Sort(set)
	return set
}

func (s tableSet) has(table uint32) bool {
	_, found := slices.BinarySearch(s, table)
	return found
}

func (s tableSet) overlaps(other tableSet) bool { return slices.ContainsFunc(s, other.has) }

func (s tableSet) without(other tableSet) tableSet {
	return slices.DeleteFunc(slices.Clone(s), other.has)
}

// with returns the union of s and one table.
func (s tableSet) with(table uint32) tableSet {
	i, _ := slices.BinarySearch(s, table)
	return slices.Compact(slices.Insert(slices.Clone(s), i, table))
}

// schema describes the tables of the database.
type schema struct {
	names     []string // in the order of creation
	tables    tableSet // the hashes of names
	parents   tableSet // the tables to which another table refers, whether they exist or not
	recursive tableSet // the tables that refer to themselves
}

// index returns the position of a table in names, or -1 if the table does not exist.
func (s *schema) index(table uint32) int {
	return slices.IndexFunc(s.names, func(name string) bool { return hashName(name) == table })
}

// schemaQuery returns a single value, so that the limit on rows does not apply.
const schemaQuery = `WITH tables AS (SELECT name FROM main.sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'),
	keys AS (SELECT k."table" AS parent, k."table" = name COLLATE NOCASE AS own
		FROM tables, pragma_foreign_key_list(name, 'main') AS k)
	SELECT json_object(
		'Tables', json((SELECT json_group_array(name) FROM tables)),
		'Parents', json((SELECT json_group_array(DISTINCT parent) FROM keys WHERE NOT own)),
		'Recursive', json((SELECT json_group_array(DISTINCT parent) FROM keys WHERE own)))`

// schema returns the schema as tx sees it.
func (d *database) schema(ctx context.Context, tx string) (*schema, error) {
	value, err := d.value(ctx, tx, schemaQuery)
	if err != nil {
		return nil, err
	}
	var names struct{ Tables, Parents, Recursive []string }
	if err := json.Unmarshal(value.Bytes, &names, jsontext.AllowInvalidUTF8(true)); err != nil {
		return nil, err
	}
	return &schema{
		names: names.Tables, tables: newTableSet(names.Tables...),
		parents: newTableSet(names.Parents...), recursive: newTableSet(names.Recursive...),
	}, nil
}

// value runs a query that returns at most one value.
func (d *database) value(ctx context.Context, tx, sql string) (value record.SQLValue, err error) {
	err = d.retry(ctx, func() (uint64, error) {
		res, offset, err := d.collect(ctx, tx, record.SQLStatement{SQL: []byte(sql)})
		if err == nil && len(res.Rows) > 0 {
			value = res.Rows[0][0]
		}
		return offset, err
	})
	return value, err
}
