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

func newTableSet(names ...string) tableSet {
	set := make(tableSet, len(names))
	for i, name := range names {
		set[i] = crc32.ChecksumIEEE([]byte(syntax.FoldName(name)))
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
	tables  tableSet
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
	q := record.SQLStatement{SQL: []byte(schemaQuery)}
	var res record.SQLResult
	err := d.retry(ctx, func() (offset uint64, err error) {
		res, offset, err = d.collect(ctx, tx, q)
		return offset, err
	})
	if err != nil {
		return nil, err
	}
	var names struct{ Tables, Parents []string }
	if err := json.Unmarshal(res.Rows[0][0].Bytes, &names, jsontext.AllowInvalidUTF8(true)); err != nil {
		return nil, err
	}
	return &schema{tables: newTableSet(names.Tables...), parents: newTableSet(names.Parents...)}, nil
}
