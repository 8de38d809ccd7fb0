package record

// SQLResult is the result of one statement. Columns is nil unless the statement has a (possibly empty)
// result set, for example through RETURNING. Each row has one value per column.
//
// Layout: rows affected, last insert id (zigzag varint), number of columns, their names; if there are
// columns, number of rows and their values.
type SQLResult struct {
	RowsAffected uint64
	LastInsertID int64
	Columns      []string
	// Types holds the declared types of the columns. It is not encoded, so a decoded result lacks it.
	Types []string
	Rows  [][]SQLValue
}

// SQLTotal sums up the results of a script. Layout: statements, rows affected, last
// insert id (zigzag varint).
type SQLTotal struct {
	Statements   uint64
	RowsAffected uint64
	LastInsertID int64 // the LastInsertID of the script's last statement
}

func (t *SQLTotal) append(dst []byte) []byte {
	dst = AppendUint(dst, t.Statements)
	dst = AppendUint(dst, t.RowsAffected)
	return appendInt(dst, t.LastInsertID)
}

func (r *Reader) sqlTotal() SQLTotal {
	return SQLTotal{
		Statements:   r.Uint("result sql statements"),
		RowsAffected: r.Uint("result rows affected"),
		LastInsertID: r.int("result insert id"),
	}
}

func appendSQLResults(dst []byte, all []SQLResult) []byte {
	dst = AppendUint(dst, uint64(len(all)))
	for i := range all {
		dst = all[i].append(dst)
	}
	return dst
}

func (s *SQLResult) append(dst []byte) []byte {
	dst = AppendUint(dst, s.RowsAffected)
	dst = appendInt(dst, s.LastInsertID)
	dst = AppendUint(dst, uint64(len(s.Columns)))
	for _, name := range s.Columns {
		dst = AppendBytes(dst, name)
	}
	if len(s.Columns) == 0 {
		return dst
	}
	dst = AppendUint(dst, uint64(len(s.Rows)))
	for _, row := range s.Rows {
		for i := range row {
			dst = row[i].Append(dst)
		}
	}
	return dst
}

func (r *Reader) sqlResults() []SQLResult {
	var all []SQLResult
	for n := r.operations("result statements"); n > 0 && r.err == nil; n-- {
		all = append(all, r.sqlResult())
	}
	return all
}

func (r *Reader) sqlResult() SQLResult {
	s := SQLResult{RowsAffected: r.Uint("result rows affected"), LastInsertID: r.int("result insert id")}
	for n := r.Count("result columns"); n > 0 && r.err == nil; n-- {
		s.Columns = append(s.Columns, string(r.Bytes("result column")))
	}
	if len(s.Columns) == 0 {
		return s
	}
	for n := r.Count("result rows"); n > 0 && r.err == nil; n-- {
		row := make([]SQLValue, 0, min(len(s.Columns), len(r.b)))
		for range s.Columns {
			row = append(row, r.SQLValue("result value"))
			if r.err != nil {
				break
			}
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}
