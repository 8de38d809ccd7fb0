package record

import "slices"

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

// MaxSQLChanges is the maximum number of rows that an event lists.
const MaxSQLChanges = 1000

// SQLChanges is what an SQL record changed. Layout: number of tables, their names, more
// as a byte, number of rows, then of each: change, index of its table, whether it has a
// row id, and that (zigzag varint).
type SQLChanges struct {
	Tables []string // all, in byte order
	Rows   []SQLChange
	More   bool // Rows has only the first ones
}

// SQLChange is the change of a row.
type SQLChange struct {
	Table string // one of Tables
	Op    SQLOp
	RowID Optional // as an int64; not set for a table WITHOUT ROWID
}

// Add adds the changes of a later record. A copy of s that was made before keeps its content, as
// long as nothing is added to that copy.
func (s *SQLChanges) Add(later *SQLChanges) {
	tables := slices.Concat(s.Tables, later.Tables)
	slices.Sort(tables)
	s.Tables = slices.Compact(tables)
	if !s.More {
		n := min(len(later.Rows), MaxSQLChanges-len(s.Rows))
		s.Rows, s.More = append(s.Rows, later.Rows[:n]...), later.More || n < len(later.Rows)
	}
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
		dst = AppendUint(append(dst, byte(row.Op)), uint64(table))
		if row.RowID.Set {
			dst = appendInt(append(dst, 1), int64(row.RowID.Value))
		} else {
			dst = append(dst, 0)
		}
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
		if r.flags(1, "row id") != 0 {
			row.RowID = Some(uint64(r.int("row id")))
		}
		if r.err == nil {
			row.Table = s.Tables[table]
			s.Rows = append(s.Rows, row)
		}
	}
	return s
}
