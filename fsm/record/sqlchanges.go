package record

import (
	"iter"
	"slices"
)

// SQLOp is the type of a row change. The numbers must not change.
type SQLOp uint8

// The ways in which a row can change.
const (
	SQLInsert SQLOp = 1
	SQLUpdate SQLOp = 2
	SQLDelete SQLOp = 3
)

// String returns the name of the change in the API.
func (o SQLOp) String() string {
	switch o {
	case SQLInsert:
		return "insert"
	case SQLUpdate:
		return "update"
	}
	return "delete"
}

// Limits on the changed rows that one SQL event lists.
const (
	MaxSQLChanges  = 1000
	MaxSQLKeyBytes = 128 << 10 // the total size of the rows' encoded primary keys
)

// SQLChanges lists the tables and rows that an SQL record has changed.
//
// Layout: number of tables, their names, More as a byte, number of rows, then for each row: op, index of
// its table, flags, [row id as a zigzag varint], [key], [old key].
type SQLChanges struct {
	Tables []string    // the names of all changed tables, in byte order
	Rows   []SQLChange // the changed rows, up to the limits that AddRow enforces
	More   bool        // whether more rows have changed than Rows lists

	// Digest is a hash of the values of all written rows, from FormatStamps on. It is not part of the layout.
	Digest uint64

	keyBytes int // the total size of the encoded keys in Rows
}

// SQLChange is the change of a row.
type SQLChange struct {
	Table  string // the name of the row's table, an element of SQLChanges.Tables
	Op     SQLOp
	RowID  Optional // the bits of the int64 row id; unset for a table WITHOUT ROWID
	Key    SQLKey   // the primary key; empty before FormatSQLKeys
	OldKey SQLKey   // the previous primary key; empty unless an update has changed it
}

// Flags of an encoded SQLChange.
const (
	changeRowID = 1 << iota
	changeKey
	changeOldKey
)

// SQLKey is the encoded primary key of a row. Layout: name and value of each column.
type SQLKey string

// AppendSQLKey appends a column to an encoded key.
func AppendSQLKey(key []byte, column string, v SQLValue) []byte {
	return v.Append(AppendBytes(key, column))
}

// Columns returns the names and values of the key's columns, in the order of its declaration.
func (k SQLKey) Columns() iter.Seq2[[]byte, SQLValue] {
	return func(yield func([]byte, SQLValue) bool) {
		for r := (Reader{b: []byte(k)}); r.Len() > 0 && r.err == nil; {
			if !yield(r.Bytes("key column"), r.SQLValue("key value")) {
				return
			}
		}
	}
}

func (r *Reader) sqlKey() SQLKey {
	key := r.Bytes("key of a row")
	columns := Reader{b: key}
	for columns.Len() > 0 && columns.err == nil {
		columns.Bytes("key column")
		columns.SQLValue("key value")
	}
	if len(key) == 0 || columns.err != nil {
		r.fail("key of a row")
	}
	return SQLKey(key)
}

// AddRow appends row to s.Rows. Once a row would exceed MaxSQLChanges or MaxSQLKeyBytes, AddRow sets s.More
// and adds no further rows.
func (s *SQLChanges) AddRow(row SQLChange) {
	keyBytes := s.keyBytes + len(row.Key) + len(row.OldKey)
	s.More = s.More || len(s.Rows) == MaxSQLChanges || keyBytes > MaxSQLKeyBytes
	if !s.More {
		s.Rows = append(s.Rows, row)
		s.keyBytes = keyBytes
	}
}

// KeyBytes returns the size of the encoded keys.
func (s *SQLChanges) KeyBytes() int { return s.keyBytes }

// AddTable adds name to s.Tables, unless it is already there.
func (s *SQLChanges) AddTable(name string) {
	if i, found := slices.BinarySearch(s.Tables, name); !found {
		// Clip forces a new array, so that copies of s are not modified.
		s.Tables = slices.Insert(slices.Clip(s.Tables), i, name)
	}
}

// Add merges the changes of a later record into s. Earlier copies of s keep their content, as long as
// nothing is added to those copies.
func (s *SQLChanges) Add(later *SQLChanges) {
	for _, name := range later.Tables {
		s.AddTable(name)
	}
	for i := 0; i < len(later.Rows) && !s.More; i++ {
		s.AddRow(later.Rows[i])
	}
	s.More = s.More || later.More
	s.Digest += later.Digest
}

// Append appends the encoded changes to dst.
func (s *SQLChanges) Append(dst []byte) []byte {
	dst = AppendUint(dst, uint64(len(s.Tables)))
	for _, name := range s.Tables {
		dst = AppendBytes(dst, name)
	}
	more := byte(0)
	if s.More {
		more = 1
	}
	dst = AppendUint(append(dst, more), uint64(len(s.Rows)))
	for i := range s.Rows {
		row := &s.Rows[i]
		table, _ := slices.BinarySearch(s.Tables, row.Table)
		dst = row.appendIdentity(AppendUint(append(dst, byte(row.Op)), uint64(table)))
	}
	return dst
}

// appendIdentity appends the flags, the row id and the keys.
func (c *SQLChange) appendIdentity(dst []byte) []byte {
	flags := len(dst)
	dst = append(dst, 0)
	if c.RowID.Set {
		dst[flags] |= changeRowID
		dst = appendInt(dst, int64(c.RowID.Value))
	}
	if c.Key != "" {
		dst[flags] |= changeKey
		dst = AppendBytes(dst, string(c.Key))
	}
	if c.OldKey != "" {
		dst[flags] |= changeOldKey
		dst = AppendBytes(dst, string(c.OldKey))
	}
	return dst
}

// SQLChanges reads encoded changes.
func (r *Reader) SQLChanges() *SQLChanges {
	s := &SQLChanges{Tables: []string{}}
	for n := r.Count("changed tables"); n > 0 && r.err == nil; n-- {
		name := string(r.Bytes("changed table"))
		if last := len(s.Tables) - 1; last >= 0 && name <= s.Tables[last] {
			r.fail("order of changed tables")
		}
		s.Tables = append(s.Tables, name)
	}
	s.More = r.flags(1, "more changed rows") != 0
	for n := r.atMost(MaxSQLChanges, "changed rows"); n > 0 && r.err == nil; n-- {
		row := SQLChange{Op: SQLOp(r.Byte("change of a row"))}
		if row.Op < SQLInsert || row.Op > SQLDelete {
			r.fail("change of a row")
		}
		table := r.Uint("table of a changed row")
		if r.err == nil && table >= uint64(len(s.Tables)) {
			r.fail("table of a changed row")
		}
		flags := r.flags(changeRowID|changeKey|changeOldKey, "flags of a changed row")
		if flags&changeRowID != 0 {
			row.RowID = Some(uint64(r.int("row id")))
		}
		if flags&changeKey != 0 {
			row.Key = r.sqlKey()
		}
		if flags&changeOldKey != 0 {
			row.OldKey = r.sqlKey()
		}
		if r.err == nil {
			row.Table = s.Tables[table]
			s.Rows = append(s.Rows, row)
			s.keyBytes += len(row.Key) + len(row.OldKey)
		}
	}
	return s
}
