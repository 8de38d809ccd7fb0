package record

import (
	"iter"
	"slices"
)

// SQLOp is the type of a row change. The numbers must not change.
type SQLOp uint8

// The changes of a row.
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

// Limits of the rows that an event lists.
const (
	MaxSQLChanges  = 1000
	MaxSQLKeyBytes = 128 << 10 // of all their encoded keys
)

// SQLChanges is what an SQL record changed. Layout: number of tables, their names, more
// as a byte, number of rows, then of each: change, index of its table, flags, and those that
// it has of row id (zigzag varint), key and old key.
type SQLChanges struct {
	Tables []string    // all, in byte order
	Rows   []SQLChange // see AddRow
	More   bool        // Rows has only the first ones

	// Digest is a hash of the values of all written rows, from FormatStamps on. It is not part of the layout.
	Digest uint64

	keyBytes int // of Rows
}

// SQLChange is the change of a row.
type SQLChange struct {
	Table  string // one of Tables
	Op     SQLOp
	RowID  Optional // as an int64; not set for a table WITHOUT ROWID
	Key    SQLKey   // empty before FormatSQLKeys
	OldKey SQLKey   // empty unless an update has changed the key
}

// Flags of an encoded SQLChange.
const (
	changeRowID = 1 << iota
	changeKey
	changeOldKey
)

// SQLKey is the encoded primary key of a row. Layout: name and value of each column.
type SQLKey string

// AppendSQLValue appends an encoded value to dst.
func AppendSQLValue(dst []byte, v SQLValue) []byte { return v.append(dst) }

// AppendSQLKey appends a column to an encoded key.
func AppendSQLKey(key []byte, column string, v SQLValue) []byte {
	return v.append(AppendBytes(key, column))
}

// Columns returns the names and values of the key's columns, in the order of its declaration.
func (k SQLKey) Columns() iter.Seq2[[]byte, SQLValue] {
	return func(yield func([]byte, SQLValue) bool) {
		for r := (Reader{b: []byte(k)}); r.Len() > 0 && r.err == nil; {
			if !yield(r.Bytes("key column"), r.sqlValue("key value")) {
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
		columns.sqlValue("key value")
	}
	if len(key) == 0 || columns.err != nil {
		r.fail("key of a row")
	}
	return SQLKey(key)
}

// AddRow lists a row. From the first one that would exceed a limit, it sets More instead.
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

// AddTable lists a table, unless it is listed.
func (s *SQLChanges) AddTable(name string) {
	if i, found := slices.BinarySearch(s.Tables, name); !found {
		s.Tables = slices.Insert(slices.Clip(s.Tables), i, name) // copies of s keep their array
	}
}

// Add adds the changes of a later record. A copy of s that was made before keeps its content, as
// long as nothing is added to that copy.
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
