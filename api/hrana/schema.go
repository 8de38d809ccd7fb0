package hrana

import (
	"context"
	"hash/crc32"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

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

// schema describes the tables of the database.
type schema struct {
	names   []string
	tables  tableSet // the hashes of names
	parents tableSet // the tables to which another table refers, whether they exist or not
}

// hasCreated reports whether a table has been created since r was made. A new name of the table that is about to be
// dropped proves nothing, unless another table has taken its old name.
func (s *schema) hasCreated(r *reminder, dropped tableSet) bool {
	others := s.tables.without(r.Tables).without(dropped)
	return len(others) > 0 || len(s.tables) > len(r.Tables)
}

// schemaQuery returns a single value, so that the limit on rows does not apply.
const schemaQuery = `WITH tables AS (SELECT name FROM main.sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*')
	SELECT json_object(
		'Tables', json((SELECT json_group_array(name) FROM tables)),
		'Parents', json((SELECT json_group_array(DISTINCT k."table") FROM tables, pragma_foreign_key_list(name, 'main') AS k
			WHERE k."table" != name COLLATE NOCASE)))`

// schema returns the schema as tx sees it.
func (d *database) schema(ctx context.Context, tx string) (*schema, error) {
	value, err := d.value(ctx, tx, schemaQuery)
	if err != nil {
		return nil, err
	}
	var names struct{ Tables, Parents []string }
	if err := json.Unmarshal(value.Bytes, &names, jsontext.AllowInvalidUTF8(true)); err != nil {
		return nil, err
	}
	return &schema{names: names.Tables, tables: newTableSet(names.Tables...), parents: newTableSet(names.Parents...)}, nil
}

// value runs a query that returns exactly one value.
func (d *database) value(ctx context.Context, tx, sql string) (value record.SQLValue, err error) {
	err = d.retry(ctx, func() (uint64, error) {
		res, offset, err := d.collect(ctx, tx, record.SQLStatement{SQL: []byte(sql)})
		if err == nil {
			value = res.Rows[0][0]
		}
		return offset, err
	})
	return value, err
}
